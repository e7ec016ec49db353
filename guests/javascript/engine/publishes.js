// Pub/Sub's publisher collects messages until a timer fires. Timers end with their message, so a publish that the
// handler didn't await would be lost.
import { finishRequests, runUntil } from "./event-loop.js";

/** `{ queue }` for each message that has no result yet. */
export const publishes = new Set();

/** Takes one of the library's classes of queues. */
export function trackPublishes({ prototype }) {
  const { add } = prototype;
  prototype.add = function (message, callback) {
    const publish = { queue: this };
    publishes.add(publish);
    try {
      add.call(this, message, (...result) => {
        publishes.delete(publish);
        // The library would swallow the callback's own error.
        process.nextTick(callback, ...result);
      });
    } catch (error) {
      publishes.delete(publish);
      throw error;
    }
  };
}

/** Sends the batches now, and waits for the results. A failure that nothing catches is thrown. */
export function finishPublishes() {
  while (publishes.size > 0) {
    if (!runUntil(sendBatches)) throw new Error("a publish to Pub/Sub can't finish");
    finishRequests();
  }
}

/** Returns whether every publish has a result. */
function sendBatches() {
  for (const { queue } of publishes) {
    const timer = queue.pending;
    if (timer?.delay > 0) Object.assign(timer, { delay: 0 }).refresh();
  }
  return publishes.size === 0;
}

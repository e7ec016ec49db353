// Some clients collect their messages until a timer fires. An ack doesn't wait for timers, so it would come before a
// publish that the handler didn't await. A library's patch lists such publishes here.
import { runUntil } from "./event-loop.js";
import { finishWork } from "./life-cycle.js";

/** `{ service, sendBatch }` for each publish that has no result yet. `service` is a name for errors. */
export const publishes = new Set();

/** Sends the batches now, and waits for the results. A failure that nothing catches is thrown. */
export function finishPublishes() {
  while (publishes.size > 0) {
    if (!runUntil(sendBatches)) throw new Error(`a publish to ${[...publishes][0].service} can't finish`);
    finishWork(true);
  }
}

/** Returns whether every publish has a result. */
function sendBatches() {
  for (const publish of publishes) publish.sendBatch();
  return publishes.size === 0;
}

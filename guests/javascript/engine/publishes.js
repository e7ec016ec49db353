// Makes a call wait for the messages that it publishes through a library's client, such as Google's for Pub/Sub.
//
// Such clients collect messages until a timer fires. An ack doesn't wait for timers, so it could come before a publish
// that the handler didn't await. Our patch for the library therefore registers each publish here.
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

// Some clients collect their messages until a timer fires. Timers end with the handler's message, so a publish that the
// handler didn't await would be lost. A library's patch lists such publishes here.
import { finishRequests, runUntil } from "./event-loop.js";

/** `{ service, sendBatch }` for each publish that has no result yet. `service` is a name for errors. */
export const publishes = new Set();

/** Sends the batches now, and waits for the results. A failure that nothing catches is thrown. */
export function finishPublishes() {
  while (publishes.size > 0) {
    if (!runUntil(sendBatches)) throw new Error(`a publish to ${[...publishes][0].service} can't finish`);
    finishRequests();
  }
}

/** Returns whether every publish has a result. */
function sendBatches() {
  for (const publish of publishes) publish.sendBatch();
  return publishes.size === 0;
}

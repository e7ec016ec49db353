// The module "pumphouse/google-cloud-pubsub". The patches in library.js make Google's client for Pub/Sub call it.
import { scope } from "../../engine/promise.js";
import { publishes } from "../../engine/publishes.js";
import { refuse } from "../../platform/node/unsupported.js";

export const refuseSubscriber = refuse("Pub/Sub's subscriber", "receive with a subscription in pumphouse.toml");

/**
 * Makes one of the library's queue classes register its open publishes, so that the call waits for them before it ends.
 */
export function trackPublishes({ prototype }) {
  const { add } = prototype;
  prototype.add = function (message, callback) {
    const publish = { service: "Pub/Sub", sendBatch: () => sendBatch(this) };
    const callerScope = scope.current;
    publishes.add(publish);
    try {
      add.call(this, message, (...result) => {
        publishes.delete(publish);
        // A batch may contain the messages of several callers. So we run the callback in its own caller's scope, which
        // says which message it works for. We call it in a new tick, because the library would otherwise swallow the
        // callback's errors.
        const batchScope = scope.current;
        scope.current = callerScope;
        process.nextTick(callback, ...result);
        scope.current = batchScope;
      });
    } catch (error) {
      publishes.delete(publish);
      throw error;
    }
  };
}

/** Makes a queue send its batch now, by removing the delay of its timer. */
function sendBatch({ pending: timer }) {
  if (timer?.delay > 0) Object.assign(timer, { delay: 0 }).refresh();
}

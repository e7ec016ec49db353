// The module "pumphouse/google-cloud-pubsub". The package calls it after the build has patched it.
import { scope } from "../../engine/promise.js";
import { publishes } from "../../engine/publishes.js";
import { refuse } from "../../platform/node/unsupported.js";

export const refuseSubscriber = refuse("Pub/Sub's subscriber", "receive with a subscription in pumphouse.toml");

/** Makes one of the library's queue classes report its open publishes, so that an answer waits for them. */
export function trackPublishes({ prototype }) {
  const { add } = prototype;
  prototype.add = function (message, callback) {
    const publish = { service: "Pub/Sub", sendBatch: () => sendBatch(this) };
    const callerScope = scope.current;
    publishes.add(publish);
    try {
      add.call(this, message, (...result) => {
        publishes.delete(publish);
        // A batch may have several callers, and the library would swallow the callback's own error.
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

function sendBatch({ pending: timer }) {
  if (timer?.delay > 0) Object.assign(timer, { delay: 0 }).refresh();
}

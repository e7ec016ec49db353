// The module "pumphouse/google-cloud-pubsub". The package calls it after the build has patched it.
import { publishes } from "../../engine/publishes.js";
import { refuse } from "../../platform/node/unsupported.js";

export const refuseSubscriber = refuse("Pub/Sub's subscriber", "receive with a subscription in pumphouse.toml");

/** Makes one of the library's queue classes report its open publishes, so that an answer waits for them. */
export function trackPublishes({ prototype }) {
  const { add } = prototype;
  prototype.add = function (message, callback) {
    const publish = { service: "Pub/Sub", sendBatch: () => sendBatch(this) };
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

function sendBatch({ pending: timer }) {
  if (timer?.delay > 0) Object.assign(timer, { delay: 0 }).refresh();
}

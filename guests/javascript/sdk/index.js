// The module "pumphouse". pumphouse.d.ts documents it.
import { DeliveryError, Unacceptable, ack, defer, hold, reject, secret, setting } from "./pumphouse.js";

/**
 * Creates the module. `load(name)` returns another module of the runtime. `publish` and `sql` are getters, so that
 * handlers that don't use them never load their code.
 *
 * @returns {typeof import("pumphouse")}
 */
export function createSdk(load) {
  let publish, pool;
  return {
    ...{ DeliveryError, Unacceptable, ack, defer, hold, reject, secret, setting },
    get publish() {
      return (publish ??= require("./publish.js").publish);
    },
    get sql() {
      // The runtime owns this pool, so it stays usable after `end()`.
      return (pool ??= Object.defineProperty(new (load("pg").Pool)(), "ending", { get: () => false, set() {} }));
    },
  };
}

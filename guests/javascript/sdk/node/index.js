// The module "pumphouse" in unit tests. ../pumphouse.d.ts documents it.
export { publish } from "../publish.js";
export { DeliveryError, Unacceptable, ack, defer, hold, reject, secret, setting } from "../pumphouse.js";

async function refuse() {
  throw new Error("a unit test has no database; mock this method of `sql`, or use `pumphouse test --database URL`");
}

export const sql = { query: refuse, connect: refuse, async end() {}, options: {} };

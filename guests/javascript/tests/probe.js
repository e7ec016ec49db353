// A handler for the sandbox's tests. It runs the case that the message's ID names, or else the example `orders`, so
// that the tests compile only one component. A case reports its result as the text of a rejection.
//
// A comment that starts with "place" marks a line that a test expects in an error.
import { handle as orders } from "../examples/orders/handler.ts";
import { ack, defer, hold, publish, reject, setting } from "pumphouse";
import { handle as s3 } from "../examples/s3/handler.js";
import { handle as webhook } from "../examples/webhook/handler.js";
import { startBackgroundWork } from "./probe/background.js";
import { occupyHandles, useHandles } from "./probe/handles.js";
import { assignUndeclared, libraries } from "./probe/libraries.js";
import { price } from "./probe/pricing.js";
import { readNotes, sendBadHeaders, sendOnly } from "./probe/requests.js";
import { checkSharing } from "./probe/sharing.js";
import { socketCases } from "./probe/socket-cases.js";
import { useUnsupported } from "./probe/unsupported.js";

export { handleBatch } from "./probe/batches.js";
export { background } from "./probe/google.js";
export { handler } from "./probe/lambda.js";

if (process.env.IMPORT_ERROR) throw new Error(process.env.IMPORT_ERROR); // place: load

const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

let calls = await Promise.resolve(0);
let isCached = false;
let published;
const { promise: resumed, resolve: resume } = Promise.withResolvers();

const cases = {
  s3,
  webhook,
  background: startBackgroundWork,
  ...socketCases,
  unsupported: async () => reject(await useUnsupported()),
  libraries: () => reject(JSON.stringify(libraries)),
  strict: () => assignUndeclared(),
  sharing: () => (checkSharing(), ack()),
  count: () => reject(++calls),
  "named-headers": ({ headers }) => reject(JSON.stringify([headers.type, headers.missing, headers.length, headers])),
  "typed-headers"(message) {
    publish("orders", "", { headers: message.json() });
    return ack();
  },
  "publish-later"() {
    published = resumed.then(() => publish("orders", "late")).catch(String);
    return ack();
  },
  resume: async () => (resume(), reject(await published)),
  cache() {
    const before = isCached;
    isCached = true;
    setTimeout(() => (isCached = false), 5).unref();
    return reject(before);
  },
  abandon() {
    const signal = AbortSignal.timeout(10);
    for (let count = 0; count < 100; count++) fetch(`${process.env.SERVER_URL}/never`, { signal }).catch(() => {});
    return ack();
  },
  send: (message) => sendOnly(message.json()).then(() => ack()),
  notes: async () => reject(await readNotes()),
  "bad-headers": async (message) => reject(await sendBadHeaders(message.json())),
  occupy: (message) => (occupyHandles(message.json()), ack()),
  handles: () => useHandles().then(() => ack()),
  random: () => reject(Math.random()),
  json: async (message) => reject(JSON.stringify(message.json()).length),
  parse: (message) => reject(JSON.parse(message.body).city),
  size: async (message) => reject(await message.body.length),
  records(message) {
    for (const record of message.json().Records) console.log(record); // place: records
  },
  async destructuring(message) {
    await sleep(1);
    // eslint-disable-next-line no-unused-vars -- destructuring throws
    const { city } = message.json().address; // place: destructuring
  },
  unawaited() {
    Promise.reject(new RangeError("lost")); // place: unawaited
    return ack();
  },
  delay: () => defer("5s"), // place: delay
  fail(message) {
    throw new Error(message.text()); // place: fail
  },
  memory(message) {
    for (const documents = []; ;) documents.push(message.body.length > 0 ? message.json() : new Uint8Array(2 ** 20));
  },
  print() {
    for (const line of ["one", "two", "thrée"]) console.log(line);
    throw "printed";
  },
  hold() {
    hold(2000);
    return ack();
  },
  nothing() {},
  stuck: () => new Promise(() => {}),
  format() {
    const order = { id: "A", items: [1, new Set([2])] };
    console.log("order %d:", 7, Object.assign(order, { order }));
    throw "printed";
  },
  price: async () => reject(await price(2)),
  async post(message) {
    const response = await fetch(setting("pricing_url"), { method: "post", body: message.text() });
    return reject(`${response.status} ${(await response.text()).length}`);
  },
};

export const handle = (message) => (cases[message.id] ?? orders)(message);

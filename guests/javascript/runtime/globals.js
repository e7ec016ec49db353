// Adds the globals that Node has and QuickJS lacks.
import "./locale.js";

import { Buffer } from "../node/buffer.js";
import { performance, process } from "../node/process.js";
import { structuredClone } from "./clone.js";
import { console } from "./console.js";
import { clearTimeout, setImmediate, setInterval, setTimeout } from "./event-loop.js";
import { AbortController, AbortSignal, Event, EventTarget } from "./events.js";
import { Request, Response } from "./http/body.js";
import { fetch } from "./http/fetch.js";
import { Blob, File, FormData } from "./http/forms.js";
import { Headers } from "./http/headers.js";
import { Promise, queueMicrotask, runAsync } from "./promise.js";
import { trackProxies } from "./proxies.js";
import { getRandomValues, random, randomUUID } from "./random.js";
import { translateStackProperty } from "./stack.js";
import { TextDecoder, TextEncoder } from "./text.js";
import { URL, URLSearchParams } from "./url.js";

const crypto = { getRandomValues, randomUUID };

Object.assign(globalThis, { global: globalThis, console, crypto, fetch, process, structuredClone });
// Every `async` function calls `__run_async`: see ../build/lowering.js.
Object.assign(globalThis, { __run_async: runAsync, queueMicrotask, setTimeout, setInterval, setImmediate });
Object.assign(globalThis, { clearTimeout, clearInterval: clearTimeout, clearImmediate: clearTimeout });
Object.defineProperty(globalThis, "performance", { value: performance, writable: true, configurable: true });

const classes = {
  AbortController,
  AbortSignal,
  Blob,
  Buffer,
  Event,
  EventTarget,
  File,
  FormData,
  Headers,
  Promise,
  Request,
  Response,
};
for (const [name, value] of Object.entries({ ...classes, TextDecoder, TextEncoder, URL, URLSearchParams })) {
  // esbuild may rename a class, for example to `_Blob`. Libraries that check `constructor.name` wouldn't recognize it.
  globalThis[name] = Object.defineProperty(value, "name", { value: name });
}

// Each loaded object makes the garbage collector slower, so these load at their first use.
defineLazily(crypto, ["subtle"], () => require("./crypto/subtle.js"));
defineLazily(globalThis, ["CryptoKey"], () => require("./crypto/subtle.js"));
defineLazily(
  globalThis,
  [
    "ReadableStream",
    "WritableStream",
    "TransformStream",
    "ByteLengthQueuingStrategy",
    "CountQueuingStrategy",
    "TextDecoderStream",
    "TextEncoderStream",
  ],
  () => require("./streams.js"),
);

Math.random = random;
Error.stackTraceLimit = 40;
translateStackProperty();
trackProxies();

// The engine's versions of these two use native promises, so they would never finish. See promise.js.
delete globalThis.AsyncDisposableStack;
Array.fromAsync = async (items, map = (item) => item) => {
  const all = [];
  for await (const item of Symbol.asyncIterator in Object(items) ? items : Array.from(items))
    all.push(await map(item, all.length));
  return all;
};

/** Defines properties that call `load` when they are first read, and are ordinary properties from then on. */
function defineLazily(object, names, load) {
  for (const name of names) {
    const set = (value) => {
      Object.defineProperty(object, name, { value, writable: true, configurable: true });
      return value;
    };
    Object.defineProperty(object, name, { get: () => set(load()[name]), set, configurable: true });
  }
}

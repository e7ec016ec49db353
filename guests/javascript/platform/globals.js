// Adds the globals that Node has and QuickJS lacks. language/ changes those that behave differently in the two.
import "./language/date.js";
import "./intl/index.js";
import "./language/errors.js";
import "./language/regexp.js";
import "./language/sort.js";

import { imitateAsyncFunctions, refuseNativePromises } from "../engine/async-functions.js";
import { delegate, runAsyncGenerator } from "../engine/async-generator.js";
import { Promise, queueMicrotask, runAsync } from "../engine/promise.js";
import { trackProxies } from "../engine/proxies.js";
import { translateStackProperty } from "../engine/stack.js";
import { clearTimeout, setImmediate, setInterval, setTimeout } from "../engine/timers.js";
import { defineLazily } from "./lazy.js";
import { Buffer } from "./node/buffer.js";
import { performance, process } from "./node/process.js";
import { structuredClone } from "./web/clone.js";
import { console } from "./web/console.js";
import { AbortController, AbortSignal, CustomEvent, Event, EventTarget } from "./web/events.js";
import { Request, Response } from "./web/http/body.js";
import { fetch } from "./web/http/fetch.js";
import { Blob, File, FormData } from "./web/http/forms.js";
import { Headers } from "./web/http/headers.js";
import { getRandomValues, random, randomUUID } from "./web/random.js";
import { TextDecoder, TextEncoder } from "./web/text.js";
import { URL, URLSearchParams } from "./web/url.js";

const crypto = { getRandomValues, randomUUID };

Object.assign(globalThis, { global: globalThis, console, crypto, fetch, process, structuredClone });
// `async` functions and generators call these: see ../build/lowering.js.
Object.assign(globalThis, { __run_async: runAsync, __run_async_generator: runAsyncGenerator, __delegate: delegate });
Object.assign(globalThis, { queueMicrotask, setTimeout, setInterval, setImmediate });
Object.assign(globalThis, { clearTimeout, clearInterval: clearTimeout, clearImmediate: clearTimeout });
Object.defineProperty(globalThis, "performance", { value: performance, writable: true, configurable: true });

const classes = {
  AbortController,
  AbortSignal,
  Blob,
  Buffer,
  CustomEvent,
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
defineLazily(crypto, ["subtle"], () => require("./web/crypto/subtle.js"));
defineLazily(globalThis, ["CryptoKey"], () => require("./web/crypto/subtle.js"));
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
  () => require("./web/streams.js"),
);

// Code that is turned into text and evaluated again loses its bundle's helpers, but may still call esbuild's `__name`.
globalThis.__name = (target, value) => Object.defineProperty(target, "name", { value, configurable: true });

Math.random = random;
Error.stackTraceLimit = 40;
translateStackProperty();
trackProxies();
imitateAsyncFunctions();
refuseNativePromises(Object.getPrototypeOf(Promise));

// The engine's `AsyncDisposableStack` and `Array.fromAsync` use native promises, so they would never finish (see
// ../engine/promise.js). We remove the first, and replace the second.
delete globalThis.AsyncDisposableStack;
Array.fromAsync = async (items, map = (item) => item) => {
  const all = [];
  for await (const item of Symbol.asyncIterator in Object(items) ? items : Array.from(items))
    all.push(await map(item, all.length));
  return all;
};

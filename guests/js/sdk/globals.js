// Adds the globals that Node and browsers have and QuickJS lacks.
import "core-js/modules/web.structured-clone.js";
import "core-js/web/url.js";

import { console } from "./console.js";
import { Promise, clearTimeout, queueMicrotask, setInterval, setTimeout } from "./event-loop.js";
import { Headers, Response, fetch } from "./fetch.js";
import { crypto, random } from "./random.js";
import { TextDecoder, TextEncoder } from "./text.js";

Object.assign(globalThis, { console, crypto, fetch, Headers, Response, TextDecoder, TextEncoder, self: globalThis });
Object.assign(globalThis, { Promise, queueMicrotask, setTimeout, setInterval, clearTimeout, clearInterval: clearTimeout });
Math.random = random;
Error.stackTraceLimit = 40;

// These use the engine's own promises, so they would never finish.
delete Array.fromAsync;
delete globalThis.AsyncDisposableStack;

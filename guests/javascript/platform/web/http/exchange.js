// An exchange is one request and its response. `fetch` and `node:http` build on it.
//
// A request whose body is complete and has at most MAX_WHOLE_BODY_BYTES goes to the host *whole*. That takes two calls:
// `start` and `finish`. upload.js *streams* other requests through wasi:http, which needs many more.
//
// An exchange has three steps: `#send`, `#receive` for the start of the response, and `#read` for the rest of its body.
// If a step must wait, `#when` lets the event loop call it later.
import client from "pumphouse:requests/client@1.0.0";
import types from "wasi:http/types@0.2.12";

import { batch } from "../../../engine/batch.js";
import { dropPollable, requests, watch } from "../../../engine/event-loop.js";
import { isOwnScope } from "../../../engine/owners.js";
import { scope } from "../../../engine/promise.js";
import { setImmediate } from "../../../engine/timers.js";
import { encode } from "../text.js";
import { networkError } from "./errors.js";
import { formatHeaders } from "./headers.js";
import { Upload } from "./upload.js";

const DROP = Symbol.dispose;

/** The most that `client.start` accepts. */
const MAX_WHOLE_BODY_BYTES = 64 * 1024;
const EMPTY_BODY = { tag: "empty" };
/**
 * We set no timeouts in the host. They are timers in the event loop instead, because handlers can change and clear
 * them.
 */
const NO_TIMEOUT = 0;
const READ_SIZE = 64n * 1024n;
/** After this many reads, the event loop gets a turn, so that a fast download can't delay timers. */
const MAX_READS_IN_A_ROW = 4;

/**
 * The host sends at most this many requests concurrently, for each message of the call. Further ones wait in `queue`.
 * If they waited in the host, each would need a handle (a reference to an object in the host). An instance may have
 * only so many, and a large `Promise.all` could use them up.
 */
const MAX_UNANSWERED = 16;
let unanswered = 0;
const queue = new Set();

const MAX_UNCOPIED_BYTES = 4096;

/**
 * Copies large data from the host. The garbage collector starts when enough memory was allocated, but doesn't count
 * bytes that the host has written. It does count a copy. Without the copy, old responses could fill the memory before
 * any collection.
 */
const copyForGc = (bytes) => (bytes.length > MAX_UNCOPIED_BYTES ? bytes.slice() : bytes);

export class Exchange {
  #request;
  #listener;
  #scope = scope.current;
  #isClosed = false;
  /** Whether it counts towards `unanswered`. */
  #isCounted = false;

  /** Only set if the request uses wasi:http. */
  #upload;
  // Handles: the pollable for the response's arrival, the stream with the rest of its body, and that stream's pollable.
  // A pollable becomes ready when its event happens, and the event loop waits for that.
  #arrival;
  #input;
  #readable;
  #isPaused = false;

  /**
   * `request` has `method`, `protocol`, `host`, `path`, and `headers` as checked pairs with lowercase names. Its `body`
   * is null, text, bytes or an Upload. Its `url` is undefined if no URL can express the host and the path.
   *
   * `listener` gets `onResponse(status, text for parseHeaders)`, `onData(bytes)` and `onEnd()`, or at any time
   * `onError(error)`. It may also have `onCompleteResponse(status, text, bytes)`, which replaces the first three if the
   * whole response arrives in one piece. `isReading()` says whether something waits for the rest of the body.
   */
  constructor(request, listener) {
    this.#request = request;
    this.#listener = listener;
  }

  get method() {
    return this.#request.method;
  }

  get server() {
    return this.#request.host;
  }

  /** Whether the current message has started it. */
  get isOwn() {
    return isOwnScope(this.#scope);
  }

  /** Whether it waits for its response, or for a body that something reads. */
  get isUnderWay() {
    return !this.#input || (!this.#isPaused && this.#listener.isReading());
  }

  /**
   * Aborts the request because the handler's call is ending. The listener gets the error in the next call, where it can
   * try again.
   */
  cutOff() {
    this.close();
    scope.current = this.#scope;
    setImmediate(() => this.#listener.onError(networkError({ tag: "cut-off" }, this.#request))).unref();
  }

  start() {
    if (this.#isClosed) return;
    requests.add(this);
    if (unanswered >= MAX_UNANSWERED * batch.size) return void queue.add(this);

    unanswered++;
    this.#isCounted = true;
    this.#guard(this.#send);
  }

  pause() {
    this.#isPaused = true;
  }

  resume() {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    if (this.#input) this.#waitForData();
  }

  /** Ends the request. The listener gets no further calls. */
  close() {
    if (this.#isClosed) return;
    this.#isClosed = true;
    // The order matters: the host ends the instance if a handle is dropped before those that were made from it.
    if (this.#arrival) dropPollable(this.#arrival);
    if (this.#readable) dropPollable(this.#readable);
    this.#input?.[DROP]();
    this.#upload?.close();
    this.#input = undefined;

    requests.delete(this);
    if (this.#isCounted) this.#makeRoom();
    else queue.delete(this);
  }

  #makeRoom() {
    this.#isCounted = false;
    unanswered--;
    // Start the next request in a microtask, and not now. Otherwise, aborting all requests at the end of a call would
    // start the waiting ones.
    if (queue.size > 0) queueMicrotask(startNext);
  }

  /** Runs a step, and passes the host's errors to the listener. */
  #guard(step) {
    try {
      step.call(this);
    } catch (error) {
      // Rethrows errors that aren't from the host. Setters such as `setMethod` fail with `payload: undefined`, so we
      // must also check whether the property exists.
      if (error?.payload === undefined && !Object.hasOwn(Object(error), "payload")) throw error;
      this.#fail(error.payload);
    }
  }

  #fail(reason) {
    if (this.#isClosed) return;
    this.close();
    this.#listener.onError(networkError(reason, this.#request));
  }

  #when(pollable, step, canBlock) {
    const callback = () => {
      scope.current = this.#scope;
      this.#guard(step);
    };
    watch(pollable, callback, canBlock);
  }

  #send() {
    const { method, url, headers, body } = this.#request;
    if (body instanceof Upload) body.onError = (reason) => this.#fail(reason);

    const whole = url === undefined ? undefined : toWholeBody(body, headers);
    if (whole) {
      this.#arrival = client.start(method, url.toWellFormed(), formatHeaders(headers), whole, NO_TIMEOUT, NO_TIMEOUT);
      return this.#when(this.#arrival, this.#receive, true);
    }

    this.#upload = body instanceof Upload ? body : Upload.of(body);
    this.#upload.onError ??= (reason) => this.#fail(reason);
    this.#arrival = this.#upload.start(this.#request);
    this.#when(this.#arrival, this.#receive, false);
    this.#upload.flush();
  }

  #receive() {
    // `takeResponse` and `finish` both consume the handle, even if they fail. So `close` must not drop it again.
    const arrival = this.#arrival;
    this.#arrival = undefined;
    const { status, headers, body, rest } = this.#upload ? this.#upload.takeResponse(arrival) : client.finish(arrival);

    const listener = this.#listener;
    if (!rest && listener.onCompleteResponse) {
      this.close();
      return listener.onCompleteResponse(status, headers, copyForGc(body));
    }

    this.#input = rest;
    this.#makeRoom();
    // The listener may close the exchange in any of these callbacks, so we check before each.
    listener.onResponse(status, headers);
    if (body.length > 0 && !this.#isClosed) listener.onData(copyForGc(body));
    if (rest) this.#read();
    else if (!this.#isClosed) this.#end();
  }

  #read() {
    for (let reads = 0; this.#input && !this.#isPaused; reads++) {
      if (reads === MAX_READS_IN_A_ROW) return this.#waitForData();

      const bytes = readChunk(this.#input);
      if (bytes === undefined) return this.#end();
      if (bytes.length === 0) return this.#waitForData();

      this.#listener.onData(copyForGc(bytes));
    }
  }

  #waitForData() {
    this.#when((this.#readable ??= this.#input.subscribe()), this.#read, false);
  }

  #end() {
    this.close();
    this.#listener.onEnd();
  }
}

function startNext() {
  const [next] = queue;
  if (next && unanswered < MAX_UNANSWERED * batch.size && queue.delete(next)) next.start();
}

/** Returns the body as `client.start` takes it, or undefined if it is too large or incomplete. */
function toWholeBody(body, headers) {
  if (body === null) return EMPTY_BODY;
  if (body instanceof Upload) {
    const bytes = body.takeWhole(headers, MAX_WHOLE_BODY_BYTES);
    if (!bytes) return undefined;
    return bytes.length === 0 ? EMPTY_BODY : { tag: "bytes", val: bytes };
  }

  if (body.length > MAX_WHOLE_BODY_BYTES) return undefined;
  if (typeof body !== "string") return { tag: "bytes", val: body };
  // Each UTF-16 unit needs at most three bytes in UTF-8, so we needn't encode a short text to know that it fits.
  if (body.length * 3 <= MAX_WHOLE_BODY_BYTES) return { tag: "text", val: body.toWellFormed() };
  return toWholeBody(encode(body), headers);
}

/** Returns the bytes that have arrived, which may be none, or undefined at the body's end. */
function readChunk(input) {
  // The host reports the end of every body as an exception. We turn stack traces off, because collecting one would take
  // longer than the read itself.
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = 0;
  try {
    return input.read(READ_SIZE);
  } catch (error) {
    if (!error?.payload) throw error;
    if (error.payload.tag === "closed") return undefined;

    const code = types.httpErrorCode(error.payload.val);
    error.payload.val[DROP]();
    throw { payload: code ?? { tag: "connection-terminated" } };
  } finally {
    Error.stackTraceLimit = limit;
  }
}

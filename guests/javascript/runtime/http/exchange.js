// An exchange is one request and its response, on the host's interface wasi:http. `fetch` and `node:http` build on it.
//
// Its steps are `#send`, `#flush` for the request's body, `#receive` for the status and the headers, and `#read` for
// the response's body. None blocks: if one can't continue, `#when` lets the event loop call it again.
import outgoing from "wasi:http/outgoing-handler@0.2.12";
import types from "wasi:http/types@0.2.12";

import { openResources, unwatch, watch } from "../event-loop.js";
import { scope } from "../promise.js";
import { encodeLatin1 } from "../text.js";
import { networkError } from "./errors.js";
import { rememberLast } from "./headers.js";

const { Fields, OutgoingBody, OutgoingRequest } = types;
const DROP = Symbol.dispose;

/** The host manages connections, and refuses the headers about them. */
export const CONNECTION_HEADERS = new Set(
  "connection expect host http2-settings keep-alive proxy-connection te transfer-encoding upgrade".split(" "),
);
const METHODS = new Map(
  "GET HEAD POST PUT DELETE OPTIONS PATCH".split(" ").map((name) => [name, { tag: name.toLowerCase() }]),
);
const [HTTP, HTTPS] = [{ tag: "HTTP" }, { tag: "HTTPS" }];
const encodeValue = rememberLast((_, value) => encodeLatin1(value));

const CHUNK = 64 * 1024;
const READ_SIZE = BigInt(CHUNK);

/**
 * The host sends at most this many requests concurrently. Further ones wait in `queue`. If they waited in the host, a
 * large `Promise.all` could use up the handles that an instance may have.
 */
const MAX_UNANSWERED = 16;
let unanswered = 0;
const queue = new Set();

export const countUnanswered = () => unanswered;

const MAX_UNCOPIED_BYTES = 4096;

/**
 * The garbage collector starts when enough memory was allocated, but doesn't count bytes from the host. Without a copy,
 * which it does count, old responses could fill the memory first.
 */
export const copyForGc = (bytes) => (bytes.length > MAX_UNCOPIED_BYTES ? bytes.slice() : bytes);

export class Exchange {
  #request;
  #listener;
  #scope = scope.current;
  #isClosed = false;
  /** Whether it counts towards `unanswered`. */
  #isCounted = false;

  /** Parts of the request's body, and functions to call when the parts before them are written. */
  #unsent = [];
  #isEnded = false;
  // Handles: the request's body, the stream that writes it, and the pollable for room in that stream.
  #body;
  #output;
  #writable;

  // The response that is to come, and the pollable for its arrival.
  #future;
  #answered;
  // The response, its body, the stream that reads it, and the pollable for data in that stream.
  #response;
  #incomingBody;
  #input;
  #readable;
  #isPaused = false;

  /**
   * `request` has `method`, `protocol`, `host`, `path`, `headers` as pairs with lowercase names, and `hasBody`.
   *
   * `listener` gets `onResponse(status, pairs of name and bytes)`, `onData(bytes)` and `onEnd()`, or at any time
   * `onError(error)`.
   */
  constructor(request, listener) {
    this.#request = request;
    this.#listener = listener;
  }

  /** Call `write` and `end` first if the body is known. */
  start() {
    if (this.#isClosed) return;
    openResources.add(this);
    if (unanswered >= MAX_UNANSWERED) return void queue.add(this);

    unanswered++;
    this.#isCounted = true;
    this.#guard(this.#send);
  }

  write(bytes, onWritten) {
    if (bytes.length > 0) this.#unsent.push(bytes);
    if (onWritten) this.#unsent.push(onWritten);
    if (this.#output) this.#guard(this.#flush);
  }

  end() {
    this.#isEnded = true;
    if (this.#output) this.#guard(this.#flush);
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
    if (this.#body) this.#closeOutput();
    drop(this.#readable);
    this.#input?.[DROP]();
    this.#incomingBody?.[DROP]();
    this.#response?.[DROP]();
    drop(this.#answered);
    this.#future?.[DROP]();
    this.#input = undefined;

    openResources.delete(this);
    queue.delete(this);
    this.#makeRoom();
  }

  #makeRoom() {
    if (!this.#isCounted) return;
    this.#isCounted = false;
    unanswered--;
    // In a microtask, because `endMessage` drops those. Otherwise, closing a message's requests would start the waiting
    // ones.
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
      this.close();
      this.#listener.onError(networkError(error.payload, this.#request));
    }
  }

  #when(pollable, step) {
    watch(pollable, () => {
      scope.current = this.#scope;
      this.#guard(step);
    });
  }

  #send() {
    const { method, protocol, host, path, headers, hasBody } = this.#request;
    const fields = [];
    for (let at = 0; at < headers.length; at++) {
      const pair = headers[at];
      if (!CONNECTION_HEADERS.has(pair[0])) fields.push([pair[0], encodeValue(pair[0], pair[1])]);
    }

    const request = new OutgoingRequest(Fields.fromList(fields));
    try {
      if (method !== "GET") request.setMethod(METHODS.get(method) ?? { tag: "other", val: method });
      request.setScheme(protocol === "https:" ? HTTPS : HTTP);
      request.setAuthority(host);
      request.setPathWithQuery(path);
    } catch (error) {
      request[DROP]();
      throw error;
    }

    if (hasBody) this.#body = request.body();
    this.#future = outgoing.handle(request, null);
    this.#when((this.#answered = this.#future.subscribe()), this.#receive);
    if (hasBody) {
      this.#output = this.#body.write();
      this.#flush();
    }
  }

  #flush() {
    const unsent = this.#unsent;
    while (unsent.length > 0 && this.#output) {
      const part = unsent[0];
      if (typeof part === "function") {
        queueMicrotask(unsent.shift());
        continue;
      }

      try {
        const room = Number(this.#output.checkWrite());
        if (room === 0) return this.#when((this.#writable ??= this.#output.subscribe()), this.#flush);
        this.#output.write(part.length <= room ? unsent.shift() : part.subarray(0, room));
        if (part.length > room) unsent[0] = part.subarray(room);
      } catch (error) {
        if (!error.payload) throw error;
        // The server has stopped reading. The response, or its error, will say why. This error may contain a handle.
        error.payload.val?.[DROP]();
        return this.#closeOutput();
      }
    }
    if (this.#isEnded && this.#output) this.#closeOutput(true);
  }

  /** Without `isComplete`, the host aborts the upload, so that the server doesn't accept a truncated body. */
  #closeOutput(isComplete) {
    const body = this.#body;
    drop(this.#writable);
    this.#output?.[DROP]();
    this.#body = this.#output = this.#writable = undefined;
    if (isComplete) OutgoingBody.finish(body, null);
    else body[DROP]();
  }

  #receive() {
    // There are two results, one inside the other. The outer one fails only if we ask twice. We throw the inner error
    // in the form that `#guard` expects.
    const result = this.#future.get().val;
    if (result.tag === "err") throw { payload: result.val };
    this.#makeRoom();

    const response = (this.#response = result.val);
    const fields = response.headers();
    const headers = fields.entries();
    fields[DROP]();
    this.#incomingBody = response.consume();
    this.#input = this.#incomingBody.stream();

    this.#listener.onResponse(response.status(), headers);
    this.#read();
  }

  #read() {
    while (this.#input && !this.#isPaused) {
      const bytes = readChunk(this.#input);
      if (bytes === undefined) {
        this.close();
        return this.#listener.onEnd();
      }
      if (bytes.length === 0) return this.#waitForData();

      this.#listener.onData(copyForGc(bytes));
    }
  }

  #waitForData() {
    this.#when((this.#readable ??= this.#input.subscribe()), this.#read);
  }
}

function startNext() {
  const [next] = queue;
  if (next && unanswered < MAX_UNANSWERED && queue.delete(next)) next.start();
}

function drop(pollable) {
  if (!pollable) return;
  unwatch(pollable);
  pollable[DROP]();
}

/** Returns the bytes that have arrived, which may be none, or undefined at the body's end. */
function readChunk(input) {
  // The host reports the end of every body as an exception. Collecting its stack trace would take longer than the call.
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

// Streams a request to the host through wasi:http. exchange.js uses this for a body that is large or is written in
// parts. Other requests go to the host "whole": together with their body, in a single call.
import outgoing from "wasi:http/outgoing-handler@0.2.12";
import types from "wasi:http/types@0.2.12";

import { dropPollable, watch } from "../../../engine/event-loop.js";
import { scope } from "../../../engine/promise.js";
import { concat, decodeLatin1, encode, encodeLatin1 } from "../text.js";
import { findHeader, formatHeaders } from "./headers.js";

const { Fields, OutgoingBody, OutgoingRequest } = types;
const DROP = Symbol.dispose;

/** The host manages connections, and wasi:http refuses the headers about them. */
const CONNECTION_HEADERS = new Set(
  "connection expect host http2-settings keep-alive proxy-connection te transfer-encoding upgrade".split(" "),
);
const METHODS = new Set("GET HEAD POST PUT DELETE OPTIONS PATCH".split(" "));

export class Upload {
  /** The Exchange sets this callback. It gets an error code of wasi:http if the body turns out to be invalid. */
  onError;

  #scope = scope.current;
  /** Parts of the body, and functions to call when the parts before them are written. */
  #unsent = [];
  #length = 0;
  #isEnded = false;
  /** Whether `takeWhole` has returned the body. */
  #isTaken = false;

  // Handles of objects in the host: the request's body, the stream that writes it, and a pollable, which becomes ready
  // when that stream accepts more bytes.
  #body;
  #output;
  #writable;
  // Handles: the future for the response, the response itself, and its body.
  #future;
  #response;
  #incomingBody;

  /** Takes a complete body: null, text or bytes. */
  static of(body) {
    const upload = new Upload();
    if (body !== null) upload.write(typeof body === "string" ? encode(body) : body);
    upload.end();
    return upload;
  }

  write(bytes, onWritten) {
    if (this.#isTaken) {
      if (bytes.length > 0) this.onError({ tag: "HTTP-request-body-size" });
      else if (onWritten) queueMicrotask(onWritten);
      return;
    }

    this.#length += bytes.length;
    if (bytes.length > 0) this.#unsent.push(bytes);
    if (onWritten) this.#unsent.push(onWritten);
    this.flush();
  }

  /** Marks the end of the request's body. */
  end() {
    this.#isEnded = true;
    this.flush();
  }

  /** Returns the body if the request can be sent whole. It then counts as written, and the caller must send it. */
  takeWhole(headers, maxBytes) {
    // The body is also complete once it has the declared length. Clients such as axios call `end` only after their body
    // has been written.
    const isComplete = this.#isEnded || findHeader(headers, "content-length") === String(this.#length);
    if (!isComplete || this.#length > maxBytes) return undefined;

    this.#isTaken = true;
    const parts = [];
    for (const part of this.#unsent.splice(0)) {
      if (typeof part === "function") queueMicrotask(part);
      else parts.push(part);
    }
    return concat(parts);
  }

  /** Starts the request, and returns the pollable for the response's arrival. Call `flush` next. */
  start({ method, protocol, host, path, headers }) {
    const hasBody = this.#length > 0 || !this.#isEnded;
    const pairs = headers.filter(([name]) => !CONNECTION_HEADERS.has(name));
    if (hasBody && this.#isEnded && findHeader(pairs, "content-length") === undefined)
      pairs.push(["content-length", String(this.#length)]);

    const request = new OutgoingRequest(Fields.fromList(pairs.map(([name, value]) => [name, encodeLatin1(value)])));
    try {
      request.setMethod(METHODS.has(method) ? { tag: method.toLowerCase() } : { tag: "other", val: method });
      request.setScheme({ tag: protocol === "https:" ? "HTTPS" : "HTTP" });
      request.setAuthority(host);
      request.setPathWithQuery(path);
    } catch (error) {
      request[DROP]();
      throw error;
    }

    if (hasBody) this.#body = request.body();
    this.#future = outgoing.handle(request, null);
    this.#output = this.#body?.write();
    return this.#future.subscribe();
  }

  flush() {
    const unsent = this.#unsent;
    while (unsent.length > 0 && this.#output) {
      const part = unsent[0];
      if (typeof part === "function") {
        queueMicrotask(unsent.shift());
        continue;
      }

      try {
        const room = Number(this.#output.checkWrite());
        if (room === 0) return this.#waitForRoom();
        this.#output.write(part.length <= room ? unsent.shift() : part.subarray(0, room));
        if (part.length > room) unsent[0] = part.subarray(room);
      } catch (error) {
        if (!error.payload) throw error;
        // The server has stopped reading. The response, or its error, will say why. So we only drop the handle that
        // this error may contain.
        error.payload.val?.[DROP]();
        return this.#closeOutput();
      }
    }
    if (this.#isEnded && this.#output) this.#closeOutput(true);
  }

  /**
   * Returns the response in the same form as `finish` of pumphouse:requests. It doesn't wait, so the pollable `arrival`
   * must be ready.
   */
  takeResponse(arrival) {
    arrival[DROP]();
    // `get` returns two results, one inside the other. The outer one fails only if we ask twice. We throw the inner
    // error in `payload`, as a function of the host would.
    const result = this.#future.get().val;
    if (result.tag === "err") throw { payload: result.val };

    const response = (this.#response = result.val);
    const fields = response.headers();
    const headers = formatHeaders(fields.entries().map(([name, value]) => [name, decodeLatin1(value)]));
    fields[DROP]();
    this.#incomingBody = response.consume();
    return { status: response.status(), headers, body: new Uint8Array(), rest: this.#incomingBody.stream() };
  }

  /** The caller must first drop the handles that `start` and `takeResponse` have returned. */
  close() {
    if (this.#body) this.#closeOutput();
    this.#incomingBody?.[DROP]();
    this.#response?.[DROP]();
    this.#future?.[DROP]();
    // `onError` refers to the Exchange, which refers to this object. That cycle would keep a large body in memory until
    // the next garbage collection.
    this.onError = undefined;
  }

  #waitForRoom() {
    watch((this.#writable ??= this.#output.subscribe()), () => {
      scope.current = this.#scope;
      this.flush();
    });
  }

  /** Without `isComplete`, the host aborts the upload, so that the server doesn't accept a truncated body. */
  #closeOutput(isComplete) {
    const body = this.#body;
    if (this.#writable) dropPollable(this.#writable);
    this.#output?.[DROP]();
    this.#body = this.#output = this.#writable = undefined;
    if (!isComplete) return body[DROP]();

    try {
      OutgoingBody.finish(body, null);
    } catch (error) {
      if (!error.payload) throw error;
      this.onError(error.payload);
    }
  }
}

// Request and Response, and the body that both have.
import { fail, fulfill, pending } from "../../../engine/promise.js";
import { AbortSignal } from "../events.js";
import { concat, decode, encode, parseJson, toBytes } from "../text.js";
import { HREF, PASSWORD, URLSearchParams, USERNAME, parseUrl } from "../url.js";
import { Download } from "./download.js";
import { Blob, FormData, bytesOf, toMultipart } from "./forms.js";
import { Headers, checkValue, findHeader, pairsOf, receivedHeaders } from "./headers.js";
import { STATUS_CODES } from "./status.js";

const isStream = (body) => typeof body.getReader === "function";

/** Returns null, text, bytes or a stream. Adds the content type to the headers if they have none. */
export function extractBody(body, headers) {
  if (body == null) return null;

  let type = "text/plain;charset=UTF-8";
  if (typeof body === "object") {
    if (ArrayBuffer.isView(body) || body instanceof ArrayBuffer) return toBytes(body).slice();
    if (isStream(body)) return body;
    if (Symbol.asyncIterator in body) return ReadableStream.from(body);

    if (body instanceof FormData) body = toMultipart(body);
    // Check the type again, because code can change a blob's type after its constructor has checked it.
    if (body instanceof Blob) type = checkValue("content-type", body.type || "");
    else if (body instanceof URLSearchParams) type = "application/x-www-form-urlencoded;charset=UTF-8";
    else if (body.toString === Object.prototype.toString)
      throw new TypeError("the body is an object: use JSON.stringify()");
  }

  if (type && findHeader(pairsOf(headers), "content-type") === undefined) pairsOf(headers).push(["content-type", type]);
  if (typeof body === "string") return body;
  return body instanceof Blob ? bytesOf(body) : String(body);
}

export const chunkToBytes = (chunk) => (typeof chunk === "string" ? encode(chunk) : toBytes(chunk));

function toText(bytes) {
  const text = decode(bytes);
  // The standard requires us to remove a byte order mark.
  return text[0] === "\ufeff" ? text.slice(1) : text;
}
const toJson = (bytes) => parseJson(decode(bytes));
const readStream = (stream, convert) => Array.fromAsync(stream, chunkToBytes).then((chunks) => convert(concat(chunks)));

/** Returns the body's source, and marks it as used. */
export let takeBody;
/** Returns a second source with the same bytes. */
let copyBody;
let setBody;

class Body {
  /**
   * The content: null, bytes, a Download or a stream. Streams are costly, so we create one only if code reads `body`.
   */
  #source = null;
  #isUsed = false;

  static {
    setBody = (body, source) => void (body.#source = typeof source === "string" ? encode(source) : source);

    takeBody = (body) => {
      if (body.bodyUsed) throw new TypeError("the body has already been read");
      body.#isUsed = body.#source !== null;
      return body.#source;
    };

    copyBody = (body) => {
      if (body.bodyUsed) throw new TypeError("the body has already been read");
      if (body.#source === null || body.#source instanceof Uint8Array) return body.#source;

      const [own, copy] = body.body.tee();
      body.#source = own;
      return copy;
    };
  }

  get body() {
    if (this.#source instanceof Download) this.#source = this.#source.toStream();
    else if (this.#source instanceof Uint8Array)
      this.#source = ReadableStream.from(this.#source.length > 0 ? [this.#source.slice()] : []);
    return this.#source;
  }

  get bodyUsed() {
    // `_disturbed` is an internal field of the package for web streams, which has no public way to ask whether a stream
    // was read.
    return this.#isUsed || this.#source?._disturbed === true;
  }

  #read(convert) {
    if (this.#source instanceof Download && !this.#isUsed) return takeBody(this).readAll(convert);

    const promise = pending();
    try {
      const source = takeBody(this) ?? new Uint8Array();
      fulfill(promise, isStream(source) ? readStream(source, convert) : convert(source));
    } catch (error) {
      fail(promise, error);
    }
    return promise;
  }

  text() {
    return this.#read(toText);
  }

  json() {
    return this.#read(toJson);
  }

  bytes() {
    return this.#read((bytes) => bytes.slice());
  }

  arrayBuffer() {
    return this.#read((bytes) => bytes.slice().buffer);
  }

  blob() {
    return this.#read((bytes) => new Blob([bytes], { type: this.headers.get("content-type") ?? "" }));
  }

  async formData() {
    throw new TypeError(
      "formData() isn't supported; for a simple form, use new URLSearchParams(await response.text())",
    );
  }
}

const STANDARD_METHODS = new Set(["GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS"]);

function normalizeMethod(method) {
  if (STANDARD_METHODS.has(method)) return method;
  const text = String(method).toWellFormed();
  return STANDARD_METHODS.has(text.toUpperCase()) ? text.toUpperCase() : text;
}

/**
 * Checks the arguments of `fetch` or `new Request`. Returns a plain object, whose `url` is the array from `parseUrl`.
 */
export function describeRequest(input, options) {
  const base = input instanceof Request ? input : undefined;
  const url = parseUrl(base ? base.url : input);
  if (url[USERNAME] !== "" || url[PASSWORD] !== "")
    throw new TypeError("the URL contains a user or a password; send an `authorization` header instead");
  if (options.integrity || options.dispatcher)
    throw new TypeError("the options `integrity` and `dispatcher` aren't supported");

  const method = normalizeMethod(options.method ?? base?.method ?? "GET");
  const headers = new Headers(options.headers ?? base?.headers);
  const body = options.body == null && base ? takeBody(base) : extractBody(options.body, headers);
  if (body !== null && (method === "GET" || method === "HEAD"))
    throw new TypeError(`a ${method} request can't have a body`);

  return {
    url,
    method,
    headers,
    body,
    signal: options.signal ?? base?.signal,
    redirect: options.redirect ?? base?.redirect ?? "follow",
  };
}

export class Request extends Body {
  constructor(input, options) {
    super();
    const { url, body, signal, ...fields } = describeRequest(input, options ?? {});
    Object.assign(this, fields, { url: url[HREF], signal: signal ?? new AbortSignal(), duplex: "half" });
    setBody(this, body);
  }

  clone() {
    const { method, headers, signal, redirect } = this;
    return new Request(this.url, { method, headers, signal, redirect, body: copyBody(this) });
  }

  get [Symbol.toStringTag]() {
    return "Request";
  }
}

/** `new Response(RECEIVED, fields)` wraps a response from the host, without checking or copying its parts. */
export const RECEIVED = Symbol("received");

export class Response extends Body {
  /** A Headers object, or the raw text from the host. We parse the text only if the handler reads `headers`. */
  #headers;

  constructor(body, options) {
    super();
    const isReceived = body === RECEIVED;
    const status = (this.status = options?.status ?? 200);
    if (!isReceived && !(status >= 200 && status <= 599))
      throw new RangeError("the status must be between 200 and 599");

    this.ok = status >= 200 && status < 300;
    // The host doesn't pass on the server's status text.
    this.statusText = (isReceived ? STATUS_CODES[status] : options?.statusText) ?? "";
    this.type = isReceived ? "basic" : "default";
    this.url = isReceived ? options.url : "";
    this.redirected = isReceived && options.redirected;
    this.#headers = isReceived ? options.headers : new Headers(options?.headers);
    setBody(this, isReceived ? options.body : extractBody(body, this.#headers));
  }

  static json(value, options) {
    const headers = new Headers(options?.headers);
    if (!headers.has("content-type")) headers.set("content-type", "application/json");
    return new Response(JSON.stringify(value), { ...options, headers });
  }

  get headers() {
    if (typeof this.#headers === "string") this.#headers = receivedHeaders(this.#headers);
    return this.#headers;
  }

  clone() {
    const { status, statusText, headers, type, url, redirected } = this;
    return Object.assign(new Response(copyBody(this), { status, statusText, headers }), { type, url, redirected });
  }

  get [Symbol.toStringTag]() {
    return "Response";
  }
}

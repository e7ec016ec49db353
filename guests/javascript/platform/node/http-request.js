// The classes for a request of node:http and its response. They are streams around an `Exchange`, which sends one
// request through the Pumphouse host (see ../web/http/exchange.js).
import EventEmitter from "events";

import { requests, runTasks } from "../../engine/event-loop.js";
import { scope } from "../../engine/promise.js";
import { setTimeout } from "../../engine/timers.js";
import { Exchange } from "../web/http/exchange.js";
import { checkHost, checkName, checkValue, parseHeaders } from "../web/http/headers.js";
import { STATUS_CODES } from "../web/http/status.js";
import { Upload } from "../web/http/upload.js";
import { asBuffer } from "./buffer.js";
import { abortError } from "./events.js";
import { takeTurn } from "./http-turns.js";
import Stream from "./stream.js";

/**
 * Options that we refuse, because the host connects and checks certificates. If we ignored them, the connection would
 * silently differ from what the handler asked for.
 */
const CONNECTION_OPTIONS = [
  "ca",
  "cert",
  "key",
  "pfx",
  "crl",
  "ciphers",
  "secureContext",
  "secureProtocol",
  "socketPath",
  "localAddress",
  "lookup",
  "createConnection",
  "checkServerIdentity",
];

/**
 * Matches a value of `ciphers` that only excludes weak ones, as Stripe's does. We can accept it, because the host has
 * no weak ciphers.
 */
const ONLY_STRONG_CIPHERS = /^(DEFAULT|HIGH)(:!(aNULL|eNULL|LOW|EXPORT|SSLv2|MD5|RC4|DES|3DES))*$/;

function checkConnection({ agent, ...own }) {
  const options = { ...agent?.options, ...own };
  const isSet = (name) => {
    const value = own[name] ?? agent?.options?.[name];
    // The package `got` always passes Node's own check, which the host does too.
    if (name === "checkServerIdentity") return value != null && value !== require("./tls.js").checkServerIdentity;
    return value != null && !(name === "ciphers" && ONLY_STRONG_CIPHERS.test(value));
  };
  const refused = CONNECTION_OPTIONS.find(isSet) ?? (options.rejectUnauthorized === false && "rejectUnauthorized");
  // An agent with a method `connect` wants to make the connection itself, usually to a proxy.
  const name = refused || (options.minVersion === "TLSv1.3" && "minVersion") || (agent?.connect && "agent");
  if (name) {
    const advice =
      "the host makes the connections; it has `host.http.ca_file` for a private authority, and HTTPS_PROXY";
    throw Object.assign(new Error(`the option \`${name}\` isn't supported: ${advice}`), { code: "ERR_NOT_SUPPORTED" });
  }
}

const connectionReset = (text) => Object.assign(new Error(text), { code: "ECONNRESET" });

/**
 * A stand-in for the request's socket. There is no real one, but clients listen to it and set its options. It seems
 * connected, and never has data.
 */
class Socket extends EventEmitter {
  connecting = false;
  writable = true;

  /** Returns no address, because only the host knows it. */
  address() {
    return {};
  }

  constructor(request) {
    super();
    const ignore = () => this;
    Object.assign(this, { setKeepAlive: ignore, setNoDelay: ignore, ref: ignore, unref: ignore });
    this.setTimeout = (...values) => (request.setTimeout(...values), this);
    this.destroy = (error) => (request.destroy(error), this);
  }
}

/** If one of these headers is repeated, Node keeps the first value. It joins those of other headers. */
const SINGLE_VALUE_HEADERS = new Set(
  "age authorization content-length content-type etag expires last-modified location retry-after server".split(" "),
);

export class IncomingMessage extends Stream.Readable {
  httpVersion = "1.1";
  complete = false;
  aborted = false;
  headers = {};
  rawHeaders = [];
  trailers = {};
  url = "";

  addHeader(name, value) {
    const known = Object.hasOwn(this.headers, name) ? this.headers[name] : undefined;
    this.rawHeaders.push(name, value);
    if (name === "set-cookie") this.headers[name] = [...(known ?? []), value];
    else if (known === undefined) this.headers[name] = value;
    else if (!SINGLE_VALUE_HEADERS.has(name)) this.headers[name] = `${known}, ${value}`;
  }

  setTimeout(...values) {
    this.req.setTimeout(...values);
    return this;
  }
}

/** Creates the response's stream, into which the caller pushes the body. `close` must end the exchange. */
function createResponse(exchange, statusCode, headers, close) {
  const response = new IncomingMessage({
    highWaterMark: 64 * 1024,
    read: () => exchange.resume(),
    destroy: (error, done) => {
      response.aborted = !response.complete;
      if (response.aborted) response.emit("aborted");
      close();
      // As in Node, a response without a listener for errors doesn't throw.
      done(response.listenerCount("error") > 0 ? error : null);
    },
  });
  Object.assign(response, { statusCode, statusMessage: STATUS_CODES[statusCode] ?? "" });
  for (const pair of parseHeaders(headers)) response.addHeader(pair[0], pair[1]);
  return response;
}

/** Matches the characters that a path or host must not have. */
const UNESCAPED = /[^!-\xff]/;

const withoutDefaultPort = (protocol, authority) =>
  authority.toWellFormed().replace(protocol === "https:" ? /:443$/ : /:80$/, "");

/**
 * Joins the parts into a URL. Returns undefined if that would change their meaning: for example, the path
 * `.example.org` would become a part of the host name.
 */
function joinUrl(protocol, authority, path) {
  if (path[0] !== "/" || path.indexOf("#") >= 0 || /[/?#@\\]/.test(authority)) return undefined;
  return `${protocol === "https:" ? "https" : "http"}://${authority}${path}`;
}

/** As in Node, it's not a full Writable: it stays open after its end, until the response is complete. */
export class ClientRequest extends Stream {
  writable = true;
  writableEnded = false;
  writableFinished = false;
  destroyed = false;
  aborted = false;
  res = null;

  /** Maps each lowercase name to `{ value, texts }`: the value as it was given, and as a list of validated strings. */
  #headers = new Map();
  /** The server as a URL names it, such as `example.com:8080`. */
  #authority;
  #exchange;
  /** Null if the request has no body. */
  #upload = null;
  #timeout;
  /** Whether anything listened for the event "response". */
  #hasListener = false;
  #onClose;
  #endTurn;
  #waitsForTurn = false;
  #isSent = false;
  #onSent = [];

  constructor(options) {
    super();
    checkConnection(options);
    const { protocol, agent, headers, auth, signal, timeout = agent?.options?.timeout } = options;
    const host = options.hostname || options.host || "localhost";
    Object.assign(this, {
      protocol,
      agent,
      host,
      method: (options.method || "GET").toUpperCase(),
      path: options.path || "/",
    });
    if (UNESCAPED.test(this.path + host))
      throw Object.assign(new TypeError("Request path contains unescaped characters"), {
        code: "ERR_UNESCAPED_CHARACTERS",
      });

    const isBareIPv6 = /^[^[].*:.*:|^::/.test(host);
    this.#authority = withoutDefaultPort(
      protocol,
      (isBareIPv6 ? `[${host}]` : host) + (options.port ? `:${options.port}` : ""),
    );
    if (Array.isArray(headers)) throw new TypeError("headers in an array aren't supported; use an object");
    for (const name of Object.keys(headers ?? {})) this.setHeader(name, headers[name]);
    if (auth && !this.hasHeader("authorization"))
      this.setHeader("authorization", `Basic ${Buffer.from(auth).toString("base64")}`);

    this.socket = this.connection = new Socket(this);
    if (timeout) this.setTimeout(timeout);
    if (signal) this.#watchSignal(signal);
    process.nextTick(() => {
      if (!this.destroyed) this.emit("socket", this.socket);
      // With the header `expect`, a client waits for the server's permission to send the body. We never send that
      // header, so we give the permission ourselves.
      if (!this.destroyed && this.hasHeader("expect")) this.emit("continue");
    });
  }

  #watchSignal(signal) {
    const abort = () => this.destroy(abortError(signal));
    if (signal.aborted) return abort();
    signal.addEventListener("abort", abort);
    this.#onClose = () => signal.removeEventListener("abort", abort);
  }

  setHeader(name, value) {
    if (this.headersSent)
      throw Object.assign(new Error("Cannot set headers after they are sent"), { code: "ERR_HTTP_HEADERS_SENT" });
    if (value === undefined)
      throw Object.assign(new TypeError(`Invalid value "undefined" for header "${name}"`), {
        code: "ERR_HTTP_INVALID_HEADER_VALUE",
      });
    if (checkName(name) === "host") checkHost(String(value), this.protocol, this.#authority);

    const texts = Array.isArray(value) ? value.map((item) => checkValue(name, item)) : [checkValue(name, value)];
    this.#headers.set(checkName(name), { value, texts });
    return this;
  }

  getHeader(name) {
    return this.#headers.get(name.toLowerCase())?.value;
  }

  getHeaders() {
    return Object.fromEntries(this.getHeaderNames().map((name) => [name, this.getHeader(name)]));
  }

  getHeaderNames() {
    return [...this.#headers.keys()];
  }

  hasHeader(name) {
    return this.#headers.has(name.toLowerCase());
  }

  removeHeader(name) {
    this.#headers.delete(name.toLowerCase());
  }

  get headersSent() {
    return this.#exchange !== undefined;
  }

  get finished() {
    return this.writableEnded;
  }

  flushHeaders() {
    this.#open(true);
  }

  setNoDelay() {}

  setSocketKeepAlive() {}

  /** Emits "timeout" if nothing happens for this long. As in Node, that doesn't end the request. */
  setTimeout(milliseconds, callback) {
    if (callback) this.once("timeout", callback);
    this.#timeout?.close();
    const report = () => {
      if (this.#waitsForTurn) this.#timeout.refresh();
      else for (const emitter of [this.socket, this, this.res]) emitter?.emit("timeout");
    };
    this.#timeout = milliseconds > 0 && !this.destroyed ? setTimeout(report, milliseconds).unref() : undefined;
    return this;
  }

  write(chunk, encoding, done) {
    if (typeof encoding === "function") [encoding, done] = [undefined, encoding];
    if (this.writableEnded) throw Object.assign(new Error("write after end"), { code: "ERR_STREAM_WRITE_AFTER_END" });
    if (this.destroyed) return false;

    this.#checkBody(chunk);
    this.#open(true);
    this.#upload.write(typeof chunk === "string" ? Buffer.from(chunk, encoding) : chunk, () => {
      this.#timeout?.refresh();
      if (done && this.writableEnded) this.#afterSent(done);
      else done?.();
      this.emit("drain");
    });
    // Asks the writer to wait for "drain", so that a large upload doesn't pile up in memory.
    return false;
  }

  end(...values) {
    if (typeof values.at(-1) === "function") this.once("finish", values.pop());
    if (this.writableEnded || this.destroyed) return this;

    const bytes = typeof values[0] === "string" ? Buffer.from(values[0], values[1]) : (values[0] ?? new Uint8Array());
    if (bytes.length > 0 && !this.headersSent && !this.hasHeader("content-length"))
      this.setHeader("content-length", bytes.length);
    this.#checkBody(bytes);
    this.writableEnded = true;
    this.#open(bytes.length > 0);

    const finish = () => {
      this.writableFinished = true;
      this.emit("finish");
    };
    if (bytes.length > 0) this.#upload.write(bytes, () => this.#afterSent(finish));
    else process.nextTick(() => this.#afterSent(finish));
    this.#upload?.end();
    return this;
  }

  /**
   * Calls back when the request has surely been sent. A handler may ack its message as soon as we report that. The host
   * accepts a request even before it has connected to the server, so only a response proves that the request was sent.
   */
  #afterSent(callback) {
    if (this.#isSent) callback();
    else this.#onSent.push(callback);
  }

  /** Refuses a GET or HEAD with a body but no `content-length`, because the host would drop that body. */
  #checkBody(chunk) {
    if ((this.method === "GET" || this.method === "HEAD") && chunk.length > 0 && !this.hasHeader("content-length")) {
      throw new TypeError(
        `a ${this.method} request with a streamed body isn't supported; set the header \`content-length\``,
      );
    }
  }

  #open(hasBody) {
    if (this.#exchange) return;

    const headers = [];
    for (const [name, { texts }] of this.#headers) for (const text of texts) headers.push([name, text]);
    const { method, protocol, path } = this;
    const url = joinUrl(protocol, this.#authority, path);
    if (hasBody) this.#upload = new Upload();
    this.#exchange = new Exchange(
      { method: method.toWellFormed(), url, protocol, host: this.#authority, path, headers, body: this.#upload },
      {
        onResponse: (status, headers) => this.#receive(status, headers),
        onData: (bytes) => {
          this.#timeout?.refresh();
          if (!this.res.push(asBuffer(bytes))) this.#exchange.pause();
        },
        onEnd: () => {
          this.#timeout?.close();
          this.#endTurn?.();
          this.res.complete = true;
          this.res.push(null);
        },
        onError: (error) => this.destroy(error),
        isReading: () => this.#hasListener && (this.res.readableFlowing || this.res.listenerCount("readable") > 0),
      },
    );
    // Most clients write their body before the next tick. The host then gets the request and its body together, which
    // is cheaper than streaming.
    process.nextTick(() => {
      if (this.destroyed) return;
      // The request counts as under way while it waits, so that it is cut off if the call ends first.
      requests.add(this.#exchange);
      this.#waitsForTurn = true;
      this.#endTurn = takeTurn(this.agent, this.#authority, () => {
        this.#waitsForTurn = false;
        this.#timeout?.refresh();
        this.#exchange.start();
      });
      if (this.destroyed) this.#endTurn?.();
    });
  }

  #receive(statusCode, headers) {
    this.#isSent = true;
    for (const callback of this.#onSent) callback();
    // Run the pending tasks first, so that code that has awaited "finish" can add its listener for "response".
    const requestScope = scope.current;
    runTasks();
    scope.current = requestScope;
    if (this.destroyed) return;

    const response = createResponse(this.#exchange, statusCode, headers, () => this.#close());
    Object.assign(response, { req: this, socket: this.socket, connection: this.socket });

    this.res = response;
    this.#timeout?.refresh();
    // Without a listener, we discard the body, or the request would never end.
    this.#hasListener = this.emit("response", response);
    if (!this.#hasListener) response.resume();
  }

  abort() {
    if (!this.aborted) process.nextTick(() => this.emit("abort"));
    this.aborted = true;
    this.destroy();
  }

  destroy(error) {
    if (this.destroyed) return this;
    if (!this.res) process.nextTick(() => this.emit("error", error ?? connectionReset("socket hang up")));
    else if (!this.res.complete) this.res.destroy(error ?? connectionReset("aborted"));
    this.#close();
    return this;
  }

  #close() {
    if (this.destroyed) return;
    this.destroyed = true;
    this.#exchange?.close();
    this.#endTurn?.();
    this.#timeout?.close();
    this.#onClose?.();
    process.nextTick(() => this.emit("close"));
  }
}

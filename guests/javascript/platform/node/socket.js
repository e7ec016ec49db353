// The class `Socket` of node:net: a stream around a `Connection` from tcp/connection.js. tls.js extends it.
import { setTimeout } from "../../engine/timers.js";
import { encode } from "../web/text.js";
import { Buffer, asBuffer } from "./buffer.js";
import Stream from "./stream.js";
import { Connection } from "./tcp/connection.js";
import { unsupportedError } from "./unsupported.js";

/** Options that we refuse. If we ignored them, the connection would silently differ from what the handler asked for. */
const REFUSED_OPTIONS = ["localAddress", "localPort", "lookup", "blockList", "onread", "fd"];

/** The keys of the methods that `TLSSocket` overrides. */
export const ON_OPEN = Symbol("onOpen");
export const ON_CONNECT = Symbol("onConnect");

/** `takeOver(socket, plain)` upgrades to TLS: it moves the connection from the socket `plain` to the new `socket`. */
export let takeOver;

/** Returns the options and the callback from `(options)`, `(port, host, options)` or `(path)`. */
export function readArguments(values) {
  const [first, second] = values;
  const options = {};
  if (typeof first === "string" && Number.isNaN(Number(first))) options.path = first;
  else if (typeof first !== "object") options.port = first;
  if (typeof second === "string") options.host = second;

  Object.assign(options, ...values.filter((value) => typeof value === "object"));
  return [options, values.find((value) => typeof value === "function")];
}

function checkOptions(options) {
  if (options.path) throw unsupportedError("a Unix socket", "connect to a host and a port of `grants.tcp`");
  const refused = REFUSED_OPTIONS.find((name) => options[name]);
  if (refused) throw unsupportedError(`the option \`${refused}\``, "the host makes the connections, so remove it");
}

export class Socket extends Stream.Duplex {
  connecting = false;
  bytesRead = 0;
  bytesWritten = 0;

  #connection;
  /** After an upgrade to TLS, the two sockets refer to each other. Clients keep listening to the plain one. */
  #plain;
  #secure;
  /** A call of `_write` or `_final` that waits until the upgrade has given this socket its connection. */
  #postponed;
  #timer;
  #isReferenced = true;

  constructor(options) {
    const { allowHalfOpen = false, signal, highWaterMark = 64 * 1024 } = options ?? {};
    // We emit "close" ourselves in `_destroy`, because a socket's event has an argument that a stream's lacks.
    super({ allowHalfOpen, highWaterMark, emitClose: false });
    checkOptions(options ?? {});
    if (signal) Stream.addAbortSignal(signal, this);
  }

  connect(...values) {
    const [options, callback] = readArguments(values);
    checkOptions(options);
    const port = Number(options.port);
    if (!Number.isInteger(port) || port < 0 || port > 65535)
      throw Object.assign(new RangeError(`invalid port: ${options.port}`), { code: "ERR_SOCKET_BAD_PORT" });
    if (this.#connection)
      return this.destroy(Object.assign(new Error("the socket is already connected"), { code: "EISCONN" }));

    if (this.destroyed) this._undestroy();
    if (callback) this.once("connect", callback);
    this.connecting = true;
    this.#attach(new Connection(String(options.host || "localhost"), port));
    return this;
  }

  static {
    takeOver = (socket, plain) => {
      socket.#plain = plain;
      plain.#secure = socket;
      socket.connecting = true;
      plain.on("error", (error) => socket.destroy(error));

      const move = () => {
        if (plain.destroyed) return socket.destroy(closedError());
        if (plain.pending) return plain.once("connect", move);
        // Wait until the client's earlier writes have been sent, because they must go out without TLS.
        if (plain.writableLength > 0) return plain.write("", move);

        const connection = plain.#connection;
        plain.#connection = undefined;
        // Discard unread input from before the upgrade. An attacker could have sent it, and the client would treat it
        // as a part of the secure stream.
        plain._readableState.buffer.clear();
        plain._readableState.length = 0;
        socket.#attach(connection);
      };
      move();
    };
  }

  #attach(connection) {
    this.#connection = connection;
    // Only the host knows the IP address, so we report the name.
    this.remoteAddress = connection.name;
    this.remotePort = connection.port;
    connection.isReferenced = this.#isReferenced;
    connection.listener = {
      onConnect: () => {
        this.connecting = false;
        this.#noteActivity();
        this[ON_CONNECT]();
      },
      onData: (bytes) => this.#deliver(asBuffer(bytes)),
      isReading: () => this.listenerCount("data") > 0 || this.listenerCount("readable") > 0,
      onEnd: () => this.#endInput(),
      onError: (error) => this.destroy(error),
    };
    this[ON_OPEN](connection);
    this.#runPostponed();
  }

  [ON_OPEN]() {}

  [ON_CONNECT]() {
    this.emit("connect");
    this.emit("ready");
  }

  /**
   * Passes input to the reader, and returns false to pause. If `push` would only emit the bytes, we do that directly,
   * because the stream's bookkeeping is slow.
   */
  #deliver(bytes) {
    this.bytesRead += bytes.length;
    this.#noteActivity();
    const state = this._readableState;
    const isDirect =
      state.flowing && state.dataEmitted && state.length === 0 && !state.decoder && !state.awaitDrainWriters;
    if (isDirect && this.emit("data", bytes)) return true;
    return this.push(bytes);
  }

  #endInput() {
    this.push(null);
    // This makes the stream emit "end" even if nothing reads.
    this.read(0);
    this.#plain?.#endInput();
  }

  #runPostponed() {
    const postponed = this.#postponed;
    this.#postponed = undefined;
    postponed?.();
  }

  #noteActivity() {
    this.#timer?.refresh();
    this.#plain?.#noteActivity();
  }

  _read() {
    this.#connection?.resume();
  }

  /** For speed, a small write without options goes directly to the connection if the stream's buffer is empty. */
  write(chunk, encoding, done) {
    const state = this._writableState;
    const isBusy = !this.#connection || state.length > 0 || state.writing || state.corked > 0 || state.ending;
    if (isBusy || encoding || done || this._write !== ownWrite) return super.write(chunk, encoding, done);

    const bytes = typeof chunk === "string" && state.defaultEncoding === "utf8" ? asBuffer(encode(chunk)) : chunk;
    if (!(bytes instanceof Buffer) || bytes.length >= state.highWaterMark) return super.write(bytes);

    const count = this.#connection.tryWrite(bytes);
    this.bytesWritten += count;
    this.#noteActivity();
    if (count === bytes.length) return true;
    return super.write(bytes.subarray(count));
  }

  _write(bytes, encoding, done) {
    if (this.#connection) {
      this.bytesWritten += bytes.length;
      this.#noteActivity();
      this.#connection.write(bytes, done);
    } else if (this.connecting) {
      this.#postponed = () => this._write(bytes, encoding, done);
    } else {
      done(closedError());
    }
  }

  _writev(parts, done) {
    this._write(Buffer.concat(parts.map(({ chunk }) => chunk)), "buffer", done);
  }

  _final(done) {
    if (this.connecting && !this.#connection) {
      this.#postponed = () => this._final(done);
      return;
    }
    // After an upgrade, we end the secure socket instead, and never call `done`. The plain socket must stay open until
    // the secure one has delivered its input.
    if (this.#secure) return void this.#secure.end();
    this.#connection?.end();
    done();
  }

  _destroy(error, done) {
    const connection = this.#connection;
    this.#connection = undefined;
    this.connecting = false;
    this.#timer?.close();
    connection?.close(error);
    this.#runPostponed();
    done(error);
    process.nextTick(() => this.emit("close", Boolean(error)));
    this.#plain?.destroy();
    this.#secure?.destroy(error);
  }

  destroySoon() {
    this.end(() => this.destroy());
  }

  get pending() {
    return this.connecting || !this.#connection;
  }

  get readyState() {
    if (this.connecting) return "opening";
    if (this.readable) return this.writable ? "open" : "readOnly";
    return this.writable ? "writeOnly" : "closed";
  }

  setTimeout(milliseconds, callback) {
    if (this.destroyed) return this;
    this.timeout = milliseconds;
    this.#timer?.close();
    this.#timer = undefined;
    if (milliseconds > 0) {
      this.#timer = setTimeout(() => this.emit("timeout"), Math.min(milliseconds, 2 ** 31 - 1)).unref();
      if (callback) this.once("timeout", callback);
    } else if (callback) {
      this.off("timeout", callback);
    }
    return this;
  }

  ref() {
    return this.#setReferenced(true);
  }

  unref() {
    return this.#setReferenced(false);
  }

  #setReferenced(isReferenced) {
    this.#isReferenced = isReferenced;
    if (this.#connection) this.#connection.isReferenced = isReferenced;
    return this;
  }

  // The host chooses these options, and the local address.
  setNoDelay() {
    return this;
  }

  setKeepAlive() {
    return this;
  }

  address() {
    return {};
  }
}

const ownWrite = Socket.prototype._write;

const closedError = () => Object.assign(new Error("Socket is closed"), { code: "ERR_SOCKET_CLOSED" });

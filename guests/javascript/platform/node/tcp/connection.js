// A TCP connection, which the Pumphouse host makes for the handler. ../socket.js wraps it in a stream, and lifecycle.js
// looks after it between messages. "The client" is the library that uses the connection.
import host from "pumphouse:tcp/connections@1.0.0";

import { dropPollable, watch } from "../../../engine/event-loop.js";
import { isOwnWork, scopeForAnyMessage, scopeForSocket } from "../../../engine/owners.js";
import { scope } from "../../../engine/promise.js";
import { throwIfBuilding } from "../../../engine/snapshot.js";
import { hasTimersBetween, lastTimerId } from "../../../engine/timers.js";
import { isNatsGreeting, needsNatsReply, needsReply } from "./commands.js";
import { noteClosed, noteInput, noteLost, noteOpened, warnOnce } from "./lifecycle.js";

/** The most that the host reads or writes in one call. */
const MAX_BYTES = 64 * 1024;

/** Node's error codes for the host's failures. Clients use the code to decide whether to try again. */
const CODES = {
  denied: "EACCES",
  dns: "ENOTFOUND",
  refused: "ECONNREFUSED",
  unreachable: "EHOSTUNREACH",
  timeout: "ETIMEDOUT",
  limit: "EMFILE",
  reset: "ECONNRESET",
  certificate: "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
  tls: "EPROTO",
};

export class Connection {
  /** Has `onConnect`, `onData`, `onEnd`, `onError` and `isReading`. `onData` returns false to pause. */
  listener;
  /** True until the connection is established, and again during a TLS handshake. */
  isConnecting = true;
  /** Whether the client has connected or written, and the server has sent nothing since. */
  expectsInput = true;
  hasReceived = false;
  /** Whether the current message has opened it. */
  isOpenedByMessage = isOwnWork();
  isReferenced = true;

  /** Undefined after `close`. */
  #handle;
  #pollables = {};
  #scope = scopeForSocket();
  #inputScope = scopeForAnyMessage();
  #hasWritten = false;
  /** Whether the server has spoken first and answers each command, as in SMTP and MySQL. */
  #hasGreeting = false;
  #needsReply = needsReply;
  /**
   * The values of `lastTimerId` when the connection was opened, and after `onConnect`. A client that waits for the
   * server's greeting starts a timeout between these two moments.
   */
  #timerIdAtOpen = lastTimerId;
  #timerIdAtConnect = Infinity;
  /** `{ bytes, done }` of the write that the host hasn't fully accepted. */
  #output;
  #isPaused = false;
  #hasInputEnded = false;
  #hasOutputEnded = false;
  #certificateAdvice;

  constructor(name, port) {
    throwIfBuilding();
    Object.assign(this, { name, port, server: `${name}:${port}` });
    this.#handle = host.connect(name.toWellFormed(), port);
    noteOpened(this);
    this.#watch("write", this.#onWritable);
  }

  get hasOutput() {
    return this.#output !== undefined;
  }

  /** Whether the client may be waiting for the server. */
  get isWaiting() {
    return this.isReferenced && (this.isConnecting || this.expectsInput);
  }

  /** Like `isWaiting`, but false if the client would ignore the reply. */
  get needsServer() {
    return this.isWaiting && (this.isConnecting || this.listener.isReading());
  }

  /**
   * Whether the client is in a conversation that the server starts, as with SMTP and MySQL. An ack must wait for such a
   * conversation, even if the client has no pending promise to show that it is busy. Before any traffic, we can't know
   * who speaks first. We assume that the server does if the current message has opened the connection, or if the client
   * seems to have a timeout for the server's greeting.
   */
  get isInDialogue() {
    if (this.#hasWritten || this.hasReceived) return this.#hasGreeting;
    return this.isOpenedByMessage || hasTimersBetween(this.#timerIdAtOpen, this.#timerIdAtConnect);
  }

  /** Calls `onConnect` after the handshake. `advice` is added to an error about the server's certificate. */
  startTls(options, advice) {
    this.#certificateAdvice = advice;
    this.#isPaused = false;
    this.isConnecting = true;
    this.#handle.startTls(options);
    this.#watch("write", this.#onWritable);
  }

  /**
   * Sends the bytes, and then calls `done`. The next write must wait for that. If the connection closes first, `done`
   * gets an error.
   */
  write(bytes, done) {
    this.#noteWrite(bytes);
    this.#output = { bytes, done };
    if (!this.isConnecting) this.#send();
  }

  /**
   * Writes without waiting, and returns how many bytes the host has taken. Pass the rest to `write`, which also reports
   * a failure.
   */
  tryWrite(bytes) {
    this.#noteWrite(bytes);
    if (this.isConnecting) return 0;
    try {
      return this.#handle.write(bytes);
    } catch {
      return 0;
    }
  }

  #noteWrite(bytes) {
    this.#hasWritten = true;
    if (!this.#hasInputEnded && this.#needsReply(bytes)) this.expectsInput = true;
  }

  end() {
    if (this.#hasOutputEnded) return;
    this.#hasOutputEnded = true;
    this.expectsInput = false;
    if (!this.isConnecting) this.#handle?.endOutput();
  }

  resume() {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#watch("read", this.#receive);
  }

  /** Passes the next event to the listener, if one is ready. Returns whether another event may follow. */
  check() {
    if (!this.isConnecting) return this.#receive();
    this.#onWritable();
    return !this.isConnecting;
  }

  close(error) {
    if (!this.#handle) return;
    Object.values(this.#pollables).forEach(dropPollable);
    this.#handle[Symbol.dispose]();
    this.#handle = undefined;
    noteClosed(this);

    const output = this.#output;
    this.#output = undefined;
    output?.done(error ?? Object.assign(new Error("write ECANCELED"), { code: "ECANCELED" }));
  }

  /** Closes the connection without a callback, because the modules that used it are gone. */
  abandon() {
    this.#output = undefined;
    this.close();
  }

  #watch(direction, callback) {
    if (this.#handle) watch((this.#pollables[direction] ??= this.#handle.subscribe(direction)), callback);
  }

  #onWritable = () => {
    if (!this.#handle) return;
    scope.current = this.#scope;
    if (!this.isConnecting) return this.#send();

    try {
      if (!this.#handle.isEstablished()) return this.#watch("write", this.#onWritable);
    } catch (error) {
      return this.#fail(error, "connect");
    }
    this.isConnecting = false;
    this.#watch("read", this.#receive);
    if (this.#hasOutputEnded) this.#handle.endOutput();
    // Call the listener before sending any output, because it may refuse the server's certificate.
    this.listener.onConnect();
    this.#timerIdAtConnect = lastTimerId;
    if (!this.isConnecting) this.#send();
  };

  #send() {
    const output = this.#output;
    if (!output) return;
    try {
      for (;;) {
        const { bytes } = output;
        const count = this.#handle.write(bytes.length > MAX_BYTES ? bytes.subarray(0, MAX_BYTES) : bytes);
        if (count === bytes.length) break;
        if (count === 0) return this.#watch("write", this.#onWritable);
        output.bytes = bytes.subarray(count);
      }
    } catch (error) {
      return this.#fail(error, "write");
    }
    this.#output = undefined;
    output.done();
  }

  /** Reads only once, so that a server that floods us can't delay timers. Returns whether it got bytes. */
  #receive = () => {
    if (!this.#handle || this.isConnecting || this.#isPaused || this.#hasInputEnded) return false;
    scope.current = this.#scope;

    let bytes;
    try {
      bytes = this.#handle.read(MAX_BYTES);
    } catch (error) {
      this.#fail(error, "read");
      return false;
    }

    if (!bytes) {
      this.#hasInputEnded = true;
      this.expectsInput = false;
      if (!this.#hasOutputEnded) noteLost(this);
      this.listener.onEnd();
      return false;
    }

    this.#watch("read", this.#receive);
    if (bytes.length === 0) return false;

    if (!this.#hasWritten && !this.hasReceived) {
      if (isNatsGreeting(bytes)) this.#needsReply = needsNatsReply;
      else this.#hasGreeting = true;
    }
    this.hasReceived = true;
    this.expectsInput = false;
    noteInput(this.server);
    scope.current = this.#inputScope;
    this.#isPaused = !this.listener.onData(bytes) && !this.isConnecting;
    return true;
  };

  #fail(error, syscall) {
    if (!error.payload) throw error;
    const { kind, message } = error.payload;
    const text = kind === "certificate" ? `${message}; ${this.#certificateAdvice}` : message;
    // Log the errors that retrying can't fix. Clients retry anyway until the call's deadline, and the cause would
    // otherwise appear nowhere.
    if (kind === "denied" || kind === "certificate") warnOnce(text);

    if (!this.#hasOutputEnded) noteLost(this);
    const fields = { code: CODES[kind], syscall, address: this.name, port: this.port };
    // A scope says which message the running code works for. After a failed write, that is the message that wrote. The
    // listener may reconnect, which isn't that message's work, so it runs in the connection's own scope.
    const outer = scope.current;
    scope.current = this.#scope;
    this.listener.onError(Object.assign(new Error(`${syscall} ${fields.code}: ${text}`), fields));
    scope.current = outer;
  }
}

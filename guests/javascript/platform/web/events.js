// The globals for events, AbortSignal and AbortController. As in Node, events don't bubble to other targets.
import { nextTick } from "../../engine/promise.js";
import { throwIfBuilding } from "../../engine/snapshot.js";
import { now, setTimeout } from "../../engine/timers.js";

const STOPPED = Symbol("stopped");

export class Event {
  target = null;
  defaultPrevented = false;

  constructor(type, { cancelable = false } = {}) {
    Object.assign(this, { type: String(type), cancelable });
  }

  preventDefault() {
    this.defaultPrevented = this.cancelable;
  }

  stopPropagation() {}

  stopImmediatePropagation() {
    this[STOPPED] = true;
  }
}

export class CustomEvent extends Event {
  constructor(type, options) {
    super(type, options);
    this.detail = options?.detail ?? null;
  }
}

/** `hasListeners(target)` reads a private field, so the static block of `EventTarget` defines it. */
let hasListeners;

export class EventTarget {
  #listeners = [];

  static {
    hasListeners = (target) => target.#listeners.length > 0;
  }

  addEventListener(type, callback, options) {
    if (!callback || options?.signal?.aborted || this.#indexOf(type, callback) >= 0) return;
    this.#listeners.push({ type, callback, once: options?.once });
    options?.signal?.addEventListener("abort", () => this.removeEventListener(type, callback));
  }

  removeEventListener(type, callback) {
    const at = this.#indexOf(type, callback);
    if (at >= 0) this.#listeners.splice(at, 1);
  }

  dispatchEvent(event) {
    event.target = event.currentTarget = this;
    for (const { type, callback, once } of [...this.#listeners]) {
      if (type !== event.type || event[STOPPED] || this.#indexOf(type, callback) < 0) continue;
      if (once) this.removeEventListener(type, callback);
      try {
        if (typeof callback === "function") callback.call(this, event);
        else callback.handleEvent(event);
      } catch (error) {
        // As in Node, the other listeners still run, and the error then counts as uncaught.
        nextTick(() => {
          throw error;
        });
      }
    }
    return !event.defaultPrevented;
  }

  #indexOf(type, callback) {
    const listeners = this.#listeners;
    for (let at = 0; at < listeners.length; at++)
      if (listeners[at].callback === callback && listeners[at].type === type) return at;
    return -1;
  }
}

/** `abort(signal, reason)` aborts a signal and returns it. The static block of `AbortSignal` defines it. */
let abort;

export class AbortSignal extends EventTarget {
  #isAborted = false;
  #reason;
  #onAbort = null;
  /** For a signal from `AbortSignal.timeout`, the time at which it aborts. */
  #due;
  /**
   * The timer for `#due`. It exists only while the signal has listeners. Otherwise each finished request would leave a
   * timer behind.
   */
  #timer;

  static {
    abort = (signal, reason = new DOMException("This operation was aborted", "AbortError")) => {
      if (signal.#isAborted) return signal;
      signal.#isAborted = true;
      signal.#reason = reason;
      signal.#due = undefined;

      const event = new Event("abort");
      signal.dispatchEvent(event);
      signal.#onAbort?.(event);
      return signal;
    };
  }

  static abort(reason) {
    return abort(new AbortSignal(), reason);
  }

  static timeout(milliseconds) {
    throwIfBuilding();
    const signal = new AbortSignal();
    signal.#due = now() + milliseconds;
    return signal;
  }

  get aborted() {
    if (this.#due !== undefined && !this.#timer && this.#due <= now()) this.#timeOut();
    return this.#isAborted;
  }

  get reason() {
    return this.aborted ? this.#reason : undefined;
  }

  get onabort() {
    return this.#onAbort;
  }

  set onabort(callback) {
    this.#onAbort = callback;
    this.#updateTimer();
  }

  addEventListener(type, callback, options) {
    super.addEventListener(type, callback, options);
    this.#updateTimer();
  }

  removeEventListener(type, callback) {
    super.removeEventListener(type, callback);
    this.#updateTimer();
  }

  #updateTimer() {
    if (this.#due === undefined) return;
    if (this.#onAbort || hasListeners(this)) {
      this.#timer ??= setTimeout(() => this.#timeOut(), Math.ceil(this.#due - now())).unref();
    } else {
      this.#timer?.close();
      this.#timer = undefined;
    }
  }

  #timeOut() {
    abort(this, new DOMException("The operation was aborted due to timeout", "TimeoutError"));
  }

  static any(signals) {
    const signal = new AbortSignal();
    for (const source of signals) {
      if (source.aborted) return abort(signal, source.reason);
      source.addEventListener("abort", () => abort(signal, source.reason));
    }
    return signal;
  }

  throwIfAborted() {
    if (this.aborted) throw this.reason;
  }

  get [Symbol.toStringTag]() {
    return "AbortSignal";
  }
}

export class AbortController {
  signal = new AbortSignal();

  abort(reason) {
    abort(this.signal, reason);
  }
}

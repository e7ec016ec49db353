// The globals Event, EventTarget, AbortSignal and AbortController. As in Node, events don't bubble to other targets.
import { startTimeout } from "../../engine/event-loop.js";
import { nextTick } from "../../engine/promise.js";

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

export class EventTarget {
  #listeners = [];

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

export class AbortSignal extends EventTarget {
  aborted = false;
  reason = undefined;
  onabort = null;

  static abort(reason) {
    return abort(new AbortSignal(), reason);
  }

  static timeout(milliseconds) {
    const signal = new AbortSignal();
    startTimeout(
      () => abort(signal, new DOMException("The operation was aborted due to timeout", "TimeoutError")),
      milliseconds,
    );
    return signal;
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

function abort(signal, reason = new DOMException("This operation was aborted", "AbortError")) {
  if (signal.aborted) return signal;
  Object.assign(signal, { aborted: true, reason });

  const event = new Event("abort");
  signal.dispatchEvent(event);
  signal.onabort?.(event);
  return signal;
}

export class AbortController {
  signal = new AbortSignal();

  abort(reason) {
    abort(this.signal, reason);
  }
}

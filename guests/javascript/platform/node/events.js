// node:events: the package `events`, and what Node has added since.
import EventEmitter from "events";

const { once } = EventEmitter;
const errorMonitor = Symbol("events.errorMonitor");

// A faster `emit` for events with one listener or none, which are most. The package's own copies the arguments in a
// slow loop.
const { emit } = EventEmitter.prototype;
EventEmitter.prototype.emit = function (name, ...values) {
  if (name === "error" && this._events?.[errorMonitor]) this.emit(errorMonitor, ...values);
  const listener = this._events?.[name];
  if (listener === undefined && name !== "error") return false;
  if (typeof listener !== "function") return emit.call(this, name, ...values);
  Reflect.apply(listener, this, values);
  return true;
};

export function abortError(signal) {
  return Object.assign(new Error("The operation was aborted", { cause: signal.reason }), {
    name: "AbortError",
    code: "ABORT_ERR",
  });
}

export default Object.assign(EventEmitter, {
  errorMonitor,
  getEventListeners: (emitter, name) => emitter.listeners(name),
  setMaxListeners: (count, ...emitters) => emitters.forEach((emitter) => emitter.setMaxListeners?.(count)),

  once(emitter, name, { signal } = {}) {
    if (!signal) return once(emitter, name);
    return new Promise((resolve, reject) => {
      if (signal.aborted) throw abortError(signal);
      signal.addEventListener("abort", () => reject(abortError(signal)));
      once(emitter, name).then(resolve, reject);
    });
  },

  /** Returns an async iterator of events. A stream serves as the queue for those that nobody has read yet. */
  on(emitter, name, { signal, close = [] } = {}) {
    const listeners = [];
    const start = (stream) => {
      listeners.push([name, (...values) => stream.enqueue(values)], ["error", (error) => stream.error(error)]);
      listeners.push(...close.map((name) => [name, () => (cancel(), stream.close())]));
      for (const listener of listeners) emitter.on(...listener);
      if (signal?.aborted) throw abortError(signal);
      signal?.addEventListener("abort", () => (cancel(), stream.error(abortError(signal))));
    };
    const cancel = () => listeners.forEach((listener) => emitter.off(...listener));
    return new ReadableStream({ start, cancel }).values();
  },
});

// node:diagnostics_channel, where libraries report what they do, and monitoring agents listen.

/**
 * A shortcut for `hasSubscribers`. Client libraries check that before each command, and most handlers never subscribe.
 */
let hasEverSubscribed = false;

class Channel {
  #subscribers = new Set();
  /** For each AsyncLocalStorage, the function that makes its value from a message. */
  #stores = new Map();

  get hasSubscribers() {
    return this.#subscribers.size + this.#stores.size > 0;
  }

  subscribe(callback) {
    hasEverSubscribed = true;
    this.#subscribers.add(callback);
  }

  unsubscribe(callback) {
    return this.#subscribers.delete(callback);
  }

  publish(message) {
    for (const callback of this.#subscribers) callback(message, this.name);
  }

  bindStore(store, transform = (message) => message) {
    hasEverSubscribed = true;
    this.#stores.set(store, transform);
  }

  unbindStore(store) {
    return this.#stores.delete(store);
  }

  runStores(message, callback, receiver, ...values) {
    let run = () => {
      this.publish(message);
      return callback.apply(receiver, values);
    };
    for (const [store, transform] of this.#stores) {
      const inner = run;
      run = () => store.run(transform(message), inner);
    }
    return run();
  }
}

const channels = new Map();

export function channel(name) {
  if (!channels.has(name)) channels.set(name, Object.assign(new Channel(), { name }));
  return channels.get(name);
}

export const hasSubscribers = (name) => channel(name).hasSubscribers;
export const subscribe = (name, callback) => channel(name).subscribe(callback);
export const unsubscribe = (name, callback) => channel(name).unsubscribe(callback);

const EVENTS = ["start", "end", "asyncStart", "asyncEnd", "error"];

/** Has a channel for each of the `EVENTS` in the life of a call. All of them get the same `context`. */
class TracingChannel {
  constructor(name) {
    for (const event of EVENTS) this[event] = name[event] ?? channel(`tracing:${name}:${event}`);
  }

  get hasSubscribers() {
    return hasEverSubscribed && EVENTS.some((event) => this[event].hasSubscribers);
  }

  subscribe(callbacks) {
    for (const event of EVENTS) if (callbacks[event]) this[event].subscribe(callbacks[event]);
  }

  unsubscribe(callbacks) {
    return EVENTS.map((event) => !callbacks[event] || this[event].unsubscribe(callbacks[event])).every(Boolean);
  }

  traceSync(callback, context = {}, receiver, ...values) {
    if (!this.hasSubscribers) return callback.apply(receiver, values);
    return this.#trace(context, () => (context.result = callback.apply(receiver, values)));
  }

  tracePromise(callback, context = {}, receiver, ...values) {
    if (!this.hasSubscribers) return callback.apply(receiver, values);
    const succeed = (result) => (context.result = result);
    const finish = () => {
      this.asyncStart.publish(context);
      this.asyncEnd.publish(context);
    };
    return this.#trace(context, () =>
      Promise.resolve(callback.apply(receiver, values))
        .then(succeed, (error) => this.#fail(context, error))
        .finally(finish),
    );
  }

  #trace(context, call) {
    return this.start.runStores(context, () => {
      try {
        return call();
      } catch (error) {
        return this.#fail(context, error);
      } finally {
        this.end.publish(context);
      }
    });
  }

  #fail(context, error) {
    context.error = error;
    this.error.publish(context);
    throw error;
  }
}

export const tracingChannel = (name) => new TracingChannel(name);

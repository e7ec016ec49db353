// node:diagnostics_channel, where libraries report what they do. Tracing isn't supported, so tracing channels never
// have subscribers.
import { refuse } from "./unsupported.js";

class Channel {
  #subscribers = new Set();

  get hasSubscribers() {
    return this.#subscribers.size > 0;
  }

  subscribe(callback) {
    this.#subscribers.add(callback);
  }

  unsubscribe(callback) {
    return this.#subscribers.delete(callback);
  }

  publish(message) {
    for (const callback of this.#subscribers) callback(message, this.name);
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

const untraced = (callback, _, receiver, ...values) => callback.apply(receiver, values);

export const tracingChannel = () => ({
  hasSubscribers: false,
  subscribe: refuse("tracing"),
  traceSync: untraced,
  tracePromise: untraced,
});

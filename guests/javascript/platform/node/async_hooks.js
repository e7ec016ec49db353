// node:async_hooks, mainly AsyncLocalStorage.
//
// `scope.current` is a Map from each storage to its value. Promises, timers and requests remember it, and restore it
// for their callbacks. So we always replace the Map: changing it would also affect callbacks that were registered
// before.
import { scope } from "../../engine/promise.js";
import { refuse } from "./unsupported.js";

function runIn(values, callback, receiver, parameters) {
  const outer = scope.current;
  scope.current = values;
  try {
    return callback.apply(receiver, parameters);
  } finally {
    scope.current = outer;
  }
}

export class AsyncLocalStorage {
  static bind = (callback) => AsyncResource.bind(callback);
  static snapshot = () => AsyncResource.bind((callback, ...values) => callback(...values));

  getStore() {
    return scope.current?.get(this);
  }

  run(store, callback, ...values) {
    return runIn(new Map(scope.current).set(this, store), callback, undefined, values);
  }

  exit(callback, ...values) {
    return this.run(undefined, callback, ...values);
  }

  enterWith(store) {
    scope.current = new Map(scope.current).set(this, store);
  }

  disable() {
    this.enterWith(undefined);
  }
}

export class AsyncResource {
  #values = scope.current;

  static bind = (callback, _, receiver) => new AsyncResource().bind(callback, receiver);

  runInAsyncScope(callback, receiver, ...values) {
    return runIn(this.#values, callback, receiver, values);
  }

  bind(callback, receiver) {
    const values = this.#values;
    return function (...parameters) {
      return runIn(values, callback, receiver ?? this, parameters);
    };
  }

  emitDestroy() {
    return this;
  }
}

const unsupported = refuse("tracking with async_hooks", "use AsyncLocalStorage");

/** Libraries create a hook while they load, and enable it only when it's needed. So only `enable` throws. */
export const createHook = () => ({ enable: unsupported, disable() {} });
export const executionAsyncId = unsupported;

// Replaces the package `cls-hooked`, which AWS X-Ray and Powertools' tracer load. The original follows each promise
// with async_hooks, which the runtime doesn't have.
import { AsyncLocalStorage } from "../../platform/node/async_hooks.js";

class Namespace {
  #storage = new AsyncLocalStorage();

  get active() {
    return this.#storage.getStore()?.context ?? null;
  }

  createContext() {
    return Object.create(this.active ?? Object.prototype);
  }

  get(name) {
    return this.active ? this.active[name] : null;
  }

  set(name, value) {
    if (!this.active) throw new Error("no context is active; call run() or bind() first");
    return (this.active[name] = value);
  }

  enter(context) {
    this.#storage.enterWith({ context, outer: this.#storage.getStore() });
  }

  exit(context) {
    if (this.active === context) this.#storage.enterWith(this.#storage.getStore().outer);
  }

  bind(callback, context = this.active ?? this.createContext()) {
    const storage = this.#storage;
    return function (...values) {
      return storage.run({ context }, () => callback.apply(this, values));
    };
  }

  runAndReturn(callback) {
    const context = this.createContext();
    return this.bind(callback, context)(context);
  }

  runPromise(callback) {
    return this.runAndReturn(callback);
  }

  run(callback) {
    return this.runAndReturn((context) => {
      callback(context);
      return context;
    });
  }
}

const namespaces = new Map();

export const getNamespace = (name) => namespaces.get(name);
export const createNamespace = (name) => namespaces.set(name, new Namespace()).get(name);

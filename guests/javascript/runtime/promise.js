// Promises.
//
// QuickJS never runs the callbacks of native promises during a synchronous call. So the build turns `async` functions
// into generators, which `runAsync` drives with the class below.

/** The values of AsyncLocalStorage. A callback runs with those that were current when it was registered. */
export const scope = { current: undefined };

/** Rejected promises that nothing waits for, with their errors. */
export const unhandled = new Map();

/** Objects with a method `run` and a `scope`. The array keeps its length during a message, because changing it is slow. */
const microtasks = [];
let nextMicrotask = 0;
let microtaskCount = 0;
const ticks = [];

class Call {
  constructor(callback, values) {
    if (typeof callback !== "function") throw new TypeError("the callback must be a function");
    this.callback = callback;
    this.values = values;
    this.scope = scope.current;
  }

  run() {
    this.callback.apply(undefined, this.values);
  }
}

const enqueue = (task) => void (microtasks[microtaskCount++] = task);

export const queueMicrotask = (callback) => enqueue(new Call(callback));
export const nextTick = (callback, ...values) => void ticks.push(new Call(callback, values));

export const hasMicrotasks = () => ticks.length > 0 || nextMicrotask < microtaskCount;

/** Runs until none are left. Without `onError`, an exception ends it early. */
export function runMicrotasks(onError) {
  while (ticks.length > 0 || nextMicrotask < microtaskCount) {
    try {
      while (ticks.length > 0) {
        const tick = ticks.shift();
        scope.current = tick.scope;
        tick.run();
      }
      while (nextMicrotask < microtaskCount) {
        const task = microtasks[nextMicrotask];
        microtasks[nextMicrotask++] = undefined;
        if (nextMicrotask === microtaskCount) microtaskCount = nextMicrotask = 0;
        scope.current = task.scope;
        task.run();
      }
    } catch (error) {
      if (!onError) throw error;
      onError(error);
    }
  }
}

export function dropMicrotasks() {
  microtasks.length = ticks.length = microtaskCount = nextMicrotask = 0;
  unhandled.clear();
}

/** Stands in for an executor, to create a pending promise without closures. */
const PENDING = () => {};

/** Passes a promise's result to a task, through its fields `isRejected` and `value`, and then runs it. */
let subscribe;
/** Does the same with any value, as `await` does. */
let wait;
let settle;
let isOwn;

export const pending = () => new Promise(PENDING);

export class Promise {
  /** 0 while it's pending, 1 when it's fulfilled and 2 when it's rejected. */
  #state = 0;
  /** The result. Before that, the task that waits for it, or an array of several. */
  #value;

  constructor(executor) {
    if (executor === PENDING) return;
    if (typeof executor !== "function") throw new TypeError("a promise's executor must be a function");
    follow(this, executor);
  }

  static resolve(value) {
    if (isOwn(value) && value.constructor === this) return value;
    if (this !== Promise) return new this((resolve) => resolve(value));

    const promise = new Promise(PENDING);
    fulfill(promise, value);
    return promise;
  }

  then(onValue, onError) {
    const next = new Promise(PENDING);
    subscribe(this, new Reaction(next, onValue, onError));
    return next;
  }

  static {
    isOwn = (value) => typeof value === "object" && value !== null && #state in value;

    subscribe = (promise, task) => {
      const state = promise.#state;
      const value = promise.#value;
      if (state === 0) {
        if (value === undefined) promise.#value = task;
        else if (value.run) promise.#value = [value, task];
        else value.push(task);
        return;
      }

      if ((task.isRejected = state === 2)) unhandled.delete(promise);
      task.value = value;
      microtasks[microtaskCount++] = task;
    };

    settle = (promise, state, value) => {
      if (promise.#state !== 0) return;
      const waiting = promise.#value;
      promise.#state = state;
      promise.#value = value;
      if (waiting?.run) subscribe(promise, waiting);
      else if (waiting) for (let at = 0; at < waiting.length; at++) subscribe(promise, waiting[at]);
      else if (state === 2) unhandled.set(promise, value);
    };

    wait = (value, task) => {
      task.scope = scope.current;
      if (typeof value === "object" ? value !== null : typeof value === "function") {
        return subscribe(#state in value && value.constructor === Promise ? value : Promise.resolve(value), task);
      }

      task.isRejected = false;
      task.value = value;
      microtasks[microtaskCount++] = task;
    };
  }
}

const ownThen = Promise.prototype.then;

export const fail = (promise, error) => settle(promise, 2, error);

export function fulfill(promise, value) {
  try {
    const then = typeof value === "object" || typeof value === "function" ? value?.then : undefined;
    if (typeof then !== "function") return settle(promise, 1, value);

    if (value === promise) throw new TypeError("a promise can't wait for itself");
    enqueue(then === ownThen && isOwn(value) ? new Adoption(promise, value) : new Call(follow, [promise, then.bind(value)]));
  } catch (error) {
    settle(promise, 2, error);
  }
}

// The engine's `all`, `race`, `catch`, `finally` and so on work with any class that has `resolve` and `then`.
Object.setPrototypeOf(Promise, globalThis.Promise);
Object.setPrototypeOf(Promise.prototype, globalThis.Promise.prototype);

function follow(promise, executor) {
  let calls = 0; // only the first counts
  const reject = (error) => void (calls++ === 0 && fail(promise, error));
  try {
    executor((value) => void (calls++ === 0 && fulfill(promise, value)), reject);
  } catch (error) {
    reject(error);
  }
}

class Reaction {
  constructor(next, onValue, onError) {
    this.next = next;
    this.onValue = onValue;
    this.onError = onError;
    this.scope = scope.current;
  }

  run() {
    const callback = this.isRejected ? this.onError : this.onValue;
    try {
      if (typeof callback === "function") fulfill(this.next, callback(this.value));
      else (this.isRejected ? fail : fulfill)(this.next, this.value);
    } catch (error) {
      fail(this.next, error);
    }
  }
}

/** Gives a promise the result of another one. It takes two microtasks, as it would with `then`. */
class Adoption {
  constructor(promise, value) {
    this.promise = promise;
    this.value = value;
  }

  run() {
    if (this.isRejected === undefined) subscribe(this.value, this);
    else settle(this.promise, this.isRejected ? 2 : 1, this.value);
  }
}

class AsyncCall {
  constructor(generator, result) {
    this.generator = generator;
    this.result = result;
  }

  run() {
    try {
      const step = this.isRejected ? this.generator.throw(this.value) : this.generator.next(this.value);
      if (step.done) fulfill(this.result, step.value);
      else wait(step.value, this);
    } catch (error) {
      fail(this.result, error);
    }
  }
}

export function runAsync(receiver, values, body) {
  const result = new Promise(PENDING);
  try {
    const generator = body.apply(receiver, values);
    const step = generator.next();
    if (step.done) fulfill(result, step.value);
    else wait(step.value, new AsyncCall(generator, result));
  } catch (error) {
    fail(result, error);
  }
  return result;
}

// Promises.
//
// QuickJS never runs the callbacks of native promises during a synchronous call. So the build turns `async` functions
// into generators, which `runAsync` drives with the class below.

/** The values of AsyncLocalStorage. A callback runs with those that were current when it was registered. */
export const scope = { current: undefined };

/** Rejected promises that nothing waits for, with their errors. */
export const unhandled = new Map();

/** Objects with a method `run` and a `scope`. */
let microtasks = [];
let nextMicrotask = 0;
let ticks = [];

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

export const queueMicrotask = (callback) => void microtasks.push(new Call(callback));
export const nextTick = (callback, ...values) => void ticks.push(new Call(callback, values));

export const hasMicrotasks = () => ticks.length > 0 || nextMicrotask < microtasks.length;

/** Runs until none are left. Without `onError`, an exception ends it early. */
export function runMicrotasks(onError) {
  while (ticks.length > 0 || nextMicrotask < microtasks.length) {
    try {
      while (ticks.length > 0) {
        const tick = ticks.shift();
        scope.current = tick.scope;
        tick.run();
      }
      while (nextMicrotask < microtasks.length) {
        const task = microtasks[nextMicrotask];
        microtasks[nextMicrotask++] = undefined;
        if (nextMicrotask === microtasks.length) microtasks.length = nextMicrotask = 0;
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
  microtasks.length = ticks.length = nextMicrotask = 0;
  unhandled.clear();
}

/** Stands in for an executor, to create a pending promise without closures. */
const PENDING = () => {};

/** Passes a promise's result to a task, through its fields `isRejected` and `value`, and then runs it. */
let subscribe;
export let fulfill;
export let fail;
let isOwn;

export const pending = () => new Promise(PENDING);

export class Promise {
  /** 0 while it's pending, 1 when it's fulfilled and 2 when it's rejected. */
  #state = 0;
  /** The result. Before that, the tasks that wait for it. */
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
      if (promise.#state === 0) return void (promise.#value ? promise.#value.push(task) : (promise.#value = [task]));
      if ((task.isRejected = promise.#state === 2)) unhandled.delete(promise);
      task.value = promise.#value;
      microtasks.push(task);
    };

    const settle = (promise, state, value) => {
      if (promise.#state !== 0) return;
      const tasks = promise.#value;
      promise.#state = state;
      promise.#value = value;
      if (tasks) for (let at = 0; at < tasks.length; at++) subscribe(promise, tasks[at]);
      else if (state === 2) unhandled.set(promise, value);
    };

    fail = (promise, error) => settle(promise, 2, error);

    fulfill = (promise, value) => {
      try {
        if (value === promise) throw new TypeError("a promise can't wait for itself");
        const then = typeof value === "object" || typeof value === "function" ? value?.then : undefined;
        if (typeof then === "function") microtasks.push(new Call(follow, [promise, then.bind(value)]));
        else settle(promise, 1, value);
      } catch (error) {
        settle(promise, 2, error);
      }
    };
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

class AsyncCall {
  constructor(generator) {
    this.generator = generator;
    this.result = new Promise(PENDING);
  }

  run() {
    try {
      const { done, value } = this.isRejected ? this.generator.throw(this.value) : this.generator.next(this.value);
      if (done) return fulfill(this.result, value);

      this.scope = scope.current;
      subscribe(Promise.resolve(value), this);
    } catch (error) {
      fail(this.result, error);
    }
  }
}

export function runAsync(receiver, values, generator) {
  let call;
  try {
    call = new AsyncCall(generator.apply(receiver, values));
  } catch (error) {
    return Promise.reject(error);
  }
  call.run();
  return call.result;
}

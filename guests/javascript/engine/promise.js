// Replaces the global `Promise`.
//
// The host's call is synchronous, and QuickJS never runs the callbacks of its native promises during one. A handler
// would stop at its first `await`. So we keep our own queue of callbacks, which event-loop.js runs. And because `async`
// functions always use native promises, the build turns them into generators, which `runAsync` drives.
//
// A task is an object in that queue, with a method `run`. There are four classes:
//
//   Call       calls a function, as for `queueMicrotask`
//   Reaction   calls a callback of `then`
//   Adoption   passes one promise's result to another
//   AsyncCall  continues an `async` function after an `await`
//
// If a task waits for a promise, `subscribe` writes the result to the task's fields `isRejected` and `value`.
//
// Large libraries spend much of their time here, so this file creates as few objects and closures as it can.
import { throwAtAwait } from "./awaits.js";

// The states of a promise.
const PENDING = 0;
const FULFILLED = 1;
const REJECTED = 2;

/**
 * `current` maps each AsyncLocalStorage to its value (see ../platform/node/async_hooks.js), and names the work's owner
 * (see owners.js). A task saves it when its callback is registered, and `runMicrotasks` restores it. Otherwise the
 * values would be lost at each `await`.
 */
export const scope = { current: undefined };

/** Maps each rejected promise that nothing waits for to `{ error, scope }`. The scope says whose work has failed. */
export const unhandled = new Map();

/**
 * The promises from `new Promise` in the current message whose executor hasn't yet called `resolve` or `reject`.
 * ../platform/node/tcp/commands.js uses them to find commands that still wait for a server's reply.
 */
export const unsettled = new Set();
/** Says whether a new promise belongs in `unsettled`. It is undefined until code loads node:net. */
let shouldTrack;
export const trackPromises = (condition) => void (shouldTrack = condition);

/**
 * `{ promise, hasTimeLimit }` while the executor of a promise in `unsettled` runs. Each task that starts to wait during
 * that time stores this record as its `executor`. commands.js reads it to recognize a wait that has timed out.
 */
let currentExecutor;

/**
 * Notes that the running executor has started a timer or a race. Its promise may then settle before the promises that
 * it waits for.
 */
export function noteTimeLimit() {
  if (currentExecutor) currentExecutor.hasTimeLimit = true;
}

/**
 * The queue of tasks, from `nextMicrotask` up to `microtaskCount`. We move these indexes, because changing an array's
 * length is slow.
 */
const microtasks = [];
let nextMicrotask = 0;
let microtaskCount = 0;
/** The tasks of `process.nextTick`. As in Node, they run before the others. */
const ticks = [];

/** The task that calls a function. */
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

/** Runs tasks until both queues are empty. If a task throws, this passes the error to `onError`, or else rethrows. */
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

/** Tells the constructor not to create the functions `resolve` and `reject`. */
const NO_EXECUTOR = () => {};

/** `subscribe(promise, task)` queues the task as soon as the promise has a result. */
let subscribe;
/** `wait(value, task)` does the same for any value, as `await` does. */
let wait;
/** `settle(promise, state, value)` sets the result, unless the promise has one. */
let settle;
/** Whether a value is a promise of our class. */
let isOwn;
/** Returns the tasks that wait for a promise. */
export let waitingTasks;

/** Returns a promise to settle with `fulfill` or `fail`. It is cheaper than one with an executor. */
export const pending = () => new Promise(NO_EXECUTOR);

export class Promise {
  #state = PENDING;
  /** Once settled: the value or the error. While pending: undefined, one waiting task, or an array of waiting tasks. */
  #value;

  constructor(executor) {
    if (executor === NO_EXECUTOR) return;
    if (typeof executor !== "function") throw new TypeError("a promise's executor must be a function");
    if (shouldTrack?.()) runTrackedExecutor(this, executor);
    else runExecutor(this, executor);
  }

  static race(values) {
    return new this((resolve, reject) => {
      noteTimeLimit();
      for (const value of values) this.resolve(value).then(resolve, reject);
    });
  }

  static resolve(value) {
    if (isOwn(value) && value.constructor === this) return value;
    if (this !== Promise) return new this((resolve) => resolve(value));

    const promise = new Promise(NO_EXECUTOR);
    fulfill(promise, value);
    return promise;
  }

  then(onValue, onError) {
    const next = new Promise(NO_EXECUTOR);
    subscribe(this, new Reaction(next, onValue, onError));
    return next;
  }

  static {
    isOwn = (value) => typeof value === "object" && value !== null && #state in value;
    waitingTasks = (promise) => (promise.#state === PENDING ? [promise.#value ?? []].flat() : []);

    subscribe = (promise, task) => {
      const state = promise.#state;
      const value = promise.#value;
      if (state === PENDING) {
        if (currentExecutor) task.executor = currentExecutor;
        // While the promise is pending, `value` holds the waiting tasks: none, one (it has `run`), or an array. Most
        // promises have only one, which saves creating the array.
        if (value === undefined) promise.#value = task;
        else if (value.run) promise.#value = [value, task];
        else value.push(task);
        return;
      }

      task.isRejected = state === REJECTED;
      if (state === REJECTED) unhandled.delete(promise);
      task.value = value;
      microtasks[microtaskCount++] = task;
    };

    settle = (promise, state, value) => {
      if (promise.#state !== PENDING) return;
      const waiting = promise.#value;
      promise.#state = state;
      promise.#value = value;
      // The promise is now settled, so `subscribe` queues each waiting task instead of storing it.
      if (waiting?.run) subscribe(promise, waiting);
      else if (waiting) for (let at = 0; at < waiting.length; at++) subscribe(promise, waiting[at]);
      else if (state === REJECTED) unhandled.set(promise, { error: value, scope: scope.current });
    };

    wait = (value, task) => {
      task.scope = scope.current;
      // Only objects and functions can have a method `then`. Other values need no promise.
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

export const fail = (promise, error) => settle(promise, REJECTED, error);

/**
 * Rejects a promise in the scope that created it, so that an unhandled rejection is blamed on the right message. The
 * current scope may be the wrong one: a database client that several messages share calls `reject` for all their
 * commands in its own scope.
 */
function failFor(creator, promise, error) {
  const outer = scope.current;
  scope.current = creator;
  fail(promise, error);
  scope.current = outer;
}

/** Like an executor's `resolve`: if the value has a method `then`, the promise gets its result instead. */
export function fulfill(promise, value) {
  try {
    const then = typeof value === "object" || typeof value === "function" ? value?.then : undefined;
    if (typeof then !== "function") return settle(promise, FULFILLED, value);

    if (value === promise) throw new TypeError("a promise can't wait for itself");
    enqueue(
      then === ownThen && isOwn(value)
        ? new Adoption(promise, value)
        : new Call(runExecutor, [promise, then.bind(value)]),
    );
  } catch (error) {
    settle(promise, REJECTED, error);
  }
}

// We inherit `all`, `catch`, `finally` and so on from the engine's class, which is still the global `Promise`
// here. They work with any class that has `resolve` and `then`.
Object.setPrototypeOf(Promise, globalThis.Promise);
Object.setPrototypeOf(Promise.prototype, globalThis.Promise.prototype);

/** Calls `executor(resolve, reject)` for a promise. The method `then` of a foreign promise has the same form. */
function runExecutor(promise, executor) {
  let calls = 0; // only the first counts
  const creator = scope.current;
  const reject = (error) => void (calls++ === 0 && failFor(creator, promise, error));
  try {
    executor((value) => void (calls++ === 0 && fulfill(promise, value)), reject);
  } catch (error) {
    reject(error);
  }
}

/** Like `runExecutor`, but keeps the promise in `unsettled` until `resolve` or `reject` is called. */
function runTrackedExecutor(promise, executor) {
  let calls = 0;
  const creator = scope.current;
  const resolve = (value) => {
    unsettled.delete(promise);
    if (calls++ === 0) fulfill(promise, value);
  };
  const reject = (error) => {
    unsettled.delete(promise);
    if (calls++ === 0) failFor(creator, promise, error);
  };

  const outer = currentExecutor;
  currentExecutor = { promise };
  unsettled.add(promise);
  try {
    executor(resolve, reject);
  } catch (error) {
    reject(error);
  }
  currentExecutor = outer;
}

/** The task of `then`: it calls one of the callbacks, and settles `next`, the promise that `then` has returned. */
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

/**
 * The task that gives a promise the result of another one. It runs twice: first to subscribe to the other promise, and
 * then with its result. Skipping the first run would call callbacks in another order than in Node.
 */
class Adoption {
  constructor(promise, value) {
    this.promise = promise;
    this.value = value;
    this.scope = scope.current;
  }

  run() {
    if (this.isRejected === undefined) subscribe(this.value, this);
    else settle(this.promise, this.isRejected ? REJECTED : FULFILLED, this.value);
  }
}

/**
 * The task that continues an `async` function after an `await`. One call of the function reuses it for every `await`.
 */
class AsyncCall {
  constructor(generator, result) {
    this.generator = generator;
    this.result = result;
  }

  run() {
    try {
      const step = this.isRejected ? throwAtAwait(this.generator, this.value) : this.generator.next(this.value);
      if (step.done) fulfill(this.result, step.value);
      else wait(step.value, this);
    } catch (error) {
      fail(this.result, error);
    }
  }
}

/**
 * Calls an `async` function, with `receiver` as `this` and `values` as its arguments. `body` is the generator function
 * that esbuild has made of it, in which each `await` is a `yield`.
 */
export function runAsync(receiver, values, body) {
  const result = new Promise(NO_EXECUTOR);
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

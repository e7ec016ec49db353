// Promises and timers.
//
// QuickJS never runs the callbacks of its own promises during a synchronous call. So the build turns `async` functions
// into generators, which use the Promise class below.
import clock from "wasi:clocks/monotonic-clock@0.2.12";

const microtasks = [];
/** Sorted by the time when they are due. */
let timers = [];
let lastTimer = 0;
/** Rejected promises that nothing waits for, with their errors. */
const unhandled = new Map();

/** The code outside of functions runs during the build, where there is no host. */
export let isBuilding = true;

export function requireMessage(what) {
  if (isBuilding) throw new Error(`call ${what} inside handle(): code outside of functions runs during the build`);
}

/** Calls `handle` and waits for its result. Nothing that it has scheduled reaches the next message. */
export function run(handle, message) {
  isBuilding = false;
  try {
    const result = handle(message);
    const mustWait = result?.then || microtasks.length > 0 || unhandled.size > 0;
    const answer = mustWait ? wait(result) : result;
    if (timers.length > 0) console.warn("handle() answered before its timers ran; is an `await` or a clearTimeout() missing?");
    return answer;
  } catch (error) {
    microtasks.length = 0;
    unhandled.clear();
    throw error;
  } finally {
    timers.length = 0;
  }
}

function wait(promise) {
  let finished;
  Promise.resolve(promise).then((value) => void (finished = { value }));
  for (;;) {
    while (microtasks.length > 0) for (const task of microtasks.splice(0)) task();
    if (unhandled.size > 0) throw unhandled.values().next().value;
    if (finished) return finished.value;
    if (timers.length === 0) throw new Error("handle() waits for a promise that nothing will resolve");
    const timer = timers.shift();
    sleep(timer.due - performance.now());
    if (timer.repeats) schedule(timer);
    timer.callback.apply(undefined, timer.values);
  }
}

function sleep(milliseconds) {
  if (milliseconds <= 0) return;
  const alarm = clock.subscribeDuration(Math.ceil(milliseconds * 1e6));
  alarm.block();
  alarm[Symbol.dispose]();
}

function schedule(timer) {
  timer.due = performance.now() + timer.delay;
  timers.splice(timers.findLastIndex((other) => other.due <= timer.due) + 1, 0, timer);
}

function startTimer(callback, delay, values, repeats) {
  if (typeof callback !== "function") throw new TypeError("a timer's callback must be a function");
  const timer = { id: ++lastTimer, callback, delay: Math.max(delay | 0, 0), values, repeats };
  if (!isBuilding) schedule(timer);
  return timer.id;
}

export const setTimeout = (callback, delay, ...values) => startTimer(callback, delay, values, false);
export const setInterval = (callback, delay, ...values) => startTimer(callback, delay, values, true);
export const clearTimeout = (id) => void (timers = timers.filter((timer) => timer.id !== id));
export const queueMicrotask = (task) => void microtasks.push(task);

export class Promise {
  /** The tasks that wait for this promise, or null when it's settled. */
  #waiting = [];
  #isRejected = false;
  #value;

  constructor(executor) {
    if (typeof executor !== "function") throw new TypeError("a promise's executor must be a function");
    this.#follow(executor);
  }

  static resolve(value) {
    return value instanceof Promise && value.constructor === this ? value : new this((resolve) => resolve(value));
  }

  then(onValue, onError) {
    if (this.#isRejected) unhandled.delete(this);
    return new Promise((resolve, reject) => {
      (this.#waiting ?? microtasks).push(() => {
        const callback = this.#isRejected ? onError : onValue;
        try {
          if (typeof callback === "function") resolve(callback(this.#value));
          else (this.#isRejected ? reject : resolve)(this.#value);
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  #follow(executor) {
    let calls = 0; // only the first counts
    const resolve = (value) => void (calls++ === 0 && this.#resolve(value));
    const reject = (error) => void (calls++ === 0 && this.#settle(true, error));
    try {
      executor(resolve, reject);
    } catch (error) {
      reject(error);
    }
  }

  #resolve(value) {
    try {
      if (value === this) throw new TypeError("a promise can't wait for itself");
      const then = typeof value === "object" || typeof value === "function" ? value?.then : undefined;
      if (typeof then === "function") microtasks.push(() => this.#follow(then.bind(value)));
      else this.#settle(false, value);
    } catch (error) {
      this.#settle(true, error);
    }
  }

  #settle(isRejected, value) {
    if (isRejected && this.#waiting.length === 0) unhandled.set(this, value);
    for (const task of this.#waiting) microtasks.push(task);
    this.#waiting = null;
    this.#isRejected = isRejected;
    this.#value = value;
  }
}

// The engine's `all`, `race`, `catch`, `finally` and so on work with any class that has `resolve` and `then`.
Object.setPrototypeOf(Promise, globalThis.Promise);
Object.setPrototypeOf(Promise.prototype, globalThis.Promise.prototype);

// Runs `async` generators. The build has turned each into a plain generator (see ../build/lowering.js), which yields:
//
//   an `Await`      for `await`; esbuild defines that class in each bundle, with the awaited value at index 0
//   a `Delegation`  for `yield*` with an async iterable
//   anything else   for `yield`
import { NATIVE_ASYNC_GENERATOR } from "./async-functions.js";
import { Promise, fail, fulfill, pending, queueMicrotask } from "./promise.js";

/** Whether the body of an async generator is on the stack. */
let isInBody = false;

/**
 * The engine's `yield*` can't read an async iterator, so we give it this synchronous one instead. There are three
 * steps:
 *
 * 1. The first `next` returns the `Delegation` itself. The engine yields that to our `AsyncGenerator`.
 * 2. `AsyncGenerator` reads the async iterator to its end.
 * 3. It resumes the generator with the final value. So the second `next` returns that, and the `yield*` ends.
 */
class Delegation {
  done = false;
  #hasStarted = false;

  constructor(iterator) {
    this.iterator = iterator;
  }

  /**
   * Only code that reads a plain generator gets here. `AsyncGenerator` recognizes a `Delegation` before it reads
   * `value`.
   */
  get value() {
    throw new TypeError("only an async generator can use yield* with an async iterable");
  }

  next(value) {
    if (this.#hasStarted) return { value, done: true };
    this.#hasStarted = true;
    return this;
  }

  throw(error) {
    throw error;
  }

  return(value) {
    return { value, done: true };
  }

  [Symbol.iterator]() {
    return this;
  }
}

/** esbuild passes the operand of every `yield*` through this function, also in plain generators. */
export function delegate(source) {
  if (!isInBody) return source;
  if (source[Symbol.asyncIterator] != null) return new Delegation(source[Symbol.asyncIterator]());
  // If an item is a rejected promise, `yield*` must throw its error, and for that the iterator needs a method `throw`.
  // Plain iterators have none, so we wrap them in a generator.
  return source.throw ? source : yieldEach(source);
}

function* yieldEach(items) {
  for (const item of items) yield item;
}

class AsyncGenerator {
  #generator;
  #Await;
  /** The calls of `next`, `throw` and `return` that have no result yet. Only the first is in progress. */
  #requests = [];
  /** The async iterator of the current `yield*`. */
  #inner;

  constructor(generator, Await) {
    this.#generator = generator;
    this.#Await = Await;
  }

  next(value) {
    return this.#request("next", value);
  }

  throw(error) {
    return this.#request("throw", error);
  }

  return(value) {
    return this.#request("return", value);
  }

  async [Symbol.asyncDispose]() {
    await this.return();
  }

  #request(method, input) {
    const promise = pending();
    if (this.#requests.push({ method, input, promise }) === 1) this.#startRequest();
    return promise;
  }

  #startRequest() {
    const { method, input } = this.#requests[0];
    if (method === "return") this.#await(input, (value) => this.#resume("return", value));
    else this.#resume(method, input);
  }

  #finishRequest(settle, result) {
    settle(this.#requests.shift().promise, result);
    // Start the next request in a new task. A finished generator answers immediately, so with hundreds of waiting
    // requests, direct calls would overflow the stack.
    if (this.#requests.length > 0) queueMicrotask(() => this.#startRequest());
  }

  /**
   * Waits for a value, and passes it to `onValue`. If it is a rejected promise, the error is thrown in the generator.
   */
  #await(value, onValue) {
    Promise.resolve(value).then(onValue, (error) => this.#resume("throw", error));
  }

  #resume(method, input) {
    if (this.#inner) return this.#resumeInner(method, input);

    let step;
    try {
      step = runBody(this.#generator, method, input);
    } catch (error) {
      return this.#finishRequest(fail, error);
    }

    if (step instanceof Delegation) {
      this.#inner = step.iterator;
      return this.#resumeInner("next", undefined);
    }
    const { value, done } = step;
    if (value instanceof this.#Await) this.#await(value[0], (result) => this.#resume("next", result));
    else if (done && value === undefined) this.#finishRequest(fulfill, step);
    else this.#await(value, (value) => this.#finishRequest(fulfill, { value, done }));
  }

  /** Passes a request to the inner iterator of `yield*`. The outer generator continues when that iterator has ended. */
  async #resumeInner(method, input) {
    const inner = this.#inner;
    let done, value;
    try {
      if (method === "throw" && inner.throw == null) {
        await inner.return?.();
        throw new TypeError("the iterator has no method throw()");
      }
      const step =
        method === "return" && inner.return == null ? { done: true, value: input } : await inner[method](input);
      if (Object(step) !== step) throw new TypeError("an iterator's result must be an object");
      ({ done, value } = step);
    } catch (error) {
      this.#inner = undefined;
      return this.#resume("throw", error);
    }

    if (!done) return this.#finishRequest(fulfill, { value, done: false });
    this.#inner = undefined;
    this.#resume(method === "return" ? "return" : "next", value);
  }
}
// We inherit `Symbol.asyncIterator` and `Symbol.toStringTag` from the engine's class.
Object.setPrototypeOf(AsyncGenerator.prototype, NATIVE_ASYNC_GENERATOR.prototype);

function runBody(generator, method, input) {
  const wasInBody = isInBody;
  isInBody = true;
  try {
    return generator[method](input);
  } finally {
    isInBody = wasInBody;
  }
}

/** Calls an `async` generator function. The first three arguments are those of `runAsync` in promise.js. */
export const runAsyncGenerator = (receiver, values, body, Await) =>
  new AsyncGenerator(body.apply(receiver, values), Await);

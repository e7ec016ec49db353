// The body of a response while it arrives. It needs no stream unless the handler asks for one.
import { fail, fulfill, pending } from "../../../engine/promise.js";
import { concat } from "../text.js";

/**
 * We read this much of the body before the handler asks for it. So a small response finishes and frees its connection,
 * even if nobody reads it.
 */
const MAX_UNREAD_BYTES = 64 * 1024;

export class Download {
  /** Whether something waits for more of the body. */
  hasReader = false;

  #exchange;
  #chunks = [];
  #unread = 0;
  #isComplete = false;
  #failure;
  #wantsAll = false;
  /** Wakes the current reader (`readAll` or the stream) when there is something new for it. */
  #wake;

  constructor(exchange) {
    this.#exchange = exchange;
  }

  add(bytes) {
    this.#chunks.push(bytes);
    this.#unread += bytes.length;
    if (this.#wantsAll) return;
    if (this.#unread >= MAX_UNREAD_BYTES) this.#exchange.pause();
    this.#wake?.();
  }

  end(rest) {
    if (rest) this.#chunks.push(rest);
    this.#isComplete = true;
    this.#exchange = undefined;
    this.#wake?.();
  }

  fail(error) {
    this.#failure = { error };
    this.#wake?.();
  }

  /** Waits for the whole body, and returns a promise for `convert(bytes)`. */
  readAll(convert) {
    const promise = pending();
    this.hasReader = this.#wantsAll = true;
    this.#wake = () => {
      this.#wake = undefined;
      try {
        if (this.#failure) throw this.#failure.error;
        fulfill(promise, convert(concat(this.#chunks.splice(0))));
      } catch (error) {
        fail(promise, error);
      }
    };

    if (this.#isComplete || this.#failure) this.#wake();
    else this.#exchange.resume();
    return promise;
  }

  toStream() {
    const pull = async (stream) => {
      while (this.#chunks.length === 0 && !this.#isComplete && !this.#failure) {
        this.#exchange.resume();
        this.hasReader = true;
        await new Promise((resolve) => (this.#wake = resolve));
        this.hasReader = false;
      }

      if (this.#failure) throw this.#failure.error;
      if (this.#chunks.length === 0) return stream.close();
      this.#unread -= this.#chunks[0].length;
      stream.enqueue(this.#chunks.shift());
    };
    // This class already reads ahead. `highWaterMark: 0` keeps the stream from buffering even more.
    return new ReadableStream({ pull, cancel: () => this.#exchange?.close() }, { highWaterMark: 0 });
  }
}

// Remembers at which `await`s an error has arrived. Its own stack trace ends at the event loop, often in a library.
import { positionOf, translatePlace } from "./stack.js";

const MAX_AWAITS = 64;

/** Maps an error to its positions in the bundles, innermost first. */
let awaits;

/** Call this for each message, because a library may keep an error and throw it again. */
export const forgetAwaits = () => void (awaits = undefined);

/**
 * Throws the error at the `yield` that stands for an `await`, and notes that position.
 *
 * A paused generator doesn't tell its position. But QuickJS collects a stack trace for the first `throw` after each
 * `catch`, even if the error already has one, and passes it to `Error.prepareStackTrace`.
 */
export function throwAtAwait(generator, error) {
  if (!Error.isError(error)) return generator.throw(error);

  try {
    throw error;
  } catch {
    // The next `throw` is now the first.
  }
  const original = Error.prepareStackTrace;
  function note(thrown, [site]) {
    Error.prepareStackTrace = original;
    if (thrown === error && site) add(error, site);
  }
  Error.prepareStackTrace = note;
  try {
    return generator.throw(error);
  } finally {
    if (Error.prepareStackTrace === note) Error.prepareStackTrace = original;
  }
}

function add(error, site) {
  awaits ??= new WeakMap();
  const positions = awaits.get(error) ?? [];
  // A loop may throw one error many times. The oldest positions then go first.
  if (positions.length === MAX_AWAITS) positions.shift();
  positions.push(positionOf(site));
  awaits.set(error, positions);
}

/** Returns places such as `handler.js:17`, innermost first. */
export const listAwaits = (error) => (awaits?.get(error) ?? []).flatMap((it) => translatePlace(...it) || []);

// Calls the functions that were written for Pumphouse: `handle(message)` and `handleBatch(messages)`.
import { batch } from "../engine/batch.js";
import { Message } from "../sdk/message.js";
import { forAll, isOutcome } from "../sdk/outcomes.js";

/**
 * Calls `handle` with a message's fields, and returns the outcome. `wait` runs the event loop until a promise has its
 * value.
 */
export function callHandle(handler, fields, wait) {
  const message = new Message(fields);
  batch.messages = [message];
  const outcome = wait(handler(message));
  if (isOutcome(outcome)) return outcome;
  throw new TypeError("handle() must return ack(), defer() or reject()");
}

/** Calls `handleBatch` with the fields of each message, and returns an outcome for each. */
export function callHandleBatch(handler, allFields, wait) {
  // Outcomes are matched by their positions, so the handler must not sort this list.
  const messages = Object.freeze(allFields.map((fields) => new Message(fields)));
  batch.messages = messages;
  const answer = wait(handler(messages));
  if (!Array.isArray(answer) && isOutcome(answer)) return forAll(answer, messages.length);

  // `Array.from` fills holes, which `every` would skip.
  const outcomes = Array.isArray(answer) ? Array.from(answer) : undefined;
  if (!outcomes)
    throw new TypeError("handleBatch() must return ack(), defer() or reject(), or a list with one for each message");
  const wrong = outcomes.findIndex((outcome) => !isOutcome(outcome));
  if (wrong >= 0) {
    const advice = outcomes[wrong]?.then ? "it is a promise, so use Promise.all()" : "use ack(), defer() or reject()";
    throw new TypeError(`entry ${wrong} of the list that handleBatch() returned isn't an outcome; ${advice}`);
  }
  if (outcomes.length !== messages.length)
    throw new TypeError(`handleBatch() returned a list of the length ${outcomes.length} instead of ${messages.length}`);
  return outcomes;
}

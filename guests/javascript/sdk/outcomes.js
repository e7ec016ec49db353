// Reads what a handler has returned.

export const isOutcome = (value) => value?.tag === "ack" || value?.tag === "defer" || value?.tag === "reject";

/**
 * Repeats one outcome for `count` messages. But one `reject()` for several messages is usually meant for only one of
 * them, so in that case we throw. The host then tries each message alone.
 */
export function forAll(outcome, count) {
  if (outcome.tag === "reject" && count > 1)
    throw new Error(`the whole batch was rejected: ${outcome.val.description}`);
  return Array(count).fill(outcome);
}

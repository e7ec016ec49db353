// Calls a Cloud Run function for Pub/Sub, as Google's Functions Framework does. See docs/adr/0107.
import events from "pumphouse:google/events@1.0.0";
import lambda from "pumphouse:aws/lambda@1.0.0";

import { isIdle, runUntil, sockets } from "../../engine/event-loop.js";
import { hooks } from "../../engine/hooks.js";
import { finishWork } from "../../engine/life-cycle.js";
import { finishPublishes } from "../../engine/publishes.js";
import { lastTimerId, ownTimers } from "../../engine/timers.js";
import { ack } from "../../sdk/pumphouse.js";
import { hasRunOutOfWork, isOwnOutcome, throwIfGenerator } from "../lambda.js";
import { failOnRead } from "../other-cloud.js";
import { httpFunctionAdvice, registered } from "./framework.js";

const READS_LAMBDA_EVENT =
  "the function reads `Records` of Lambda's event, but gets Google's; build it with `--entry MODULE.FUNCTION`, " +
  'or set FUNCTION_SIGNATURE_TYPE in `grants.settings` to "event" if it handles both';

/**
 * After the function has answered, we wait for its timers whose delay is at most this. A longer timer is probably a
 * timeout that the function hasn't cleared.
 */
const MAX_PAUSE_MILLISECONDS = 1000;

/** Whether the user has set FUNCTION_SIGNATURE_TYPE. Otherwise the variable has our default. */
let isSignatureSet;

/** Sets the environment variables of Cloud Run. Call this before the modules load, because they may read them. */
export function setVariables({ name, signature }) {
  const { functionName, functionVersion } = lambda.getContext();
  process.env.NODE_ENV ??= "production";
  process.env.K_SERVICE ??= functionName;
  process.env.K_REVISION ??= functionVersion;
  process.env.FUNCTION_TARGET ??= name;
  isSignatureSet ??= process.env.FUNCTION_SIGNATURE_TYPE !== undefined;
  process.env.FUNCTION_SIGNATURE_TYPE ??= signature;
}

/** Returns `{ handler, signature }`, or undefined if the entry point isn't a Cloud Run function. */
export function findFunction({ name, signature }, exported) {
  const found = registered.get(name) ?? registered.values().find(({ handler }) => handler === exported);
  if (found?.signature === "http") throw new TypeError(httpFunctionAdvice(name));
  if (found) return found;

  if (typeof exported !== "function") {
    const others = registered.size > 0 ? `; the code registers ${[...registered.keys()].join(", ")}` : "";
    throw new TypeError(`the export "${name}" isn't a function${others}`);
  }
  return signature ? { handler: exported, signature: chooseSignature(name, exported) } : undefined;
}

/**
 * Returns the kind of event that an unregistered function takes: "cloudevent", or the older "event". On Google, the
 * deployment says that. If we can't tell, we throw instead of guessing, because a function that gets the wrong event
 * may find nothing to do, and acknowledge the message.
 */
function chooseSignature(name, handler) {
  if (isSignatureSet) {
    const signature = process.env.FUNCTION_SIGNATURE_TYPE;
    if (signature === "event" || signature === "cloudevent") return signature;
    if (signature === "http") throw new TypeError(httpFunctionAdvice(name));
    throw new TypeError(
      `invalid FUNCTION_SIGNATURE_TYPE "${signature}" for a Cloud Run function; expected "cloudevent" or "event"`,
    );
  }
  if (hooks.cloudEventChecks.some((check) => check(handler))) return "cloudevent";
  // Two parameters usually mean the older `(message, context)`. If it is really `(cloudEvent, callback)`, the function
  // fails when it calls the context, so the mistake is noticed.
  if (handler.length >= 2) return "event";

  throw new TypeError(
    `can't tell which event "${name}" takes; set FUNCTION_SIGNATURE_TYPE in \`grants.settings\` to "cloudevent", ` +
      'or to "event" for the older (message, context)',
  );
}

/**
 * Calls the function with the current message, and returns the outcome. `wait` runs the event loop until a promise has
 * its value.
 */
export function callFunction({ handler, signature }, wait) {
  const event = JSON.parse(events.cloudEvent());
  const values = signature === "cloudevent" ? [event] : toBackgroundEvent(event);

  let hasCalledBack, failure;
  function callback(error) {
    hasCalledBack = true;
    // Google ignores an error that follows the first answer. We don't, because an ack would remove a message whose
    // handling has failed.
    failure ||= error;
  }

  // `chooseSignature` has guessed the kind of event from the function's two or more parameters. But a Lambda function
  // has as many. So we fail if the function reads Lambda's `Records`.
  if (signature === "event" && !isSignatureSet) failOnRead(values[0], "Records", READS_LAMBDA_EVENT, callback);

  const takesCallback = handler.length > values.length;
  let result = takesCallback ? handler(...values, callback) : handler(...values);
  if (takesCallback) {
    runUntil(() => hasCalledBack || hasRunOutOfWork());
    if (!hasCalledBack) throw new Error("the function never called its callback; call it, or remove that parameter");
  } else if (typeof result?.then === "function") {
    result = wait(result);
  } else {
    finishPublishes();
    finishPendingTimers();
    // Stop early if a socket is open, because a client may keep it open forever. `finishPausesAndRetries` waits for its
    // commands.
    runUntil(() => hasRunOutOfWork() || sockets?.hasOpen());
  }
  if (failure) throw failure;
  throwIfGenerator(result);

  finishPausesAndRetries();
  if (failure) throw failure;
  return isOwnOutcome(result) ? result : ack();
}

const isPending = (timer) => timer.isReferenced && !timer.repeats && ownTimers.has(timer);

/** Waits for the message's current timers, but not for those that they start. */
function finishPendingTimers() {
  const pending = [...ownTimers];
  runUntil(() => !pending.some(isPending));
}

/**
 * Finishes the work that the function has left behind. Google's clients pause and retry with timers, and many functions
 * don't await those clients. So we wait for requests, and for existing timers with a short delay. We also wait for
 * every timer that starts in the meantime, such as one that retries a failed request.
 */
function finishPausesAndRetries() {
  const lastEarlierId = lastTimerId;
  const isWork = (timer) => isPending(timer) && (timer.id > lastEarlierId || timer.delay <= MAX_PAUSE_MILLISECONDS);
  const isDone = () => isIdle() || !ownTimers.values().some(isWork);
  for (;;) {
    finishWork(true);
    finishPublishes();
    if (isDone()) return;
    runUntil(isDone);
  }
}

/** Converts a CloudEvent to the two arguments of Google's older "background functions": the message and the context. */
function toBackgroundEvent({ id, time, source, data: { message } }) {
  delete message.messageId;
  delete message.publishTime;
  const [, service, name] = /^\/\/([^/]+)\/(.+)/.exec(source);
  const resource = { service, name, type: "type.googleapis.com/google.pubsub.v1.PubsubMessage" };
  return [message, { eventId: id, timestamp: time, eventType: "google.pubsub.topic.publish", resource }];
}

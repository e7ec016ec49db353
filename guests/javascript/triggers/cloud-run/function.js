// Calls a Cloud Run function for Pub/Sub, as Google's Functions Framework does. See docs/adr/0107.
import events from "pumphouse:google/events@1.0.0";
import lambda from "pumphouse:aws/lambda@1.0.0";

import { finishPendingTimers, finishRequestsAndRetries, runUntil, sockets } from "../../engine/event-loop.js";
import { hooks } from "../../engine/hooks.js";
import { finishPublishes } from "../../engine/publishes.js";
import { ack } from "../../sdk/pumphouse.js";
import { hasRunOutOfWork, isOwnOutcome, throwIfGenerator } from "../lambda.js";
import { httpFunctionAdvice, registered } from "./framework.js";
import { readsCloudEvent, recognizeKind } from "./signature.js";

const NEEDS_CLOUD_EVENT =
  "the function reads `data.message`, which only a CloudEvent has; " +
  'set FUNCTION_SIGNATURE_TYPE to "cloudevent", or to "event" to keep the older event';

/** Whether the user has set FUNCTION_SIGNATURE_TYPE. Then we don't guess. */
let isSignatureSet;

/** Call this before the modules load, because they may read the variables. */
export function setVariables({ name, signature }) {
  const { functionName, functionVersion } = lambda.getContext();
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
  if (signature) return { handler: exported, signature: chooseSignature(name, exported) };

  if (name !== "handle" && recognizeKind(exported) === "google")
    throw new TypeError(`"${name}" reads Google's event, but would get Lambda's; build it with \`--entry ${name}\``);
  return undefined;
}

/** On Google, the deployment says what a function gets if it isn't registered. */
function chooseSignature(name, handler) {
  const kind = recognizeKind(handler);
  if (kind === "http") throw new TypeError(httpFunctionAdvice(name));
  if (kind === "lambda")
    throw new TypeError(
      `"${name}" reads Lambda's event, but would get Google's; name its file too, as in \`--entry index.${name}\``,
    );

  if (isSignatureSet) return process.env.FUNCTION_SIGNATURE_TYPE;
  if (readsCloudEvent(handler) || hooks.cloudEventChecks.some((check) => check(handler))) return "cloudevent";
  return process.env.FUNCTION_SIGNATURE_TYPE;
}

/** `wait` runs the event loop until a promise has its value. */
export function callFunction({ handler, signature }, wait) {
  const event = JSON.parse(events.cloudEvent());
  const values = signature === "cloudevent" ? [event] : toBackgroundEvent(event);

  let hasCalledBack, failure;
  function callback(error) {
    hasCalledBack = true;
    // Google ignores an error after the first answer, but that could lose a message.
    failure ||= error;
  }

  const mayNeedCloudEvent = signature !== "cloudevent" && !isSignatureSet && handler.length < 2;
  if (mayNeedCloudEvent) failOnMessageRead(values[0].data, callback);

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
    // A client may keep its socket open forever. We wait for its commands below.
    runUntil(() => hasRunOutOfWork() || sockets?.hasOpen());
  }
  if (failure) throw failure;
  throwIfGenerator(result);

  finishRequestsAndRetries(finishPublishes);
  if (failure) throw failure;
  return isOwnOutcome(result) ? result : ack();
}

/**
 * Catches a function for CloudEvents that we haven't recognized, such as a wrapped one. The older event's `data` is a
 * string, so only the prototype can notice the read. `fail` gets the error too, because the function may catch it.
 */
function failOnMessageRead(data, fail) {
  function get() {
    if (String(this) !== data) return undefined;
    const error = new TypeError(NEEDS_CLOUD_EVENT);
    fail(error);
    throw error;
  }
  Object.defineProperty(String.prototype, "message", { get, configurable: true });
}

/** Returns the message and the context. */
function toBackgroundEvent({ id, time, source, data: { message } }) {
  delete message.messageId;
  delete message.publishTime;
  const [, service, name] = /^\/\/([^/]+)\/(.+)/.exec(source);
  const resource = { service, name, type: "type.googleapis.com/google.pubsub.v1.PubsubMessage" };
  return [message, { eventId: id, timestamp: time, eventType: "google.pubsub.topic.publish", resource }];
}

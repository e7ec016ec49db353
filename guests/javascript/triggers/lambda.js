// Calls a function that was written for AWS Lambda: `handler(event, context, callback)`.
//
// It can answer in three ways: with a promise, through the callback, or by running out of work. Where Lambda would
// ignore a sign of failure, we don't, because an ack removes the message.
import host from "pumphouse:aws/lambda@1.0.0";

import { batch } from "../engine/batch.js";
import { isIdle, runUntil, sockets } from "../engine/event-loop.js";
import { finishWork } from "../engine/life-cycle.js";
import { finishPublishes } from "../engine/publishes.js";
import { timers } from "../engine/timers.js";
import { randomUUID } from "../platform/web/random.js";
import { forAll } from "../sdk/outcomes.js";
import { Unacceptable, ack, defer } from "../sdk/pumphouse.js";
import { failOnRead } from "./other-cloud.js";

const READS_GOOGLE_EVENT =
  "the function reads `data` or `attributes` of Google's event, but gets Lambda's; build it with `--entry FUNCTION`, " +
  'or set FUNCTION_SIGNATURE_TYPE in `grants.settings` to "lambda" if it handles both';

/** Returns an outcome for each record. `wait` runs the event loop until a promise has its value. */
export function callLambda(handler, wait) {
  // `answer` wraps its value, because `undefined` is an answer too.
  let answer, failure, onAnswer;
  function callback(error, value) {
    answer ??= { value };
    // Lambda ignores an error that follows the first answer. We don't, because an ack would remove a message whose
    // handling has failed.
    failure ??= error;
    onAnswer?.();
  }

  const event = readEvent();
  // Copy the ids and the records now, because the function may change its event.
  const ids = batch.size > 1 ? event.Records.map((record) => record.messageId) : undefined;
  batch.messages = event.Records.slice();
  if (process.env.FUNCTION_SIGNATURE_TYPE !== "lambda") {
    failOnRead(event, "data", READS_GOOGLE_EVENT, callback);
    failOnRead(event, "attributes", READS_GOOGLE_EVENT, callback);
  }

  const context = createContext(callback);
  const { succeed } = context;
  const returned = handler(event, context, callback);
  const isPromise = typeof returned?.then === "function";
  const hasAgent = isPromise && context.succeed !== succeed;
  if (hasAgent) {
    // A monitoring agent such as Elastic APM has replaced `succeed` and `fail`, to send its events before the answer.
    // Lambda passes a promise's result to those two, so we do too. We wait for the answer instead of the promise, which
    // never settles if the wrapped function uses the callback.
    returned.then(context.succeed, context.fail);
    if (!answer) wait(new Promise((resolve) => (onAnswer = resolve)));
  }

  if (isPromise && !hasAgent) {
    // If an async function has also called its callback, that answer came first, so it wins over the promise's value.
    const value = wait(returned);
    answer ??= { value };
  } else {
    // As on Lambda, we wait until all work is done, even after the callback. We stop early if the callback gets an
    // error, or if it was called and `callbackWaitsForEmptyEventLoop` is false.
    runUntil(() => {
      if (!answer) return hasRunOutOfWork();
      return failure != null || !context.callbackWaitsForEmptyEventLoop || isIdle();
    });
    // Lambda ignores what a plain function returns, but we use it, because it may list failed records in
    // `batchItemFailures`.
    answer ??= { value: returned };
  }

  if (failure != null) throw failure;

  // The callbacks of unawaited work may still report a failure.
  finishWork(true);
  finishPublishes();
  if (failure != null) throw failure;
  return ids ? toOutcomes(answer.value, ids) : [toOutcome(answer.value)];
}

/**
 * Whether a function that hasn't answered has nothing left to do. That needs three conditions:
 *
 * - The message has no open requests or timers (`isIdle`).
 * - No other one-time timer is pending. The function may be waiting for one that it didn't start, such as a client's
 *   timer to reconnect.
 * - No socket is open, because we can't tell whether an open one has more work.
 */
export const hasRunOutOfWork = () =>
  isIdle() && !timers.some((timer) => timer.isReferenced && !timer.repeats) && !sockets?.hasOpen();

/** Whether it is the result of our own defer() or reject(). */
export const isOwnOutcome = (value) => (value?.tag === "defer" || value?.tag === "reject") && "val" in value;

export function throwIfGenerator(value) {
  const isGenerator = typeof value?.next === "function" && (value[Symbol.iterator] || value[Symbol.asyncIterator]);
  if (isGenerator)
    throw new TypeError("the function returned a generator, so its code didn't run; remove `*` and `yield`");
}

function toOutcome(value) {
  if (isOwnOutcome(value)) return value;
  throwIfGenerator(value);
  // The event has one record, so any entry in `batchItemFailures` either names it or is malformed. Lambda retries in
  // both cases, so we needn't compare ids.
  if (readFailures(value).length === 0) return ack();

  // If a middleware has caught an error (see libraries/middy), we throw it. A deferral would retry the message too, but
  // its dead letter wouldn't show the cause.
  const cause = value[Symbol.for("pumphouse.cause")];
  if (cause !== undefined) throw cause;
  return defer();
}

/**
 * Returns an outcome for each of several records, whose ids are given. If `batchItemFailures` is malformed, Lambda
 * retries all records. We throw in that case, so that none is acknowledged.
 */
function toOutcomes(value, ids) {
  if (isOwnOutcome(value)) return forAll(value, ids.length);
  throwIfGenerator(value);

  const failed = new Set(readFailures(value).map((failure) => failure?.itemIdentifier));
  if (!failed.isSubsetOf(new Set(ids)))
    throw new TypeError("each entry of batchItemFailures needs an itemIdentifier that is a record's messageId");
  return ids.map((id) => (failed.has(id) ? defer() : ack()));
}

function readEvent() {
  let parts;
  try {
    if (batch.size > 1) return JSON.parse(host.event());
    parts = host.eventAndBody();
  } catch (error) {
    throw typeof error.payload === "string" ? new Unacceptable(error.payload) : error;
  }

  const event = JSON.parse(parts[0]);
  const record = event.Records[0];
  if (record.Sns) record.Sns.Message = parts[1];
  else record.body = parts[1];
  return event;
}

/** Returns the entries of `batchItemFailures`, which lists the records to retry. */
function readFailures(response) {
  const isJson = typeof response === "string" && response.includes("batchItemFailures");
  const failures = (isJson ? JSON.parse(response) : response)?.batchItemFailures ?? [];
  return Array.isArray(failures) ? failures : [undefined];
}

/** The fields of the context that are the same in every call. */
let constants;

function createContext(callback) {
  if (!constants) {
    const { functionName, functionVersion, memoryLimit } = host.getContext();
    const { AWS_REGION: region = "", AWS_ACCOUNT_ID: account = "set-AWS_ACCOUNT_ID" } = process.env;
    constants = {
      functionName,
      functionVersion,
      memoryLimitInMB: String(memoryLimit),
      invokedFunctionArn: `arn:pumphouse:lambda:${region}:${account}:function:${functionName}`,
      logGroupName: functionName,
      logStreamName: functionVersion,
      callbackWaitsForEmptyEventLoop: true,
      getRemainingTimeInMillis: () => Number(host.getContext().remainingMilliseconds),
    };
  }

  const context = { ...constants, awsRequestId: randomUUID() };
  // Lambda's older ways to answer. They don't wait for other work.
  function done(error, value) {
    context.callbackWaitsForEmptyEventLoop = false;
    callback(error, value);
  }
  context.done = done;
  // `succeed` and `fail` don't call `context.done`. Otherwise a monitoring agent that has replaced all three would see
  // the answer twice.
  context.succeed = (value) => done(null, value);
  // Without a default error, `fail()` would count as success.
  context.fail = (error) => done(error ?? "handled");
  return context;
}

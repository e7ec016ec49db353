// Calls a function that was written for the SQS trigger of AWS Lambda.
import host from "pumphouse:handler/lambda@1.0.0";

import { finishRequests, hasModuleTimers, isIdle, runUntil } from "./event-loop.js";
import { Unacceptable, ack, defer } from "./pumphouse.js";
import { randomUUID } from "./random.js";

/** `wait` runs the event loop until a promise has its value. */
export function callLambda(handler, wait) {
  let answer, failure;
  function callback(error, value) {
    answer ??= { value };
    // Lambda ignores an error after the first answer, but that could lose a message.
    failure ??= error;
  }

  const context = createContext(callback);
  const returned = handler(readEvent(), context, callback);
  if (typeof returned?.then === "function") {
    // An async function that calls back before it returns has answered.
    const value = wait(returned);
    answer ??= { value };
  } else {
    runUntil(() => {
      if (!answer) return isIdle() && !hasModuleTimers();
      return failure != null || !context.callbackWaitsForEmptyEventLoop || isIdle();
    });
    // Lambda ignores what a plain function returns, but that could lose a message.
    answer ??= { value: returned };
  }

  if (failure != null) throw failure;

  // Lambda would continue them during the next call, so many functions get by without an `await`.
  finishRequests();
  if (failure != null) throw failure;
  return toOutcome(answer.value);
}

function toOutcome(value) {
  if ((value?.tag === "defer" || value?.tag === "reject") && "val" in value) return value;

  const isGenerator = typeof value?.next === "function" && (value[Symbol.iterator] || value[Symbol.asyncIterator]);
  if (isGenerator) throw new TypeError("the function returned a generator, so its code didn't run; remove `*` and `yield`");
  return hasFailed(value) ? defer() : ack();
}

function readEvent() {
  let text;
  try {
    text = host.sqsEvent();
  } catch (error) {
    throw typeof error.payload === "string" ? new Unacceptable(error.payload) : error;
  }
  return JSON.parse(text);
}

/** With one record, every entry means failure: it names the record, or it's malformed, which fails the whole batch. */
function hasFailed(response) {
  const isJson = typeof response === "string" && response.includes("batchItemFailures");
  const failures = (isJson ? JSON.parse(response) : response)?.batchItemFailures;
  return failures != null && !(Array.isArray(failures) && failures.length === 0);
}

/** The fields that never change. */
let constants;

function createContext(callback) {
  if (!constants) {
    const { functionName, functionVersion, memoryLimit } = host.getContext();
    constants = {
      functionName,
      functionVersion,
      memoryLimitInMB: String(memoryLimit),
      invokedFunctionArn: `arn:pumphouse:lambda:${process.env.AWS_REGION ?? ""}::function:${functionName}`,
      logGroupName: "",
      logStreamName: "",
      callbackWaitsForEmptyEventLoop: true,
      getRemainingTimeInMillis: () => Number(host.getContext().remainingMilliseconds),
    };
  }

  const context = { ...constants, awsRequestId: randomUUID() };
  context.done = function (error, value) {
    context.callbackWaitsForEmptyEventLoop = false;
    callback(error, value);
  };
  context.succeed = (value) => context.done(null, value);
  context.fail = (error) => context.done(error ?? "handled");
  return context;
}

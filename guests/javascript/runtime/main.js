// Connects the handler's function to the host.
import "./globals.js";

import { startProcess } from "../node/process.js";
import { describeError, flushOutput } from "./console.js";
import { endMessage, hasTimers, isIdle, openResources, runShortTimers, runUntil, startLoading, startMessage, unsentRequests } from "./event-loop.js";
import { readFile } from "./files.js";
import { countUnanswered } from "./http/exchange.js";
import { callLambda } from "./lambda.js";
import { preloadLibraries, require, unloadLibraries } from "./libraries.js";
import { Message } from "./message.js";
import { Promise, hasMicrotasks } from "./promise.js";
import { DeliveryError, Unacceptable } from "./pumphouse.js";
import { snapshot } from "./snapshot.js";
import { decode } from "./text.js";

/** Takes a message's fields, and returns the outcome. Undefined until the handler's code has run. */
let call;
let hasWarned = false;
let defined;

/** Called during the build. */
export function createHandler(libraries) {
  // The handler's bundle calls these.
  Object.assign(globalThis, { __require_external: require, __define_handler: (run) => (defined = run) });
  preloadLibraries(libraries);
  return { handle };
}

/** Checks that the handler's modules run. This instance gets no messages. */
export function checkLoad() {
  try {
    load();
  } catch (error) {
    throw describeError(error);
  } finally {
    flushOutput();
  }
}

function handle(fields) {
  try {
    call ??= load();
    startMessage();
    const outcome = call(fields);
    runShortTimers();
    if (openResources.size > 0 && outcome.tag === "ack") for (const resource of openResources) resource.checkAck?.();
    if (!hasWarned && (hasTimers() || unsentRequests.length + countUnanswered() > 0)) {
      hasWarned = true;
      console.warn("the handler answered before its timers or requests had finished; is an `await` or a clearTimeout() missing?");
    }
    return outcome;
  } catch (error) {
    if (error instanceof Unacceptable) return rejection("unacceptable", error);
    if (error instanceof DeliveryError) return rejection("delivery-error", error);
    throw describeError(error); // the host receives a thrown string as the error
  } finally {
    endMessage();
    flushOutput();
  }
}

/** Runs the handler's modules. If that fails, the next message tries again. */
function load() {
  const isFirstTry = snapshot.isBuilding;
  snapshot.isBuilding = false;
  const variables = startProcess();
  if (!isFirstTry || variables.some((name) => snapshot.variables.has(name))) unloadLibraries();
  startLoading();

  let name, handler;
  try {
    (0, eval)(decode(readFile("/.pumphouse/handler.js")));
    wait(defined(require, (...exported) => ([name, handler] = exported)));
  } catch (error) {
    // Even `Unacceptable` says nothing about the message here.
    throw error instanceof Unacceptable || error instanceof DeliveryError ? new Error(error.message, { cause: error }) : error;
  }
  if (typeof handler !== "function") throw new TypeError(`the export "${name}" isn't a function`);

  return name === "handle" ? (fields) => checkOutcome(wait(handler(new Message(fields)))) : () => callOrUnload(handler);
}

/**
 * A failure ends requests and timers that a module may keep a promise for. A later call that waits for this promise
 * without returning it would seem to have finished, so the modules must load again.
 */
function callOrUnload(handler) {
  try {
    return callLambda(handler, wait);
  } catch (error) {
    if (!isIdle() || hasMicrotasks()) call = undefined;
    throw error;
  }
}

function wait(result) {
  let finished;
  Promise.resolve(result).then((value) => void (finished = { value }));
  if (runUntil(() => finished)) return finished.value;

  // The promise may be an earlier message's, whose request or timer has ended. It would block all further messages.
  call = undefined;
  throw new Error("the handler waits for a promise that nothing will resolve");
}

function checkOutcome(outcome) {
  const tag = outcome?.tag;
  if (tag === "ack" || tag === "defer" || tag === "reject") return outcome;
  throw new TypeError("handle() must return ack(), defer() or reject()");
}

function rejection(reason, error) {
  return { tag: "reject", val: { reason, description: error.message.toWellFormed() } };
}

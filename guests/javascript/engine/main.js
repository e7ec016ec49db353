// The runtime: the part of a component that connects a handler in JavaScript to the host. Start reading at `handle`.
//
// The engine is QuickJS, which has only the language. The runtime adds what handlers expect from Node. It runs at two
// times:
//
// 1. During the build (../build.js), `createHandler` loads the handler's libraries. The engine's memory is then stored
//    in the component. That is the snapshot. There is no host yet, and no environment variables are set.
// 2. Every instance starts as a copy of the snapshot. It loads the handler's own code from a file, and then handles one
//    message after another.
//
// The map:
//
//   engine/     this file, and:
//                 the snapshot  libraries.js, snapshot.js, files.js
//                 modules       modules.js, module-files.js
//                 the messages  batch.js
//                 waiting       life-cycle.js, event-loop.js, timers.js, owners.js, publishes.js
//                 `async`       promise.js, async-generator.js, async-functions.js
//                 errors        stack.js, awaits.js, advice.js
//                 extensions    hooks.js
//   sdk/        what a handler imports from "pumphouse"
//   triggers/   calls each kind of function
//   platform/   globals.js installs the globals from web/ and language/; node/modules.js lists Node's modules
//   libraries/  what single packages need; the build adds their modules and hooks to the runtime
//
// Imports from "wasi:…" and "pumphouse:…" call the host, as ../wit/javascript.wit declares. In all files:
//
// - If such a function fails, it throws an error with the host's value in `payload`. Our own errors have no `payload`.
// - A value with several cases, such as an outcome, is `{ tag, val }`. A number of 64 bits is a BigInt.
// - A string for the host goes through `toWellFormed()`, because UTF-8 can't express half of a surrogate pair.
// - A handle refers to an object in the host. We must drop it, with `[Symbol.dispose]()`, to free that object.
//
// Three more conventions:
//
// - QuickJS is an interpreter, so every call and every new object costs time. That is why code that runs for each
//   message has loops with an index, checks for empty lists first, and sometimes caches its last result.
// - `require("./file.js")` inside a function delays loading that file until it is needed.
// - Some functions need a class's private fields, but must not be methods, which handlers could call. We declare them
//   with `let` before the class, and define them in its `static` block.
import "../platform/globals.js";

import events from "pumphouse:google/events@1.0.0";

import { allowExit, process, startProcess } from "../platform/node/process.js";
import { describeError, flushOutput } from "../platform/web/console.js";
import { decode } from "../platform/web/text.js";
import { DeliveryError, Unacceptable } from "../sdk/pumphouse.js";
import { registered } from "../triggers/cloud-run/framework.js";
import { callFunction, findFunction, setVariables } from "../triggers/cloud-run/function.js";
import { callHandle, callHandleBatch } from "../triggers/handle.js";
import { callLambda } from "../triggers/lambda.js";
import { batch } from "./batch.js";
import { Exit, openResources, runUntil } from "./event-loop.js";
import { readFile } from "./files.js";
import { preloadLibraries, require, unloadLibraries } from "./libraries.js";
import {
  endCall,
  finishTimers,
  finishWork,
  hasBackgroundWork,
  runDueWork,
  runExitHook,
  startLastCall,
  startLoading,
} from "./life-cycle.js";
import { addLoaders, defineCommonJs, forgetProject, importIn, requireIn, runModule, setIndex } from "./modules.js";
import { enterMessage } from "./owners.js";
import { Promise } from "./promise.js";
import { finishPublishes, publishes } from "./publishes.js";
import { snapshot } from "./snapshot.js";
import { evaluate } from "./stack.js";

const MAX_LATER_ERRORS = 100;
const NO_MESSAGES = [];

const NO_BATCHES = "its subscription has `batch`, but";
const NO_BATCHES_ADVICE = "or remove `batch`; see docs/guides/batches.md";

/**
 * The result of `load`. While it is undefined, the next message loads the handler.
 *
 * - `call` takes the fields of each message, and returns an outcome for each.
 * - `whyNoBatches` is an error's text if the handler takes only single messages.
 * - `readsEvent` is true if the function gets its messages from the host, as an event.
 */
let trigger;
/** The function in the handler's bundle that runs its modules. See `bundle` in ../build/handler.js. */
let runModules;
/** The `name` and `signature` from ../build/entry.js. */
let entry;

/** Called during the build. */
export function createHandler(libraries, index) {
  const define = (...values) => ([runModules, entry] = values);
  // The handler's bundle calls these.
  Object.assign(globalThis, { __require_external: require, __define_handler: define });
  // Both bundles call these: see ../build/scope.js and ../build/lowering.js.
  Object.assign(globalThis, { __require_in: requireIn, __import_in: importIn, __define_commonjs: defineCommonJs });
  Object.assign(globalThis, { __add_loaders: addLoaders, __run_module: runModule });
  setIndex(index);
  preloadLibraries(libraries);
  return { handle };
}

/** The host calls this to check that a new version of the handler loads. It uses an instance that gets no messages. */
export function checkLoad() {
  try {
    trigger = load();
    // Behind middleware, the host refuses every kind of event. Asking for one now fails the deployment, and not each message.
    if (trigger.readsEvent) events.cloudEvent();
  } catch (error) {
    throw describeError(error);
  } finally {
    flushOutput();
  }
}

/**
 * The host calls this for a single message. `fields` is the WIT record. It is synchronous: the event loop runs inside
 * it.
 */
function handle(fields) {
  try {
    return run([fields])[0];
  } catch (error) {
    if (error instanceof Unacceptable) return rejection("unacceptable", error);
    if (error instanceof DeliveryError) return rejection("delivery-error", error);
    throw describeError(error); // the host receives a thrown string as the error
  } finally {
    finishCall();
  }
}

/**
 * The host calls this for a batch of messages. Every thrown error fails the call, even `Unacceptable` or
 * `DeliveryError`, because we can't tell which message it should reject. After `checkLoad`, the host sends an empty
 * batch to ask whether the handler takes batches.
 */
export function handleBatch(allFields) {
  if (allFields.length === 0) {
    if (trigger.whyNoBatches) throw trigger.whyNoBatches;
    return [];
  }

  try {
    return run(allFields);
  } catch (error) {
    throw describeError(error);
  } finally {
    finishCall();
  }
}

/** Calls the handler, and finishes the work that is under way. Returns an outcome for each message. */
function run(allFields) {
  trigger ??= load();
  try {
    if (allFields.length > 1 && trigger.whyNoBatches) throw new Error(trigger.whyNoBatches);
    catchUp();
    enterMessage();
    batch.size = allFields.length;

    const outcomes = trigger.call(allFields);
    const hasAck = outcomes[0].tag === "ack" || outcomes.some((outcome) => outcome.tag === "ack");
    finishWork(hasAck);
    if (publishes.size > 0) finishPublishes();
    if (openResources.size > 0 && hasAck) {
      // An ack commits the call's SQL. So `checkAck` throws if the handler has left a transaction unfinished.
      for (const resource of openResources) resource.checkAck?.();
    }
    return outcomes;
  } catch (error) {
    finishAfterError();
    throw error;
  }
}

function finishCall() {
  endCall();
  batch.size = 1;
  batch.messages = NO_MESSAGES;
  flushOutput();
}

/**
 * Runs the background work that has become due since the last call. An uncaught error in a socket's callbacks fails the
 * call. Even if it is an `Unacceptable`, it must not reject the new message, which the handler hasn't seen yet.
 */
function catchUp() {
  try {
    runDueWork();
  } catch (error) {
    throw toFailure(error);
  }
}

/**
 * Finishes the message's other work after an error. The first error has decided the answer, so we only log later ones.
 */
function finishAfterError() {
  for (let count = 0; count < MAX_LATER_ERRORS; count++) {
    try {
      return finishWork(false);
    } catch (error) {
      console.error(error);
    }
  }
}

/** The host calls this before it ends the instance. `timeLimit` is in milliseconds. */
export function runLastCall(timeLimit) {
  if (!trigger) return;

  const hasWork = hasBackgroundWork();
  const work = [runDueWork, () => finishTimers(timeLimit / 2)];
  const steps = [
    // Finish the timers before the exit hooks, because a hook may close a client that they need.
    ...work,
    () => runExitHook(() => process.emit("SIGTERM", "SIGTERM")),
    () => runExitHook(() => process.emit("beforeExit", 0)),
    () => process.exit(),
  ];

  allowExit();
  startLastCall();
  let failure;
  for (const step of steps) {
    try {
      step();
    } catch (error) {
      if (error instanceof Exit) {
        // An exit hook may pass on its signal as a code, so only the work's code means a failure.
        if (Number(error.code) !== 0 && work.includes(step)) failure ??= describeError(error);
        break;
      }
      // Some clients throw when they find that the host has closed their connection. That must not keep the exit hooks
      // from running, and it loses nothing if there is no work.
      if (step !== runDueWork || hasWork) failure ??= describeError(error);
    }
  }
  endCall();
  flushOutput();
  if (failure !== undefined) throw failure;
}

/**
 * Turns `Unacceptable` and `DeliveryError`, which would reject the message, into a plain `Error`. Use it for code that
 * runs before the handler has seen the message.
 */
function toFailure(error) {
  const isRejection = error instanceof Unacceptable || error instanceof DeliveryError;
  return isRejection ? new Error(error.message, { cause: error }) : error;
}

/** Runs the handler's modules, and returns a value for `trigger`. If that fails, the next message tries again. */
function load() {
  // A new instance is a copy of the build's memory, so `isBuilding` stays true until the first `load`.
  const isFirstTry = snapshot.isBuilding;
  snapshot.isBuilding = false;
  const variables = startProcess();
  // Reload the libraries if an earlier try may have left state in them. Also reload them if they read a variable during
  // the build, when it was undefined, and this instance has a value for it.
  if (!isFirstTry || variables.some((name) => snapshot.variables.has(name))) unloadLibraries();
  forgetProject();
  startLoading();
  registered.clear();
  publishes.clear();

  let findExport;
  try {
    // Sets `runModules`.
    evaluate(decode(readFile("/.pumphouse/handler.js")));
    if (entry.signature) setVariables(entry);
    wait(runModules(require, (find) => (findExport = find)));
  } catch (error) {
    throw toFailure(error);
  }

  return chooseTrigger(findExport);
}

/**
 * Returns a value for `trigger` that fits the kind of function. `findExport(name)` returns an export of the entry file.
 */
function chooseTrigger(findExport) {
  const cloudRunFunction = findFunction(entry, findExport(entry.name));
  if (cloudRunFunction) {
    const whyNoBatches = `${NO_BATCHES} a Cloud Run function takes one event; export handleBatch() instead, ${NO_BATCHES_ADVICE}`;
    return { call: () => [callFunction(cloudRunFunction, wait)], whyNoBatches, readsEvent: true };
  }

  // Exports with these two names use our API. An export with any other name is a Lambda function, which doesn't need the
  // fields: lambda.js asks the host for the call's messages as an event.
  if (entry.name !== "handle" && entry.name !== "handleBatch") {
    const handler = findExport(entry.name);
    return { call: () => callLambda(handler, wait), readsEvent: true };
  }

  const [single, several] = [findExport("handle"), findExport("handleBatch")];
  if (!several) {
    const whyNoBatches = `${NO_BATCHES} it exports no handleBatch(); add that function, ${NO_BATCHES_ADVICE}`;
    return { call: (allFields) => [callHandle(single, allFields[0], wait)], whyNoBatches };
  }
  function call(allFields) {
    if (single && allFields.length === 1) return [callHandle(single, allFields[0], wait)];
    return callHandleBatch(several, allFields, wait);
  }
  return { call };
}

/** Like `await`, but blocks. It needs no callback for errors, because `runUntil` throws every unhandled rejection. */
function wait(result) {
  let finished;
  Promise.resolve(result).then((value) => void (finished = { value }));
  if (runUntil(() => finished)) return finished.value;
  throw new Error("the handler waits for a promise that nothing will resolve");
}

function rejection(reason, error) {
  return { tag: "reject", val: { reason, description: error.message.toWellFormed() } };
}

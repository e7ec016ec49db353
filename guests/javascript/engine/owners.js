// Tracks which message the running code works for. An instance has one event loop for its whole life, so timers and
// promises can outlive their message.
//
// Each callback remembers a scope, which is a map that it inherits from the code that registered it (see promise.js).
// The scope names the owner. Only the current message's own work may run SQL and publish, and only its errors fail the
// call. All other work is background work.
import host from "pumphouse:background/work@1.0.0";

import { describeError } from "../platform/web/console.js";
import { forgetAwaits } from "./awaits.js";
import { scope } from "./promise.js";

/** The key of the owner in a scope. The owner is the number of a message, from 1 on, or one of the constants below. */
const OWNER = Symbol("owner");
/** The top-level code of modules. */
const MODULES = 0;
/** The housekeeping of a client that uses a socket, such as reconnecting. */
const SOCKET = -1;
/** The callbacks for a socket's input. We can't tell whose reply it is, so they work for the current message. */
const ANY_MESSAGE = -2;

let lastOwner = MODULES;
/** The owner whose work counts as own work now. Undefined while only background work runs. */
let currentOwner = MODULES;

export const isLoading = () => currentOwner === MODULES;

export function enterModules() {
  currentOwner = MODULES;
  scope.current = new Map().set(OWNER, MODULES);
}

/** Gives the code that runs next a new owner: a message, or the exit hooks. */
export function enterMessage() {
  currentOwner = ++lastOwner;
  forgetAwaits();
  scope.current = new Map().set(OWNER, currentOwner);
}

export const leaveMessage = () => void (currentOwner = undefined);

export const scopeForAnyMessage = () => new Map(scope.current).set(OWNER, ANY_MESSAGE);
export const scopeForSocket = (outer = scope.current) => new Map(outer).set(OWNER, SOCKET);

/** Whether the scope belongs to the current message, or to the modules while they load. */
export function isOwnScope(values) {
  const owner = values?.get(OWNER);
  return currentOwner !== undefined && (owner === currentOwner || owner === ANY_MESSAGE);
}

export const isOwnWork = () => isOwnScope(scope.current);

/** The number of the message that the running code works for. Undefined in background work. */
export const findOwner = () => (isOwnWork() ? currentOwner : undefined);

export const lastMessage = () => lastOwner;

export function isSocketScope(values) {
  const owner = values?.get(OWNER);
  return owner === SOCKET || owner === ANY_MESSAGE;
}

/**
 * Refuses publishing and SQL outside of a message's own work. Otherwise the outcome of an unrelated message would
 * commit or drop their effects.
 */
export function throwIfNoMessage(caller) {
  if (isLoading()) throw new Error(`${caller} can't be called while modules load; call it in the handler's function`);
  if (isOwnWork()) return;

  const advice =
    scope.current?.get(OWNER) === MODULES
      ? "the top level has started it, so call it in the handler's function instead, and await it"
      : "its message has ended, so await it before you answer, and don't leave it to a timer";
  throw new Error(`${caller} can't be called in background work; ${advice}`);
}

/**
 * Shows an uncaught error of background work in the host's log and status, and asks the host to replace the instance.
 * In Node, the error would have ended the process. Here it may have ended a loop that later messages need.
 */
export function reportUncaught(error) {
  host.reportFailure(describeError(error));
  host.retire();
}

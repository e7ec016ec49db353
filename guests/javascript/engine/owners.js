// Says whose work is running. An instance has one event loop, so timers and promises outlive their message.
//
// Each task remembers a scope (see promise.js), and the scope names its owner. Only the current message's own work may
// use its transaction and its outbox, and only its errors fail the call. All other work is background work.
import host from "pumphouse:background/work@1.0.0";

import { describeError } from "../platform/web/console.js";
import { scope } from "./promise.js";

/** The key in a scope. Its value is the number of a message, from 1 on, or one of the constants below. */
const OWNER = Symbol("owner");
/** The top-level code of modules. */
const MODULES = 0;
/** A client's housekeeping, such as reconnecting. */
const SOCKET = -1;
/** The callbacks for a socket's input. We can't tell whose reply it is, so they work for the current message. */
const ANY_MESSAGE = -2;

let lastOwner = MODULES;
/** Undefined while only background work runs. */
let currentOwner = MODULES;

export const isLoading = () => currentOwner === MODULES;

export function enterModules() {
  currentOwner = MODULES;
  scope.current = new Map().set(OWNER, MODULES);
}

/** Gives the code that runs next a new owner: a message, or the exit hooks. */
export function enterMessage() {
  currentOwner = ++lastOwner;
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

export function isSocketScope(values) {
  const owner = values?.get(OWNER);
  return owner === SOCKET || owner === ANY_MESSAGE;
}

/** Refuses publishing and SQL outside of a message. Otherwise an unrelated message's outcome would decide about them. */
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
 * Shows an uncaught error of background work in the host's log and status. It would have ended Node's process, and may
 * have ended a loop that later messages need. So the host replaces the instance.
 */
export function reportUncaught(error) {
  host.reportFailure(describeError(error));
  host.retire();
}

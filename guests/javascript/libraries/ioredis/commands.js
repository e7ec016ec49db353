import { failedMessage, isLastCall } from "../../engine/life-cycle.js";
import { findOwner } from "../../engine/owners.js";

/** The property in which a command keeps the number of its message, or null if background work has made it. */
const MESSAGE = Symbol("message");

/** Whether a failed call has left this command behind. ioredis passes each command here whenever it tries to send it. */
export function isLeftOver(command) {
  if (command[MESSAGE] === undefined) command[MESSAGE] = findOwner() ?? null;
  return isLastCall && command[MESSAGE] === failedMessage;
}

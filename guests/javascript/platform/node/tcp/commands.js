// Guesses whether a client library, such as one for Redis, has sent a command that isn't finished. lifecycle.js makes
// an ack wait for such commands. ADR 101 has the rules.
import { unsettled, waitingTasks } from "../../../engine/promise.js";

/**
 * Whether the current message seems to have an unfinished command. We can't see a client's queue. But most clients call
 * `new Promise` for each command, and settle that promise when the command succeeds, fails or times out.
 */
export function hasPendingCommands() {
  return unsettled.size > 0 && unsettled.values().some((promise) => !hasTimedOut(promise));
}

/**
 * Whether the handler has stopped waiting for the promise, or for one that depends on it. We assume so if a wrapper
 * with a time limit, such as `Promise.race`, was waiting for it and has already settled.
 */
function hasTimedOut(promise) {
  // The set grows while we go through it.
  const dependents = new Set([promise]);
  for (const dependent of dependents) {
    for (const task of waitingTasks(dependent)) {
      if (task.executor?.hasTimeLimit && !unsettled.has(task.executor.promise)) return true;
      dependents.add(task.next ?? task.promise ?? task.result);
    }
  }
  return false;
}

const MYSQL_CLOSE_STATEMENT = 0x19;
const MONGODB_MESSAGE = 2013;
/**
 * The flags of a MongoDB message whose reply we must not wait for. `moreToCome` marks a write with `w: 0`, which gets
 * none. `exhaustAllowed` marks the driver's monitor, which the server answers only much later.
 */
const MONGODB_NO_REPLY_FLAGS = 0x1_0002;

/**
 * Whether the server will answer these bytes (a Buffer). It is false for the few commands of MySQL and MongoDB that get
 * no reply.
 */
export function needsReply(bytes) {
  // Messages of both protocols start with a little-endian length, whose fourth byte is 0 if they are small. Text
  // protocols have no zero bytes.
  if (bytes[3] !== 0) return true;
  if (bytes.length === 9) return bytes.readUInt32LE(0) !== 5 || bytes[4] !== MYSQL_CLOSE_STATEMENT;
  if (bytes.length < 20 || bytes.readUInt32LE(12) !== MONGODB_MESSAGE) return true;
  return (bytes.readUInt32LE(16) & MONGODB_NO_REPLY_FLAGS) === 0;
}

export const isNatsGreeting = (bytes) => String.fromCharCode(...bytes.subarray(0, 6)) === "INFO {";

/** NATS answers only a ping, and a publish that names a subject for the reply. */
export const needsNatsReply = (bytes) => /^(PING|PUB( \S+){3}|HPUB( \S+){4})\r\n/m.test(bytes.toString("latin1"));

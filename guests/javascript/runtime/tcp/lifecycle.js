// What happens to connections at the start and the end of a message. ADR 101 has the reasons.
//
// ../main.js reaches this file through `sockets` of the event loop, so handlers without a connection never run it.
import {
  expireMessageScope,
  hasModuleTimers,
  runBetweenMessages,
  runShortTimers,
  runUntil,
  setSockets,
  startTimeout,
} from "../event-loop.js";
import { runMicrotasks } from "../promise.js";

/** How long an ack waits for a reply that the handler didn't await. Some protocols have no replies. */
const MAX_SILENCE_MILLISECONDS = 1000;
/** A server may send a last message before it closes. But one that floods must not hold up the handler. */
const MAX_EVENTS_BETWEEN_MESSAGES = 8;

let open = [];
/** The servers whose connection has broken since the last ack, and to which no client has connected again. */
const lostServers = new Set();
/** No client reconnected to these while an ack waited, so later acks don't wait for them. */
const abandonedServers = new Set();
const warnings = new Set();

export function warnOnce(text) {
  if (warnings.has(text)) return;
  warnings.add(text);
  console.warn(text);
}

export function noteOpened(connection) {
  setSockets(lifecycle);
  open = [...open, connection];
  lostServers.delete(connection.server);
}

export const noteClosed = (connection) => void (open = open.filter((other) => other !== connection));

export function noteLost({ server }) {
  if (!abandonedServers.has(server)) lostServers.add(server);
}

const hasOutput = (connection) => connection.hasOutput;
const isWaiting = (connection) =>
  (connection.expectsInput || connection.isConnecting) && !connection.isSilent && connection.isReferenced;
/** A client queues its commands while it waits to reconnect. We can't see that queue, or tell which timer is its own. */
const mayReconnect = () => lostServers.size > 0 && hasModuleTimers();
const expectsReplies = () => open.some(isWaiting) || mayReconnect();

function checkConnections() {
  for (const connection of open) {
    for (let count = 0; count < MAX_EVENTS_BETWEEN_MESSAGES && connection.check(); count++) runMicrotasks();
  }
}

/** Waits until no connection expects a reply. Gives up on those whose server has stayed silent. */
function waitForReplies() {
  const waiting = open.filter(isWaiting).map((connection) => [connection, connection.eventCount]);
  let isLate = false;
  const timer = startTimeout(() => (isLate = true), MAX_SILENCE_MILLISECONDS);
  runUntil(() => isLate || !expectsReplies());
  timer.close();
  if (!isLate) return;

  for (const [connection, eventCount] of waiting) {
    if (!isWaiting(connection) || connection.eventCount > eventCount) continue;
    connection.isSilent = true;
    warnOnce(`the handler answered before ${connection.server} had replied; is an \`await\` missing?`);
  }

  if (!mayReconnect()) return;
  for (const server of lostServers) {
    abandonedServers.add(server);
    warnOnce(`the handler answered before a client had reconnected to ${server}; commands without \`await\` may be lost`);
  }
  lostServers.clear();
}

const lifecycle = {
  /** Whether a socket would keep Node running. */
  hasOpen: () => open.some((connection) => connection.isReferenced),

  /** Lets clients notice the connections that have closed. Throws errors that nothing has caught. */
  startMessage: () => runBetweenMessages(checkConnections),

  /** Sends what the handler has written. Before an ack, also completes the commands that it didn't await. */
  finish(isAck) {
    for (;;) {
      if (open.some(hasOutput)) runUntil(() => !open.some(hasOutput));
      else if (isAck && expectsReplies()) waitForReplies();
      else break;
      runShortTimers();
    }
    if (isAck && lostServers.size > 0) lostServers.clear();
  },

  /** The host now drops the instance, unless the call has rejected its message without connecting or writing. */
  endWithoutAck() {
    expireMessageScope();
    // `endMessage` would drop these tasks, and a client could wait for one of them forever.
    runMicrotasks((error) => console.error(error));
  },

  /** For the cases in which ../main.js loads the modules again. */
  abandon() {
    for (const connection of open) connection.abandon();
    lostServers.clear();
    setSockets(undefined);
  },
};

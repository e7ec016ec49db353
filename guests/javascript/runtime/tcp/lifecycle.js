// What happens to connections at the start and the end of a message. ADR 101 has the reasons.
//
// ../main.js reaches this file through `sockets` of the event loop, so handlers without a connection never run it.
import {
  expireMessageScope,
  runBetweenMessages,
  runShortTimers,
  runUntil,
  setSockets,
  startTimeout,
} from "../event-loop.js";
import { hasMicrotasks, runMicrotasks } from "../promise.js";

/** How long an ack waits for a reply that the handler didn't await. Some protocols have no replies. */
const MAX_SILENCE_MILLISECONDS = 1000;
/** A server may send a last message before it closes. But one that floods must not hold up the handler. */
const MAX_EVENTS_BETWEEN_MESSAGES = 8;

let open = [];
/** The servers whose connection has broken, and to which no client has connected since. */
const lostServers = new Set();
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
export const noteLost = (connection) => void lostServers.add(connection.server);

const hasOutput = (connection) => connection.hasOutput;
const isWaiting = (connection) =>
  (connection.expectsInput || connection.isConnecting) && !connection.isSilent && connection.isReferenced;
const isInterrupted = (connection) =>
  connection.hasOutput || (connection.expectsInput && connection.hasWritten) || connection.listener.hasUnreadInput();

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
  runUntil(() => isLate || !open.some(isWaiting));
  timer.close();

  for (const [connection, eventCount] of waiting) {
    if (!isLate || !isWaiting(connection) || connection.eventCount > eventCount) continue;
    connection.isSilent = true;
    warnOnce(`the handler answered before ${connection.server} had replied; is an \`await\` missing?`);
  }
}

/** Returns false, as the result of `startMessage` or `endWithoutAck`. */
function requestReload(reason) {
  warnOnce(`the handler's modules load again, because ${reason}`);
  return false;
}

const lifecycle = {
  /** Whether a socket would keep Node running. */
  hasOpen: () => open.some((connection) => connection.isReferenced),

  /** Lets clients notice the connections that have closed. Returns whether the modules can handle another message. */
  startMessage() {
    try {
      runBetweenMessages(checkConnections);
      return true;
    } catch (error) {
      // Node would exit, and be restarted.
      return requestReload(`nothing caught an error between two messages: ${error?.message ?? error}`);
    }
  },

  /** Sends what the handler has written. Before an ack, also completes the commands that it didn't await. */
  finish(isAck) {
    for (;;) {
      if (open.some(hasOutput)) runUntil(() => !open.some(hasOutput));
      else if (isAck && open.some(isWaiting)) waitForReplies();
      else return;
      runShortTimers();
    }
  },

  /** The host now closes the connections. Returns whether the modules can handle another message. */
  endWithoutAck() {
    expireMessageScope();
    // A client would send its unanswered commands again, or pass their replies to the next message.
    if (open.some(isInterrupted) || hasMicrotasks()) return requestReload("a call failed while it used a socket");
    // Some clients never reconnect, so all further messages would fail too.
    if (lostServers.size > 0)
      return requestReload(`a call failed, and no client had reconnected to ${[...lostServers].join(", ")}`);
    return true;
  },

  abandon() {
    for (const connection of open) connection.abandon();
    lostServers.clear();
    setSockets(undefined);
  },
};

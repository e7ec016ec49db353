// Looks after TCP connections at the start and the end of each message. At the start, client libraries get the input
// that arrived while the instance was frozen. At the end, an ack waits for their unfinished commands, which could
// otherwise be lost. ADR 101 has the reasons.
//
// The "last call" is one without a message, which the host makes before it ends the instance.
//
// The engine reaches this file through `sockets` of the event loop, so handlers without a connection never run it.
import host from "pumphouse:background/work@1.0.0";

import { runTasks, runUntil, setSockets } from "../../../engine/event-loop.js";
import { backgroundTimeLeft, isLastCall, runShortTimers, runWithin, timeLeft } from "../../../engine/life-cycle.js";
import { isOwnWork } from "../../../engine/owners.js";
import { trackPromises, unsettled } from "../../../engine/promise.js";
import { hasShortTimers, hasTimersBetween, lastTimerId } from "../../../engine/timers.js";
import { hasPendingCommands } from "./commands.js";

// A pending promise is our sign of an unfinished command (see commands.js). Track promises from when this file loads,
// and not from the first connection, because a client creates the promise of its first command before it connects.
trackPromises(isOwnWork);

/** How long an ack waits for a server if no command seems to depend on it. Some protocols have no replies. */
const MAX_SILENCE_MILLISECONDS = 1000;
/**
 * Limits the reads from one connection at the start of a call. We need several, because a server may send a last
 * message before it closes. But a server that floods us must not hold up the handler.
 */
const MAX_EVENTS_BETWEEN_MESSAGES = 8;

let open = [];
/**
 * `{ server, timerId }` for each broken connection that no new one has replaced. `timerId` is the `lastTimerId` at the
 * time when it broke.
 */
let losses = [];
/**
 * The servers that didn't answer while an ack waited. Until such a server sends something, later acks wait for it only
 * if we know of a pending command.
 */
const silentServers = new Set();
/** The servers that have sent something since `waitForServers` started. */
const activeServers = new Set();
/** Whether this message's ack has found a command that waits for a server. */
let hasFoundCommand = false;
/**
 * Whether an ack has given up on a promise that didn't seem to wait for any server. Some promises never settle, so from
 * then on, a pending promise alone doesn't delay an ack.
 */
let hasStrayPromises = false;
const warnings = new Set();

export function warnOnce(text) {
  if (warnings.has(text)) return;
  warnings.add(text);
  console.warn(text);
}

export function noteOpened(connection) {
  setSockets(lifecycle);
  open = [...open, connection];
  const at = losses.findLastIndex(({ server }) => server === connection.server);
  // If several clients lost a connection to this server, we can't tell which has reconnected. We remove the newest
  // loss, which is the safe choice. `mayReconnect` counts every timer that was started since a loss, so an older loss
  // still covers the other clients' timers.
  if (at >= 0) losses.splice(at, 1);
}

export const noteClosed = (connection) => void (open = open.filter((other) => other !== connection));

export const noteLost = ({ server }) => void losses.push({ server, timerId: lastTimerId });

export function noteInput(server) {
  activeServers.add(server);
  silentServers.delete(server);
}

const hasOutput = (connection) => connection.hasOutput;
const isActive = (connection) => connection.expectsInput || connection.isConnecting || connection.hasOutput;
const needsServer = (connection) => connection.needsServer;
const isWaiting = (connection) => connection.isWaiting;
/**
 * Whether the client of a lost connection may be waiting to reconnect, with commands in its queue. We can't tell which
 * timer is the client's, so any timer that was started since the loss counts.
 */
const mayReconnect = ({ timerId }) => hasTimersBetween(timerId, Infinity);

/** The servers that owe a reply, or to which a client is about to reconnect. */
const listAwaitedServers = () =>
  [...open.filter(isWaiting), ...losses.filter(mayReconnect)].map(({ server }) => server);

/** Whether acknowledging now could lose a command. */
function mustWait() {
  const waiting = open.filter(needsServer);
  if (waiting.some((connection) => connection.isInDialogue)) return true;
  if (!hasPendingCommands()) return false;

  // Once we have found a command, we wait until the promises settle. Input alone doesn't end the wait, because a reply
  // may come in parts.
  if (waiting.length > 0 || losses.some(mayReconnect)) hasFoundCommand = true;
  return hasFoundCommand || hasShortTimers();
}

function shouldWait() {
  if (mustWait() || (!hasStrayPromises && hasPendingCommands())) return true;
  return listAwaitedServers().some((server) => !silentServers.has(server));
}

/** Lets clients notice the replies that have arrived, and the connections that have closed. */
function readInput() {
  const connections = open;
  for (let at = 0; at < connections.length; at++) {
    const connection = connections[at];
    connection.isOpenedByMessage = false;
    for (let count = 0; count < MAX_EVENTS_BETWEEN_MESSAGES && connection.check(); count++) runTasks();
  }
}

/** Waits for a limited time. Then gives up on silent servers, unless that could lose a command. */
function waitForServers() {
  const remaining = timeLeft();
  const isLastWait = remaining <= MAX_SILENCE_MILLISECONDS;
  const awaited = listAwaitedServers();
  activeServers.clear();

  // The last call waits longer, because nothing could read a late reply after it.
  const patience = isLastCall && open.some(needsServer) ? backgroundTimeLeft() : MAX_SILENCE_MILLISECONDS;
  if (runWithin(Math.min(remaining, patience), () => !shouldWait())) return;

  const servers = [...new Set(listAwaitedServers())];
  if (mustWait()) {
    if (!isLastWait) return;
    throw new Error(
      `the handler answered, but a command for ${servers.join(" or ") || "a socket"} didn't finish before the deadline; ` +
        "`await` it, with the client's timeout if it may fail, or call unref() on a socket that gets no replies",
    );
  }

  if (hasPendingCommands()) {
    hasStrayPromises = true;
    warnOnce("the handler answered before one of its promises had settled; is an `await` missing?");
  }
  for (const server of servers) {
    if (!isLastWait && (activeServers.has(server) || !awaited.includes(server))) continue;
    silentServers.add(server);
    if (!isLastCall)
      warnOnce(`the handler answered while ${server} was silent or unreachable; is an \`await\` missing?`);
  }
}

const lifecycle = {
  /** Whether a socket would keep Node running. */
  hasOpen: () => open.some((connection) => connection.isReferenced),

  isReconnecting: () => losses.some(mayReconnect),

  readInput,

  /** The last call gives every server another chance. */
  startLastCall: () => silentServers.clear(),

  /**
   * Reports the commands that never got their reply. We skip servers that have never sent anything, because their
   * protocol may have no replies.
   */
  endLastCall() {
    for (const { server } of open.filter((connection) => connection.needsServer && connection.hasReceived)) {
      host.reportFailure(`a command was cut off, because ${server} hadn't answered when the instance ended`);
    }
  },

  /** Sends what the handler has written. Before an ack, also completes the commands that it didn't await. */
  finish(isAck) {
    if (unsettled.size === 0 && losses.length === 0 && !open.some(isActive)) return;

    hasFoundCommand = false;
    for (;;) {
      if (open.some(hasOutput)) {
        const isSent = () => !open.some(hasOutput);
        // Without an ack, the message is retried or rejected anyway, so we wait only briefly. Missing the deadline
        // would replace the handler's own answer with a timeout.
        if (isAck) runUntil(isSent);
        else if (!runWithin(Math.min(timeLeft(), MAX_SILENCE_MILLISECONDS), isSent)) break;
      } else if (isAck && shouldWait()) {
        waitForServers();
      } else {
        break;
      }
      runShortTimers();
    }
    losses = losses.filter(mayReconnect);
  },

  /** Closes all connections silently, before another attempt to load the handler's modules. */
  abandon() {
    for (const connection of open) connection.abandon();
    losses = [];
    setSockets(undefined);
  },
};

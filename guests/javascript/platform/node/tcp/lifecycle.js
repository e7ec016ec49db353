// What happens to connections at the start and the end of a message. ADR 101 has the reasons.
//
// The engine reaches this file through `sockets` of the event loop, so handlers without a connection never run it.
import host from "pumphouse:background/work@1.0.0";

import { runTasks, runUntil, setSockets } from "../../../engine/event-loop.js";
import { backgroundTimeLeft, isLastCall, runShortTimers, runWithin, timeLeft } from "../../../engine/life-cycle.js";
import { isOwnWork } from "../../../engine/owners.js";
import { trackPromises, unsettled } from "../../../engine/promise.js";
import { hasShortTimers, hasTimersBetween, lastTimerId } from "../../../engine/timers.js";
import { hasPendingCommands } from "./commands.js";

// A client creates the promise of its first command before it connects.
trackPromises(isOwnWork);

/** How long an ack waits for a server if no command seems to depend on it. Some protocols have no replies. */
const MAX_SILENCE_MILLISECONDS = 1000;
/** A server may send a last message before it closes. But one that floods must not hold up the handler. */
const MAX_EVENTS_BETWEEN_MESSAGES = 8;

let open = [];
/** Has `{ server, timerId }` for each broken connection that no new one has replaced. `timerId` tells when it broke. */
let losses = [];
/** These servers didn't answer while an ack waited. Until they send something, later acks wait only for known commands. */
const silentServers = new Set();
/** The servers that have sent something since `waitForServers` started. */
const activeServers = new Set();
/** Whether this message's ack has found a command that waits for a server. */
let hasFoundCommand = false;
/** Whether an ack has given up on a promise that no server seemed to owe. Some promises never settle. */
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
  // Of several clients, we don't know which one this is. The oldest loss covers the timers of all the others.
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
/** A client queues its commands while it waits to reconnect. We can't tell which timer is its own. */
const mayReconnect = ({ timerId }) => hasTimersBetween(timerId, Infinity);

/** The servers that owe a reply, or to which a client is about to reconnect. */
const listAwaitedServers = () =>
  [...open.filter(isWaiting), ...losses.filter(mayReconnect)].map(({ server }) => server);

/** Whether an ack could lose a command. */
function mustWait() {
  const waiting = open.filter(needsServer);
  if (waiting.some((connection) => connection.isInDialogue)) return true;
  if (!hasPendingCommands()) return false;

  // Replies may come in parts, so input doesn't end the wait. Only the promises do.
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

  // After the last call, nothing could read a late reply.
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

  /** A server that has never sent anything may have a protocol without replies. */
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
        // Without an ack, the message comes again. A missed deadline would hide the handler's own answer.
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

  /** For another attempt to load the modules. */
  abandon() {
    for (const connection of open) connection.abandon();
    losses = [];
    setSockets(undefined);
  },
};

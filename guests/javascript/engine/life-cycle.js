// Decides how long the event loop runs in each call. The instance is frozen between calls. Work that the current
// message has started is its "own" work, and the rest is background work (see owners.js). The "last call" is one
// without a message, which the host makes before it ends the instance.
//
// The rules are the same for all kinds of functions, and for Python and Go. ADR 118 has the reasons.
//
// 1. A call starts with the background work that has become due.
// 2. After the handler's answer, the call finishes the work that is under way. It doesn't wait for timers.
// 3. The last call waits for the timers that are due soon, and runs the exit hooks.
import lambda from "pumphouse:aws/lambda@1.0.0";
import host from "pumphouse:background/work@1.0.0";

import { process } from "../platform/node/process.js";
import { fireDueTimers, openResources, requests, runTasks, runUntil, sockets } from "./event-loop.js";
import { enterMessage, enterModules, isSocketScope, lastMessage, leaveMessage } from "./owners.js";
import { dropMicrotasks, hasMicrotasks, unsettled } from "./promise.js";
import { hasShortTimers, isShort, lastTimerId, now, ownTimers, setTimeout, timers } from "./timers.js";

/** Limits `runShortTimers`, because each timer may start another. */
const MAX_SHORT_TIMER_ROUNDS = 1000;
/**
 * `runShortTimers` stops sooner for the timers of background work. A chain of those may be an endless loop, which would
 * slow down every call.
 */
const MAX_BACKGROUND_ROUNDS = 3;
/** How long a call waits for requests that an ack doesn't depend on. */
const MAX_BACKGROUND_MILLISECONDS = 5000;
/**
 * If a background GET is still open when a call ends, it is probably a long poll. For this long afterwards, calls don't
 * wait for background GETs to that server.
 */
const LONG_POLL_MILLISECONDS = 60_000;
/** We stop waiting this long before the deadline, so that our error, which has advice, precedes the host's timeout. */
const DEADLINE_MARGIN_MILLISECONDS = 250;
/**
 * Limits the search in `reportNextDue`. That runs for each message, and a cache may have thousands of timers with
 * `unref()`.
 */
const MAX_SEARCHED_TIMERS = 64;
/** The events of `process` that the last call emits. */
const EXIT_EVENTS = ["SIGTERM", "beforeExit", "exit"];

/** The due time that `reportNextDue` last sent to the host, or undefined for none. */
let reportedDue;
/** Maps each server with a suspected long poll to the time at which calls start to wait for its GETs again. */
const longPollEnds = new Map();

export let isLastCall = false;
/** The number of the latest message that wasn't acknowledged. */
export let failedMessage;

/** The milliseconds that the call may still wait. */
export function timeLeft() {
  const untilDeadline = Number(lambda.getContext().remainingMilliseconds);
  return Math.max(untilDeadline - DEADLINE_MARGIN_MILLISECONDS, untilDeadline / 2);
}

/** The milliseconds that the call may wait for work that an ack doesn't depend on. */
export const backgroundTimeLeft = () => Math.min(MAX_BACKGROUND_MILLISECONDS, timeLeft() / 2);

/** Like `runUntil`, but returns false after this many milliseconds. */
export function runWithin(milliseconds, isDone, mayFire) {
  let isLate = false;
  const limit = setTimeout(() => (isLate = true), milliseconds).unref();
  try {
    runUntil(() => isLate || isDone(), mayFire && ((timer) => timer === limit || mayFire(timer)));
  } finally {
    limit.close();
  }
  return isDone();
}

/** Forgets the work of an earlier attempt to load the modules. */
export function startLoading() {
  sockets?.abandon();
  dropMicrotasks();
  timers.length = 0;
  enterModules();
}

/** Catches up with what has happened since the last call. Otherwise the handler could see an expired cache entry. */
export function runDueWork() {
  leaveMessage();
  if (ownTimers.size > 0) ownTimers.clear();
  if (unsettled.size > 0) unsettled.clear();
  // Read input before timers fire. Otherwise a timeout would fire although its reply has long arrived.
  sockets?.readInput();
  if (sockets || hasMicrotasks()) runTasks();
  if (timers.length > 0) fireDueTimers();
}

/** Runs the timers that have no real delay. Libraries often write a command or release a lock in one. */
export function runShortTimers() {
  runTasks();
  for (let round = 0; round < MAX_SHORT_TIMER_ROUNDS && hasShortTimers(); round++) {
    const lastId = lastTimerId;
    const isInRound = (timer) => timer.id <= lastId && (round < MAX_BACKGROUND_ROUNDS || ownTimers.has(timer));
    if (!hasShortTimers(isInRound)) return;
    runUntil(() => !hasShortTimers(isInRound));
  }
}

/**
 * Finishes the work that is under way after the handler's answer: tasks that are ready to run, requests, and the
 * commands of sockets. Before an ack, the message's own requests must finish. Others get a limited time.
 */
export function finishWork(isAck) {
  if (!isAck) failedMessage = lastMessage();
  let end;
  for (;;) {
    runShortTimers();
    sockets?.finish(isAck);
    if (!hasAwaitedRequests()) return;

    if (isAck && findOwnRequest()) {
      waitForOwnRequests();
      continue;
    }
    end ??= now() + backgroundTimeLeft();
    if (now() >= end) return cutOffRequests();
    waitForOtherRequests(end);
  }
}

/**
 * Whether a request probably comes from a client that polls. Such a client starts its next request immediately, so
 * waiting for its requests would delay every answer.
 */
const isLongPoll = (request) => request.method === "GET" && longPollEnds.get(request.server) > now();

const isAwaited = (request) => request.isUnderWay && (request.isOwn || !isLongPoll(request));
const hasAwaitedRequests = () => requests.size > 0 && requests.values().some(isAwaited);
const findOwnRequest = () => requests.values().find((request) => request.isOwn && request.isUnderWay);

/**
 * Waits for the message's own requests, and throws if the deadline comes first. Intervals don't fire during this wait.
 * Otherwise an interval that the message has started could keep starting new requests.
 */
function waitForOwnRequests() {
  const mayFire = (timer) => !timer.repeats;
  if (runWithin(timeLeft(), () => !findOwnRequest(), mayFire)) return;
  const request = findOwnRequest();
  request.cutOff();
  throw new Error(
    `the handler answered, but its request to ${request.server} didn't finish before the deadline; ` +
      "`await` it, or give it a timeout",
  );
}

/**
 * Waits until the time `end` for requests that an ack doesn't depend on. Intervals and newly started timers with a real
 * delay don't fire during this wait. Otherwise they could start one request after another.
 */
function waitForOtherRequests(end) {
  const start = now();
  const lastId = lastTimerId;
  const mayFire = (timer) => isShort(timer) || (!timer.repeats && timer.id <= lastId);
  runWithin(end - start, () => !hasAwaitedRequests(), mayFire);

  // Restart the intervals whose whole period has passed during the wait. If a server is slower than the interval that
  // calls it, that interval would otherwise be due again in every call, and make every call wait.
  const waited = now() - start;
  const dueTimers = [];
  for (let at = 0; at < timers.length && timers[at].due <= start + waited; at++) dueTimers.push(timers[at]);
  for (const timer of dueTimers) if (timer.repeats && timer.delay <= waited) timer.refresh();
}

function cutOffRequests() {
  for (const request of requests) {
    // Report only background requests. The message's own requests can still be open only if the message wasn't
    // acknowledged, so their loss needs no report.
    if (request.isUnderWay && !request.isOwn) {
      host.reportFailure(`a request to ${request.server} was cut off, because no call could wait that long for it`);
      if (request.method === "GET" && !isLongPoll(request)) {
        longPollEnds.set(request.server, now() + LONG_POLL_MILLISECONDS);
      }
    }
    request.cutOff();
  }
}

/** Ends what the host doesn't keep between calls. Timers and promises stay. */
export function endCall() {
  if (requests.size > 0) cutOffRequests();
  if (openResources.size > 0) for (const resource of openResources) resource.close();
  if (isLastCall) sockets?.endLastCall();
  reportNextDue();
}

/** Whether the last message has left a timer or an exit hook. */
export const hasBackgroundWork = () => reportedDue !== undefined;

const hasExitHook = () => process._eventsCount > 0 && EXIT_EVENTS.some((name) => process.listenerCount(name) > 0);

/**
 * Tells the host when the next timer is due. An exit hook counts as due now. If the instance ends without a last call,
 * the host can then report that this work was lost. We skip the timers of socket clients, which are probably heartbeats.
 */
function reportNextDue() {
  let due = hasExitHook() ? 0 : undefined;
  for (let at = 0; at < timers.length && at < MAX_SEARCHED_TIMERS && due === undefined; at++) {
    if (timers[at].isReferenced && !isSocketScope(timers[at].scope)) due = timers[at].due;
  }
  if (due === reportedDue) return;

  reportedDue = due;
  host.setNextDue(due === undefined ? null : BigInt(Math.max(Math.ceil(due - now()), 0)));
}

export function startLastCall() {
  isLastCall = true;
  sockets?.startLastCall();
}

/**
 * The first part of the last call: waits for the timers that are due within this many milliseconds. We wait for a timer
 * with `unref()` only if it is already pending, and only until it has fired once. So it can flush a buffer, but can't
 * keep the instance running.
 */
export function finishTimers(milliseconds) {
  const start = now();
  const isInFirstTurn = (timer) => timer.due - timer.delay <= start;
  runUntilFired((timer) => timer.due <= start + milliseconds && (timer.isReferenced || isInFirstTurn(timer)));
}

/**
 * The second part of the last call: runs exit listeners through `emit`, which returns whether there were any. Then it
 * waits for pending requests and one-time timers, because a listener may have started work, or told a running task to
 * finish.
 */
export function runExitHook(emit) {
  enterMessage();
  ownTimers.clear();
  if (!emit()) return;

  const end = now() + timeLeft() / 2;
  runUntilFired((timer) => timer.due <= end && timer.isReferenced && !timer.repeats);
}

function runUntilFired(mustFire) {
  do {
    runUntil(() => !timers.some(mustFire));
    finishWork(true);
  } while (timers.some(mustFire));
}

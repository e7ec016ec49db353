// The event loop, which QuickJS lacks. Start with `runUntil`.
//
// An instance has one loop for its whole life. Unlike Node's, it runs only during a call from the host. life-cycle.js
// decides how long it runs in each.
//
// A pollable is a handle that becomes ready when something has happened in the host, such as the arrival of a response.
// A scope records which message a callback works for (see owners.js). The current message's work is its "own" work, and
// the rest is background work. The "last call" is the one that the host makes before it ends the instance.
import clock from "wasi:clocks/monotonic-clock@0.2.12";
import io from "wasi:io/poll@0.2.12";

import { isOwnWork, isSocketScope, reportUncaught, scopeForSocket } from "./owners.js";
import { runMicrotasks, scope, unhandled } from "./promise.js";
import { expire, hasOwnTimers, lastTimerId, now, ownTimers, timers } from "./timers.js";

/** Maps each pollable that we wait for to `{ callback, canBlock }`. See `watch`. */
const watchers = new Map();
/**
 * A pollable that becomes ready at the time `alarmDue`, so that a poll ends when a timer is due. We keep it after its
 * timer is cleared, even for later messages. Most timers are timeouts that never fire, and each is due later than the
 * previous one. An alarm that is too early only makes the loop check again. So one alarm serves many timers, which
 * saves calls of the host.
 */
let alarm;
let alarmDue = Infinity;
/** Whether the last step of the loop ran a callback of `setImmediate` without polling the host. */
let hasSkippedPoll = false;

/** `process.exit()` throws this error in the last call. It ends the loop, even if background work throws it. */
export class Exit extends Error {
  constructor(code) {
    super(`process.exit(${code}) was called`);
    this.code = code;
  }
}

/** The open HTTP requests (see ../platform/web/http/exchange.js). The host aborts them when their call ends. */
export const requests = new Set();
/**
 * Other objects that must not outlive the call. `endCall` calls their `close`. The SQL session also has `stopWaiting`
 * and `checkAck`.
 */
export const openResources = new Set();

/**
 * The hooks for TCP connections from ../platform/node/tcp/lifecycle.js. Undefined until the handler opens a connection.
 */
export let sockets;
export const setSockets = (value) => void (sockets = value);

/**
 * Calls back once, when the pollable is ready. `canBlock` says that the callback can do the waiting itself. If there is
 * nothing else to wait for, we then call it immediately, which saves a call of the host.
 */
export const watch = (pollable, callback, canBlock) => void watchers.set(pollable, { callback, canBlock });

export function dropPollable(pollable) {
  watchers.delete(pollable);
  pollable[Symbol.dispose]();
}

const hasRequests = () => requests.size > 0 && requests.values().some((request) => request.isUnderWay);

/**
 * Whether the message has nothing left to wait for. While a socket is open, the message's timers don't count, because
 * they may be a client's endless heartbeats.
 */
export const isIdle = () => !hasRequests() && (!hasOwnTimers() || sockets?.hasOpen() === true);

/**
 * Runs the loop until `isDone()`, and returns true. Returns false if there is nothing left to wait for before then.
 * Throws the current message's uncaught errors and unhandled rejections.
 *
 * If `mayFire` is given, only the timers for which it returns true fire. The others stay pending.
 */
export function runUntil(isDone, mayFire) {
  for (;;) {
    runTasks();
    if (isDone()) return true;
    if (openResources.size > 0 && breakDeadlock()) continue;

    const timer = findNextTimer(mayFire);
    if (timer) waitWithTimer(timer, mayFire);
    else if (watchers.size === 1) waitForOnlyWatcher();
    else if (watchers.size > 1) poll();
    else return false;
  }
}

const findNextTimer = (mayFire) => (mayFire ? timers.find(mayFire) : timers[0]);

/** Runs the microtasks, and deals with the errors that nothing has caught. */
export function runTasks() {
  runMicrotasks(onUncaught);
  if (unhandled.size === 0) return;
  for (const [promise, rejection] of unhandled) {
    unhandled.delete(promise);
    scope.current = rejection.scope;
    onUncaught(rejection.error);
  }
}

/**
 * Fails the call if the current message's work has thrown the error, and otherwise only reports it. An error in a
 * socket's callbacks fails the call too: it has probably broken the client, and the host then replaces the instance.
 */
function onUncaught(error) {
  if (isOwnWork() || isSocketScope(scope.current) || error instanceof Exit) throw error;
  reportUncaught(error);
}

/**
 * If nothing else can happen, SQL statements that wait for another client's transaction would wait forever. This runs
 * one of them, and returns whether there was one.
 */
const breakDeadlock = () =>
  watchers.size === 0 &&
  !hasOwnTimers() &&
  !sockets?.isReconnecting() &&
  [...openResources].some((resource) => resource.stopWaiting?.());

function waitForOnlyWatcher() {
  hasSkippedPoll = false;
  const pollable = watchers.keys().next().value;
  const { callback, canBlock } = watchers.get(pollable);
  watchers.clear();
  if (!canBlock) pollable.block();
  runCallback(callback);
}

/** Runs a watcher's callback. We don't restore a scope here, because each callback sets its own. */
function runCallback(callback) {
  try {
    callback();
  } catch (error) {
    onUncaught(error);
  }
}

/** Waits until a pollable is ready, but no longer than until the timer is due, and runs the callbacks. */
function waitWithTimer(timer, mayFire) {
  if (sockets) {
    // Clients write each command in a `setImmediate`, and a poll before each would be slow. So we poll only before
    // every other `setImmediate` callback, which is enough to receive input.
    hasSkippedPoll = timer.delay === 0 && !hasSkippedPoll;
    if (hasSkippedPoll) return fire(timer);
  }
  if (alarmDue > timer.due) {
    const wait = Math.max(Math.ceil(timer.due - now()), 0);
    // With watchers, we poll the host even if the timer is already due. Otherwise a busy interval would keep responses
    // from arriving.
    if (wait === 0 && watchers.size === 0) return fire(timer);
    clearAlarm();
    alarm = clock.subscribeDuration(BigInt(wait) * 1_000_000n);
    alarmDue = timer.due;
  }
  if (!poll(alarm)) return;

  clearAlarm();
  runTasks();
  // Check again before firing. The alarm may have been set for an older timer. And a callback may have cleared this
  // timer, or started one that is due earlier.
  if (findNextTimer(mayFire) === timer && timer.due <= now()) fire(timer);
}

function clearAlarm() {
  alarm?.[Symbol.dispose]();
  alarm = undefined;
  alarmDue = Infinity;
}

/**
 * Blocks until a watched pollable is ready, and runs the callbacks. The optional `timerPollable` also ends the wait.
 * Returns whether that one is ready.
 */
function poll(timerPollable) {
  const pollables = [...watchers.keys()];
  if (timerPollable) pollables.push(timerPollable);
  const ready = io.poll(pollables);

  let isTimerReady = false;
  for (let at = 0; at < ready.length; at++) {
    const pollable = pollables[ready[at]];
    const watcher = watchers.get(pollable);
    // An earlier callback may have dropped it.
    if (watchers.delete(pollable)) runCallback(watcher.callback);
    else if (pollable === timerPollable) isTimerReady = true;
  }
  return isTimerReady;
}

/** Fires the timers that are due now, but not those that become due meanwhile. */
export function fireDueTimers() {
  const start = now();
  const lastId = lastTimerId;
  while (timers[0]?.due <= start && timers[0].id <= lastId) {
    fire(timers[0]);
    runTasks();
  }
}

function fire(timer) {
  const isOwn = ownTimers.has(timer);
  expire(timer);
  // The callbacks for a socket's input work for whichever message is current, and their timers inherit that scope. If
  // such a timer outlives its message, it becomes background work, so that it can't act for a later message.
  scope.current = !isOwn && isSocketScope(timer.scope) ? scopeForSocket(timer.scope) : timer.scope;
  try {
    timer.callback(...timer.values);
  } catch (error) {
    if (isOwn || error instanceof Exit) throw error;
    reportUncaught(error);
  }
}

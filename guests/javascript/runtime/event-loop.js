// The event loop, and timers such as `setTimeout`. QuickJS has neither. Start with `runUntil`.
//
// Unlike Node's loop, this one runs only during a call from the host, and one instance handles many messages. So each
// timer remembers the message that started it, and `endMessage` removes what must not disturb the next one.
//
// A pollable is a handle that becomes ready when something has happened in the host, such as the arrival of a response.
import clock from "wasi:clocks/monotonic-clock@0.2.12";
import io from "wasi:io/poll@0.2.12";

import { dropMicrotasks, runMicrotasks, scope, unhandled } from "./promise.js";
import { throwIfBuilding } from "./snapshot.js";

/** The engine's clock, in milliseconds. We keep it here, because globals.js replaces `performance`. */
export const now = performance.now.bind(performance);

/** The value of `currentMessage` while the handler's modules load. */
const LOADING = 0;
/** Limits `runShortTimers`, because each timer may start another. */
const MAX_SHORT_TIMER_ROUNDS = 20;

/** Sorted by the time when they are due. */
let timers = [];
let lastTimerId = 0;
/** The host's pollables, each with the function to call when it's ready. */
const watchers = new Map();
/**
 * Small POST requests that haven't started yet. http/shortcut.js can send them faster, but blocks the loop. So they
 * wait here until the handler's code has nothing more to run. The loop then knows whether blocking would delay other
 * work, and calls their `start(mayBlock)`.
 */
export const unsentRequests = [];
/**
 * Objects whose handles or state must not outlive the message. `endMessage` calls their `close`. The session of
 * sql/session.js also has `failWaiting` and `checkAck`.
 */
export const openResources = new Set();

let messageCount = 0;
/** The number of the message that is being handled, from 1 on. */
let currentMessage = LOADING;

export const isLoading = () => currentMessage === LOADING;

/**
 * Refuses publishing and SQL in a module's top-level code. That code runs during an instance's first message, so the
 * outcome of that unrelated message would commit or drop its effects.
 */
export function throwIfLoading(caller) {
  if (isLoading()) throw new Error(`${caller} can't be called while modules load; call it in the handler's function`);
}

/** Like Node's `Timeout`. After `unref()`, a timer still fires, but doesn't count as unfinished work. */
export class Timer {
  constructor(callback, delay, values, repeats) {
    if (typeof callback !== "function") throw new TypeError("a timer's callback must be a function");
    throwIfBuilding();
    this.id = ++lastTimerId;
    this.callback = callback;
    this.delay = delay;
    this.values = values;
    this.repeats = repeats;
    this.scope = scope.current;
    this.message = currentMessage;
    this.isReferenced = true;
    this.refresh();
  }

  refresh() {
    if (this.isCleared) return this;
    this.#remove();
    this.due = now() + this.delay;
    let at = timers.length;
    while (at > 0 && timers[at - 1].due > this.due) at--;
    timers.splice(at, 0, this);
    return this;
  }

  close() {
    this.isCleared = true;
    this.#remove();
    return this;
  }

  #remove() {
    const at = this.due === undefined ? -1 : timers.indexOf(this);
    if (at >= 0) timers.splice(at, 1);
  }

  ref() {
    this.isReferenced = true;
    return this;
  }

  unref() {
    this.isReferenced = false;
    return this;
  }

  hasRef() {
    return this.isReferenced;
  }

  [Symbol.toPrimitive]() {
    return this.id;
  }
}

/** As in Node, an invalid or huge delay becomes 1 ms. */
const toDelay = (delay) => (delay >= 1 && delay < 2 ** 31 ? Math.trunc(delay) : 1);

export const setTimeout = (callback, delay, ...values) => new Timer(callback, toDelay(delay), values, false);
export const setInterval = (callback, delay, ...values) => new Timer(callback, toDelay(delay), values, true);
export const setImmediate = (callback, ...values) => new Timer(callback, 0, values, false);

/** Takes a timer or its ID. */
export const clearTimeout = (timer) => {
  const found = timer instanceof Timer ? timer : timers.find(({ id }) => id === Number(timer));
  found?.close();
};

/**
 * Starts a timer that limits another operation, as for `AbortSignal.timeout()` or a request's timeout. Like any timer
 * with `unref()`, it doesn't count as unfinished work. Unlike the others, `endMessage` removes it, so that it can't
 * fire during a later message.
 */
export function startTimeout(callback, delay) {
  const timer = setTimeout(callback, delay).unref();
  timer.isTimeout = true;
  return timer;
}

/** Calls back once, when the pollable is ready. The caller must `unwatch` it before dropping it. */
export const watch = (pollable, callback) => void watchers.set(pollable, callback);
export const unwatch = (pollable) => void watchers.delete(pollable);

const belongsToMessage = (timer) => timer.isReferenced && timer.message === currentMessage;

export const hasTimers = () => timers.length > 0 && timers.some(belongsToMessage);

/** Whether a module waits for a timer that it started while it loaded. */
export const hasModuleTimers = () =>
  timers.some((timer) => timer.message === LOADING && timer.isReferenced && !timer.repeats);

const hasRequests = () => watchers.size > 0 || unsentRequests.length > 0;

/** Whether the message has nothing left to wait for. */
export const isIdle = () => !hasRequests() && !hasTimers();

/**
 * Runs the loop until `isDone()`, and returns true. Returns false if nothing is left that could make it so. Throws
 * errors that nothing has caught, also those of promises.
 */
export function runUntil(isDone) {
  for (;;) {
    runMicrotasks();
    if (unhandled.size > 0) throw unhandled.values().next().value;
    if (isDone()) return true;

    if (unsentRequests.length > 0) sendNextRequest();
    else if (breakDeadlock()) continue;
    else if (timers.length > 0 || watchers.size > 0) runNextEvent();
    else return false;
  }
}

/**
 * If nothing else can happen, SQL statements that wait for another client's transaction would wait forever. This makes
 * them fail with an explanation, and returns whether there were any.
 */
const breakDeadlock = () =>
  openResources.size > 0 && isIdle() && [...openResources].some((resource) => resource.failWaiting?.());

function sendNextRequest() {
  // Unlike `hasTimers`, this includes timers with `unref()`. They may be timeouts, which can't fire while we block.
  const hasOwnTimers = timers.length > 0 && timers.some((timer) => timer.message === currentMessage);
  const mayBlock = unsentRequests.length === 1 && watchers.size === 0 && !hasOwnTimers;
  unsentRequests.shift().start(mayBlock);
}

/** Waits until a pollable is ready or the first timer is due, and runs the callbacks. */
function runNextEvent() {
  if (timers.length === 0) return poll();

  const timer = timers[0];
  const wait = Math.max(Math.ceil(timer.due - now()), 0);
  if (wait > 0 || watchers.size > 0) {
    // We ask the host even if the timer is already due. Otherwise a busy interval would keep responses from arriving.
    poll(clock.subscribeDuration(BigInt(wait) * 1_000_000n));
    runMicrotasks();
  }
  // A callback may have cleared the timer, or started an earlier one.
  if (timers[0] === timer && timer.due <= now()) fire(timers.shift());
}

/** Blocks until a pollable is ready, and runs the callbacks. `alarm` is an optional pollable that limits the wait. */
function poll(alarm) {
  const pollables = [...watchers.keys()];
  if (alarm) pollables.push(alarm);
  // The indexes of the ready pollables. For a single one, `block` does the same as `io.poll` without passing lists.
  let ready = [0];
  if (pollables.length === 1) pollables[0].block();
  else ready = io.poll(pollables);
  alarm?.[Symbol.dispose]();

  for (let at = 0; at < ready.length; at++) {
    const pollable = pollables[ready[at]];
    const callback = watchers.get(pollable);
    // It isn't there if it is the alarm, or if an earlier callback has unwatched it.
    if (watchers.delete(pollable)) callback();
  }
}

function fire(timer) {
  if (timer.repeats) timer.refresh();
  scope.current = timer.scope;
  try {
    timer.callback(...timer.values);
  } catch (error) {
    // The current message must not fail because of a timer that it didn't start.
    if (timer.message === currentMessage) throw error;
    console.error(error);
  }
}

export function startLoading() {
  timers = [];
  currentMessage = LOADING;
}

/**
 * The loop doesn't run between messages, so this first fires the timers that became due since the last one. Otherwise
 * the handler could see cache entries that a timer should have removed.
 */
export function startMessage() {
  currentMessage = ++messageCount;
  if (timers.length > 0) {
    const start = now();
    while (timers[0]?.due <= start) fire(timers.shift());
  }
  scope.current = undefined;
}

/**
 * Runs the message's timers that have no real delay, after the handler has answered. Libraries often release a lock in
 * one. If `endMessage` removed it, the next message would wait for that lock forever.
 */
export function runShortTimers() {
  if (timers.length === 0) return;

  let rounds = MAX_SHORT_TIMER_ROUNDS;
  const isShort = (timer) => timer.delay <= 1 && !timer.repeats && belongsToMessage(timer);
  runUntil(() => rounds-- === 0 || !timers.some(isShort));
}

/** Completes the requests that nothing awaits, and those that follow from them. */
export function finishRequests() {
  runShortTimers();
  while (hasRequests()) {
    runUntil(() => !hasRequests());
    runShortTimers();
  }
}

/**
 * Ends the message's requests and timers, so that their callbacks don't run during another message.
 *
 * Timers with `unref()` stay, and so do those that modules started while they loaded. Caches expire their entries with
 * such timers, and would otherwise keep them forever.
 */
export function endMessage() {
  if (openResources.size > 0) for (const resource of openResources) resource.close();
  dropMicrotasks();
  unsentRequests.length = 0;
  if (timers.length > 0) timers = timers.filter((timer) => !timer.isTimeout && !belongsToMessage(timer));
}

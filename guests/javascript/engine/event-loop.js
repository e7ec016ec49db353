// The event loop, and timers such as `setTimeout`. QuickJS has neither. Start with `runUntil`.
//
// Unlike Node's loop, this one runs only during a call from the host, and one instance handles many messages. So each
// timer remembers the message that started it, and `endMessage` removes what must not disturb the next one.
//
// A pollable is a handle that becomes ready when something has happened in the host, such as the arrival of a response.
import clock from "wasi:clocks/monotonic-clock@0.2.12";
import io from "wasi:io/poll@0.2.12";

import { dropMicrotasks, noteTimeLimit, runMicrotasks, scope, unhandled } from "./promise.js";
import { throwIfBuilding } from "./snapshot.js";

/** The engine's clock, in milliseconds. We keep it here, because the runtime replaces `performance`. */
export const now = performance.now.bind(performance);

/** The value of `currentMessage` while the handler's modules load. */
const LOADING = 0;
/** Limits `runShortTimers`, because each timer may start another. */
const MAX_SHORT_TIMER_ROUNDS = 20;

/** Sorted by the time when they are due. */
let timers = [];
export let lastTimerId = 0;
/** Maps each pollable that we wait for to `{ callback, canBlock, isSocket }`. See `watch`. */
const watchers = new Map();
/**
 * A pollable that becomes ready at `alarmDue`, to end a wait for a timer. It outlives its timer and its message. Most
 * timers are timeouts that never fire, and each is due later than the last, so one alarm serves many of them.
 */
let alarm;
let alarmDue = Infinity;
/**
 * Objects whose handles or state must not outlive the message. `endMessage` calls their `close`. The SQL session
 * also has `failWaiting` and `checkAck`.
 */
export const openResources = new Set();

let messageCount = 0;
/** The number of the message that is being handled, from 1 on. */
let currentMessage = LOADING;

export const isLoading = () => currentMessage === LOADING;

/** The object of ../platform/node/tcp/lifecycle.js. It is undefined until the handler opens a connection. */
export let sockets;
export const setSockets = (value) => void (sockets = value);

/** Whether the last step of the loop ran a callback of `setImmediate` without asking the host. */
let hasSkippedPoll = false;
export let isBetweenMessages = false;

/**
 * With sockets, a message's work may continue during a later one. We recognize it by its scope, in which this key has
 * the message's number. Until the first socket, all messages share one scope, and we update its number.
 */
const MESSAGE = Symbol("message");
const firstScope = new Map();
let lastRejectedMessage = LOADING;

export const expireMessageScope = () => void (lastRejectedMessage = currentMessage);

/** The current scope, for callbacks that work for whichever message is being handled. */
export const scopeForAllMessages = () => new Map(scope.current).set(MESSAGE, Infinity);
/** The current scope, for a client's housekeeping, such as reconnecting. */
export const scopeForNoMessage = () => new Map(scope.current).set(MESSAGE, undefined);

export const isMessageWork = () => scope.current?.get(MESSAGE) >= currentMessage;

/**
 * Refuses publishing and SQL in a module's top-level code. That code runs during an instance's first message, so the
 * outcome of that unrelated message would commit or drop its effects. The same goes for a rejected message's work.
 */
export function throwIfLoading(caller) {
  if (isLoading()) throw new Error(`${caller} can't be called while modules load; call it in the handler's function`);
  if (sockets && (isBetweenMessages || scope.current?.get(MESSAGE) <= lastRejectedMessage))
    throw new Error(`${caller} can't be called after its message has ended; is an \`await\` missing?`);
}

/** Like Node's `Timeout`. After `unref()`, a timer still fires, but doesn't count as unfinished work. */
export class Timer {
  constructor(callback, delay, values, repeats) {
    if (typeof callback !== "function") throw new TypeError("a timer's callback must be a function");
    throwIfBuilding();
    if (delay > 0) noteTimeLimit();
    this.id = ++lastTimerId;
    this.callback = callback;
    this.delay = delay;
    this.values = values;
    this.repeats = repeats;
    this.scope = scope.current;
    this.message = currentMessage;
    this.isReferenced = true;
    this.#insert();
  }

  refresh() {
    if (this.isCleared) return this;
    this.#remove();
    this.#insert();
    return this;
  }

  #insert() {
    this.due = now() + this.delay;
    let at = timers.length;
    while (at > 0 && timers[at - 1].due > this.due) at--;
    if (at === timers.length) timers.push(this);
    else timers.splice(at, 0, this);
  }

  close() {
    this.isCleared = true;
    this.#remove();
    return this;
  }

  #remove() {
    const at = timers.indexOf(this);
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

/**
 * Calls back once, when the pollable is ready. `canBlock` says that the callback can do the waiting. It is then called
 * early if there is nothing else to wait for, which saves a call of the host.
 */
export const watch = (pollable, callback, canBlock) => void watchers.set(pollable, { callback, canBlock });

/** Like `watch`, but doesn't count as unfinished work, because an idle socket always waits for input. */
export const watchSocket = (pollable, callback) => void watchers.set(pollable, { callback, isSocket: true });

export function dropPollable(pollable) {
  watchers.delete(pollable);
  pollable[Symbol.dispose]();
}

const belongsToMessage = (timer) => timer.isReferenced && timer.message === currentMessage;
const isShort = (timer) => timer.delay <= 1 && !timer.repeats && belongsToMessage(timer);
const outlivesMessage = (timer) => !timer.isTimeout && (sockets !== undefined || !belongsToMessage(timer));

export const hasTimers = () => timers.length > 0 && timers.some(belongsToMessage);

export const hasShortTimers = () => timers.length > 0 && timers.some(isShort);

/** Whether a timer is pending that was started between two values of `lastTimerId`. */
export const hasTimersBetween = (start, end) =>
  timers.some((timer) => timer.id > start && timer.id <= end && timer.isReferenced);

/** Whether a module waits for a timer that it started while it loaded, or a client for one to reconnect. */
export const hasModuleTimers = () =>
  timers.some((timer) => (timer.message === LOADING || sockets) && timer.isReferenced && !timer.repeats);

const isRequest = (watcher) => !watcher.isSocket;
const hasRequests = () => watchers.size > 0 && (!sockets || watchers.values().some(isRequest));

/** Whether the message has nothing left to wait for. With an open socket, its timers may be endless heartbeats. */
export const isIdle = () => !hasRequests() && (!hasTimers() || sockets?.hasOpen() === true);

/**
 * Runs the loop until `isDone()`, and returns true. Returns false if nothing is left that could make it so. Throws
 * errors that nothing has caught, also those of promises.
 */
export function runUntil(isDone) {
  for (;;) {
    runMicrotasks();
    if (unhandled.size > 0) throw unhandled.values().next().value;
    if (isDone()) return true;

    if (watchers.size === 0 && breakDeadlock()) continue;
    if (timers.length > 0) waitWithTimer(timers[0]);
    else if (watchers.size === 1) waitForOnlyWatcher();
    else if (watchers.size > 1) poll();
    else return false;
  }
}

/**
 * If nothing else can happen, SQL statements that wait for another client's transaction would wait forever. This makes
 * them fail with an explanation, and returns whether there were any.
 */
const breakDeadlock = () =>
  openResources.size > 0 &&
  isIdle() &&
  !(sockets && hasModuleTimers()) &&
  [...openResources].some((resource) => resource.failWaiting?.());

function waitForOnlyWatcher() {
  hasSkippedPoll = false;
  const pollable = watchers.keys().next().value;
  const { callback, canBlock } = watchers.get(pollable);
  watchers.clear();
  if (!canBlock) pollable.block();
  callback();
}

/** Waits until a pollable is ready, but no longer than until the timer is due, and runs the callbacks. */
function waitWithTimer(timer) {
  if (sockets) {
    // Clients write each command in a `setImmediate`. Asking the host every second time is enough to get input.
    hasSkippedPoll = timer.delay === 0 && !hasSkippedPoll;
    if (hasSkippedPoll) return fire(timers.shift());
  }
  if (alarmDue > timer.due) {
    const wait = Math.max(Math.ceil(timer.due - now()), 0);
    // With watchers, we ask the host even if the timer is due. Otherwise a busy interval would keep responses from
    // arriving.
    if (wait === 0 && watchers.size === 0) return fire(timers.shift());
    clearAlarm();
    alarm = clock.subscribeDuration(BigInt(wait) * 1_000_000n);
    alarmDue = timer.due;
  }
  if (!poll(alarm)) return;

  clearAlarm();
  runMicrotasks();
  // The alarm may have been for an older timer. And a callback may have cleared this one, or started an earlier one.
  if (timers[0] === timer && timer.due <= now()) fire(timers.shift());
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
    if (watchers.delete(pollable)) watcher.callback();
    else if (pollable === timerPollable) isTimerReady = true;
  }
  return isTimerReady;
}

function fire(timer) {
  if (timer.repeats) timer.refresh();
  scope.current = timer.scope;
  try {
    timer.callback(...timer.values);
  } catch (error) {
    // The current message must not fail because of a timer that it didn't start.
    if (timer.message === currentMessage && !isBetweenMessages) throw error;
    console.error(error);
  }
}

export function startLoading() {
  if (sockets) {
    sockets.abandon();
    endMessage();
    scope.current = undefined;
  }
  timers = [];
  currentMessage = LOADING;
}

/** Runs `check`, the timers that are due, and the callbacks that follow. Throws errors that nothing has caught. */
export function runBetweenMessages(check) {
  isBetweenMessages = true;
  try {
    // Input comes first. Otherwise a timeout would fire although its reply has long arrived.
    check();
    if (timers.length > 0) {
      runMicrotasks();
      fireDueTimers();
    }
    runUntil(() => true);
  } finally {
    isBetweenMessages = false;
  }
}

function fireDueTimers() {
  const start = now();
  while (timers[0]?.due <= start) fire(timers.shift());
}

/**
 * The loop doesn't run between messages, so this first fires the timers that became due since the last one. Otherwise
 * the handler could see cache entries that a timer should have removed.
 */
export function startMessage() {
  currentMessage = ++messageCount;
  if (timers.length > 0 && !sockets) fireDueTimers();
  scope.current = (sockets ? new Map() : firstScope).set(MESSAGE, currentMessage);
}

/**
 * Runs the message's timers that have no real delay, after the handler has answered. Libraries often release a lock in
 * one. If `endMessage` removed it, the next message would wait for that lock forever.
 */
export function runShortTimers() {
  if (timers.length === 0 || !timers.some(isShort)) return;

  let rounds = MAX_SHORT_TIMER_ROUNDS;
  runUntil(() => rounds-- === 0 || !timers.some(isShort));
}

/** Completes the requests that nothing awaits, and those that follow from them. */
export function finishRequests() {
  for (;;) {
    runShortTimers();
    sockets?.finish(true);
    if (!hasRequests()) return;
    runUntil(() => !hasRequests());
  }
}

/** Waits for the message's current timers, but not for those that they start. */
export function finishPendingTimers() {
  const pending = new Set(timers.filter((timer) => !timer.repeats && belongsToMessage(timer)));
  runUntil(() => !timers.some((timer) => pending.has(timer)));
}

/** A longer timer that a function leaves behind is probably a timeout that it hasn't cleared. */
const MAX_PAUSE_MILLISECONDS = 1000;

/**
 * Like `finishRequests`, but also waits for timers that may lead to more requests: short pauses, and all timers that
 * start from now on, as for a client's retry. `flush` sends what clients have buffered.
 */
export function finishRequestsAndRetries(flush) {
  const lastEarlierId = lastTimerId;
  const isWork = (timer) =>
    (timer.id > lastEarlierId || timer.delay <= MAX_PAUSE_MILLISECONDS) && !timer.repeats && belongsToMessage(timer);
  const isDone = () => isIdle() || !timers.some(isWork);
  for (;;) {
    finishRequests();
    flush();
    if (isDone()) return;
    runUntil(isDone);
  }
}

/**
 * Ends the message's requests and timers, so that their callbacks don't run during another message.
 *
 * Timers with `unref()` stay, and so do those that modules started while they loaded. Caches expire their entries with
 * such timers, and would otherwise keep them forever. With sockets, all stay, because clients reconnect with them.
 */
export function endMessage() {
  if (openResources.size > 0) for (const resource of openResources) resource.close();
  dropMicrotasks();
  if (timers.length > 0) timers = timers.filter(outlivesMessage);
}

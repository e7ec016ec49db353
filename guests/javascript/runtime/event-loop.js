// Runs timers, and waits for the host.
import clock from "wasi:clocks/monotonic-clock@0.2.12";
import io from "wasi:io/poll@0.2.12";

import { dropMicrotasks, runMicrotasks, scope, unhandled } from "./promise.js";
import { throwIfBuilding } from "./snapshot.js";

/** Milliseconds since some moment. */
export const now = performance.now.bind(performance);

/** Sorted by the time when they are due. */
let timers = [];
let lastTimer = 0;
/** The host's pollables, each with the function to call when it's ready. */
const watchers = new Map();
/** Objects with a method `start`, which is called before the loop waits. It's told whether it may block. */
export const unsentRequests = [];
/**
 * Objects with a method `close`, whose handles or state must not outlive the message. The session of SQL also has
 * `failWaiting` and `checkAck`.
 */
export const openResources = new Set();

/** Counts the messages. It's 0 while the handler's modules load. */
let currentMessage = 0;

export const isLoading = () => currentMessage === 0;

/** Modules load once for many messages, so their effects would belong to a random one. */
export function throwIfLoading(caller) {
  if (isLoading()) throw new Error(`${caller} can't be called while modules load; call it in the handler's function`);
}

export class Timer {
  constructor(callback, delay, values, repeats) {
    if (typeof callback !== "function") throw new TypeError("a timer's callback must be a function");
    throwIfBuilding();
    this.id = ++lastTimer;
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

const toDelay = (delay) => (delay >= 1 && delay < 2 ** 31 ? Math.trunc(delay) : 1);

export const setTimeout = (callback, delay, ...values) => new Timer(callback, toDelay(delay), values, false);
export const setInterval = (callback, delay, ...values) => new Timer(callback, toDelay(delay), values, true);
export const setImmediate = (callback, ...values) => new Timer(callback, 0, values, false);
export const clearTimeout = (timer) => void (timer instanceof Timer ? timer : timers.find(({ id }) => id === Number(timer)))?.close();

/** A timer for a timeout. It ends with the message, and nothing waits for it. */
export function startTimeout(callback, delay) {
  const timer = setTimeout(callback, delay).unref();
  timer.isTimeout = true;
  return timer;
}

/** Calls back once. The caller owns the pollable, and must `unwatch` it before it drops it. */
export const watch = (pollable, callback) => void watchers.set(pollable, callback);
export const unwatch = (pollable) => void watchers.delete(pollable);

const belongsToMessage = (timer) => timer.isReferenced && timer.message === currentMessage;

export const hasTimers = () => timers.length > 0 && timers.some(belongsToMessage);

/** Whether a module waits for a timer that it started while it loaded. */
export const hasModuleTimers = () => timers.some((timer) => timer.message === 0 && timer.isReferenced && !timer.repeats);

const hasRequests = () => watchers.size > 0 || unsentRequests.length > 0;

/** Whether the message has nothing left to wait for. */
export const isIdle = () => !hasRequests() && !hasTimers();

/** Returns false if nothing is left that could make `isDone` true. Throws errors that nothing has caught. */
export function runUntil(isDone) {
  for (;;) {
    runMicrotasks();
    if (unhandled.size > 0) throw unhandled.values().next().value;
    if (isDone()) return true;

    if (unsentRequests.length > 0) sendNextRequest();
    else if (breakDeadlock()) continue;
    else if (timers.length > 0 || watchers.size > 0) step();
    else return false;
  }
}

const breakDeadlock = () => openResources.size > 0 && isIdle() && [...openResources].some((resource) => resource.failWaiting?.());

function sendNextRequest() {
  const hasOwnTimers = timers.length > 0 && timers.some((timer) => timer.message === currentMessage);
  const mayBlock = unsentRequests.length === 1 && watchers.size === 0 && !hasOwnTimers;
  unsentRequests.shift().start(mayBlock);
}

function step() {
  if (timers.length === 0) return poll();

  const timer = timers[0];
  const wait = Math.max(Math.ceil(timer.due - now()), 0);
  if (wait > 0 || watchers.size > 0) {
    // Requests also get their turn if timers are always due.
    poll(clock.subscribeDuration(BigInt(wait) * 1_000_000n));
    runMicrotasks();
  }
  if (timers[0] === timer && timer.due <= now()) fire(timers.shift());
}

function poll(alarm) {
  const pollables = [...watchers.keys()];
  if (alarm) pollables.push(alarm);
  const ready = pollables.length === 1 ? (pollables[0].block(), [0]) : io.poll(pollables);
  alarm?.[Symbol.dispose]();

  for (let at = 0; at < ready.length; at++) {
    const pollable = pollables[ready[at]];
    const callback = watchers.get(pollable);
    if (watchers.delete(pollable)) callback();
  }
}

function fire(timer) {
  if (timer.repeats) timer.refresh();
  scope.current = timer.scope;
  try {
    timer.callback(...timer.values);
  } catch (error) {
    // Another message's timer says nothing about this one.
    if (timer.message === currentMessage) throw error;
    console.error(error);
  }
}

let messages = 0;

export function startLoading() {
  timers = [];
  currentMessage = 0;
}

export function startMessage() {
  currentMessage = ++messages;
  if (timers.length > 0) for (const start = now(); timers[0]?.due <= start; ) fire(timers.shift());
  scope.current = undefined;
}

/** Libraries often release a lock in a timer without a delay, which must run before the next message needs the lock. */
export function runShortTimers() {
  if (timers.length === 0) return;

  let rounds = 20;
  const isShort = (timer) => timer.delay <= 1 && !timer.repeats && belongsToMessage(timer);
  runUntil(() => rounds-- === 0 || !timers.some(isShort));
}

/** Completes the requests that nothing awaits, and those that follow from them. */
export function finishRequests() {
  for (runShortTimers(); hasRequests(); runShortTimers()) runUntil(() => !hasRequests());
}

/**
 * Ends the message's requests and timers. Timers with `unref()` and those of modules stay, because caches expire
 * entries with them.
 */
export function endMessage() {
  if (openResources.size > 0) for (const resource of openResources) resource.close();
  dropMicrotasks();
  unsentRequests.length = 0;
  if (timers.length > 0) timers = timers.filter((timer) => !timer.isTimeout && !belongsToMessage(timer));
}

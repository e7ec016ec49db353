// Timers such as `setTimeout`, which QuickJS lacks. event-loop.js fires them. A timer stays pending after the message
// that started it has ended.
import { isOwnScope, isOwnWork, isSocketScope } from "./owners.js";
import { noteTimeLimit, scope } from "./promise.js";
import { throwIfBuilding } from "./snapshot.js";

/** The engine's clock, in milliseconds. We save the function here, because the runtime replaces `performance`. */
export const now = performance.now.bind(performance);

/** The pending timers, sorted by the time when they are due. Uncleared timeouts can make it long. */
export const timers = [];
/** The pending timers that the current message has started. */
export const ownTimers = new Set();
export let lastTimerId = 0;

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
    this.isReferenced = true;
    insert(this);
    if (isOwnWork()) ownTimers.add(this);
  }

  refresh() {
    if (this.isCleared) return this;
    remove(this);
    insert(this);
    // If the timer has already fired, it has left `ownTimers`, so we add it again.
    if (isOwnScope(this.scope) && !isSocketScope(this.scope)) ownTimers.add(this);
    return this;
  }

  close() {
    this.isCleared = true;
    remove(this);
    ownTimers.delete(this);
    return this;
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

/** The index of the first timer that is due after this time. */
function findLater(time) {
  let low = 0;
  let high = timers.length;
  // Most timers are timeouts with the same delay, so the newest is the last.
  if (high === 0 || timers[high - 1].due <= time) return high;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (timers[middle].due > time) high = middle;
    else low = middle + 1;
  }
  return low;
}

function insert(timer) {
  timer.due = now() + timer.delay;
  const at = findLater(timer.due);
  if (at === timers.length) timers.push(timer);
  else timers.splice(at, 0, timer);
}

function remove(timer) {
  if (timers[0] === timer) return void timers.shift();
  for (let at = findLater(timer.due) - 1; at > 0 && timers[at].due === timer.due; at--) {
    // We avoid `splice`. After it has removed an element, each `shift` of that array is hundreds of times slower in
    // QuickJS.
    if (timers[at] === timer) return void timers.copyWithin(at, at + 1).pop();
  }
}

/** Removes a timer that is about to fire, or schedules the next run of an interval. Call this before the callback. */
export function expire(timer) {
  if (timer.repeats) return void timer.refresh();
  remove(timer);
  ownTimers.delete(timer);
}

/** As in Node, an invalid or huge delay becomes 1 ms. */
const toDelay = (delay) => (delay >= 1 && delay < 2 ** 31 ? Math.trunc(delay) : 1);

export const setTimeout = (callback, delay, ...values) => new Timer(callback, toDelay(delay), values, false);
export const setInterval = (callback, delay, ...values) => new Timer(callback, toDelay(delay), values, true);
export const setImmediate = (callback, ...values) => new Timer(callback, 0, values, false);

/** Takes a timer or its ID. */
export const clearTimeout = (timer) => {
  if (timer == null) return;
  const found = timer instanceof Timer ? timer : timers.find(({ id }) => id === Number(timer));
  found?.close();
};

/** Whether a timer has no real delay. Code uses such timers to yield, so they count as work that is ready to run. */
export const isShort = (timer) => timer.delay <= 1 && !timer.repeats && timer.isReferenced;

/** Whether a timer without a real delay is pending. With `filter`, only the timers for which it returns true count. */
export function hasShortTimers(filter) {
  if (timers.length === 0) return false;
  const soon = now() + 1;
  for (let at = 0; at < timers.length && timers[at].due <= soon; at++) {
    if (isShort(timers[at]) && (!filter || filter(timers[at]))) return true;
  }
  return false;
}

export const hasOwnTimers = () => ownTimers.size > 0 && ownTimers.values().some((timer) => timer.isReferenced);

/** Whether a timer is pending that was started between two values of `lastTimerId`. */
export const hasTimersBetween = (start, end) =>
  timers.some((timer) => timer.id > start && timer.id <= end && timer.isReferenced);

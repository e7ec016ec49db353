// Keeps data from the host up to date.

import { useEffect, useRef, useState } from "preact/hooks";
import { get } from "./api.js";

export const FAST_MS = 2_000;
export const SLOW_MS = 5_000;

/** A search sends its request when the user hasn't typed for this long. */
export const TYPING_PAUSE_MS = 300;

/** How late an answer may be before the previous one counts as stale. */
const GRACE_MS = 6_000;

/** The pause after a slow request is this many times its duration, to spare a busy host. */
const MIN_PAUSE_FACTOR = 3;

const pollers = new Set();

/** Loads everything on the screen again, such as after an action. */
export function refresh() {
  pollers.forEach((poller) => poller.restart());
}

document.addEventListener("visibilitychange", () => {
  if (!document.hidden) pollers.forEach((poller) => poller.wake());
});

/**
 * Requests an address repeatedly, and returns `{ data, error, updatedAt, staleAt }`. After an
 * error, `data` is the last good answer. A null address requests nothing.
 *
 * - `intervalMs`: null repeats only a request that failed.
 * - `load(signal, previous)`: replaces the plain request.
 * - `keepsData`: returns the previous address's data until the new one answers.
 */
export function usePoll(address, { intervalMs = FAST_MS, load, keepsData } = {}) {
  const [state, setState] = useState({});
  const latestLoad = useRef();
  latestLoad.current = load ?? ((signal) => get(address, signal));

  useEffect(() => {
    if (!address) return;

    const poller = new Poller(
      (signal, previous) => latestLoad.current(signal, previous),
      intervalMs,
      (change) =>
        setState((old) => ({
          ...(old.address === address || keepsData ? old : {}),
          ...change,
          address,
        })),
    );
    pollers.add(poller);
    poller.restart();

    return () => {
      pollers.delete(poller);
      poller.stop();
    };
  }, [address, intervalMs]);

  return state.address === address || keepsData ? state : {};
}

/** Whether the result of `usePoll` is recent, and its last request succeeded. */
export function isFresh({ data, error, staleAt }) {
  return Boolean(data) && !error && Date.now() < staleAt;
}

/** Renders the component every second, and as soon as its tab becomes visible. */
export function useClock() {
  const [, setNow] = useState();

  useEffect(() => {
    const tick = () => document.hidden || setNow(Date.now());
    const timer = setInterval(tick, 1_000);
    document.addEventListener("visibilitychange", tick);

    return () => {
      clearInterval(timer);
      document.removeEventListener("visibilitychange", tick);
    };
  }, []);
}

/** Repeats one request. Never has two open, because the host allows a tenant only 16 in total. */
class Poller {
  #timer;
  #controller;
  #data;
  #isAsleep = false;

  constructor(load, intervalMs, onChange) {
    Object.assign(this, { load, intervalMs, onChange });
  }

  stop() {
    clearTimeout(this.#timer);
    this.#controller?.abort();
  }

  wake() {
    if (this.#isAsleep) this.restart();
  }

  async restart() {
    this.stop();
    const { signal } = (this.#controller = new AbortController());
    const startedAt = Date.now();
    this.#isAsleep = false;

    try {
      const data = await this.load(signal, this.#data);
      if (!signal.aborted) this.#succeed(data, Date.now() - startedAt);
    } catch (error) {
      if (!signal.aborted) this.#fail(error);
    }
  }

  #succeed(data, durationMs) {
    const pauseMs = Math.max(this.intervalMs, durationMs * MIN_PAUSE_FACTOR);
    const updatedAt = Date.now();

    this.#data = data;
    this.onChange({ data, error: null, updatedAt, staleAt: updatedAt + pauseMs + GRACE_MS });
    if (this.intervalMs) this.#schedule(pauseMs);
  }

  #fail(error) {
    this.onChange({ error });
    if (this.intervalMs || error.isTemporary) this.#schedule(FAST_MS);
  }

  #schedule(pauseMs) {
    this.#timer = setTimeout(() => {
      this.#isAsleep = document.hidden;
      if (!this.#isAsleep) this.restart();
    }, pauseMs);
  }
}

// Promises, timers and events. Each case awaits all its work.
import asyncHooks from "node:async_hooks";
import events from "node:events";
import stream from "node:stream";
import timers from "node:timers/promises";

import { collect, errorCodeOf, errorNameOf, post, sleep } from "./helpers.js";

export async function ordersMicrotasksAndTimers() {
  const order = [];
  const note = (value) => order.push(value);
  setTimeout(note, 0, "timer");
  clearTimeout(setTimeout(note, 0, "cleared"));
  Promise.resolve(1)
    .then(note)
    .then(() => note(4));
  queueMicrotask(() => note(2));
  (async () => note(await 3))();
  Promise.reject(5)
    .then(note)
    .finally(() => note("finally"))
    .catch(note);
  await sleep(1);

  async function* letters() {
    yield await sleep(1, "a");
    yield* ["b", "c"];
  }
  for await (const letter of letters()) note(letter);

  await new Promise((resolve) => {
    const interval = setInterval(() => {
      note("tick");
      if (order.length > 12) resolve(clearInterval(interval));
    }, 1);
  });
  return order;
}

export async function combinesPromises() {
  const started = performance.now();
  const cycle = Promise.resolve().then(() => cycle);
  const resolvesTwice = {
    then(resolve) {
      resolve(3);
      resolve(4);
    },
  };
  return {
    cycle: await errorNameOf(() => cycle),
    all: await Promise.all([sleep(20, 1), 2, resolvesTwice]),
    hasWaited: performance.now() - started > 10,
    race: await Promise.race([sleep(1, "timer"), "value"]),
    any: await Promise.any([Promise.reject(1), sleep(1, 2)]),
    allSettled: await Promise.allSettled([Promise.reject(1), 2]),
  };
}

export async function awaitsEventsAndAbortedSleep() {
  const emitter = new events.EventEmitter();
  const items = events.on(emitter, "item");
  setTimeout(() => emitter.emit("item", 1, 2));
  return {
    once: await events.once(emitter, "item"),
    iterated: (await items.next()).value,
    aborted: await errorCodeOf(() => timers.setTimeout(60_000, null, { signal: AbortSignal.timeout(1) })),
  };
}

export async function keepsAsyncContextsApart() {
  const storage = new asyncHooks.AsyncLocalStorage();
  const remember = (value) =>
    storage.run(value, async () => {
      await timers.setTimeout(value);
      return storage.getStore();
    });
  return [await Promise.all([remember(5), remember(1)]), storage.getStore()];
}

export async function limitsConcurrentRequests({ effects }) {
  const orders = [1, 2, 3, 4, 5].values();
  let running = 0;
  let maxRunning = 0;
  async function work() {
    for (const order of orders) {
      maxRunning = Math.max(maxRunning, ++running);
      await post(`${effects}?delay=10`, `order ${order}`);
      running--;
    }
  }
  await Promise.all([work(), work()]);
  return maxRunning;
}

export async function retriesWithBackoff({ effects }) {
  const paths = ["/missing", "/missing", "/echo"];
  for (const [attempt, path] of paths.entries()) {
    const response = await fetch(process.env.SERVER_URL + path);
    await post(effects, `attempt ${attempt}: ${response.status}`);
    if (response.ok) return attempt;
    await timers.setTimeout(5 * 2 ** attempt);
  }
}

export async function cancelsOnTimeoutOrShutdown() {
  const shutdown = new AbortController();
  const signal = AbortSignal.any([shutdown.signal, AbortSignal.timeout(20)]);
  return errorNameOf(() => fetch(`${process.env.SERVER_URL}/never`, { signal }));
}

export async function serializesUpdatesWithLock() {
  let balance = 100;
  let lock = Promise.resolve();
  async function withdraw(amount) {
    const previous = lock;
    const { promise, resolve: release } = Promise.withResolvers();
    lock = promise;

    await previous;
    const current = await sleep(1, balance);
    if (current >= amount) balance = current - amount;
    release();
    return balance;
  }
  return Promise.all([60, 60, 30].map(withdraw));
}

export async function batchesLookupsOfOneTick() {
  const batches = [];
  let open;
  function load(id) {
    if (!open) {
      open = Promise.withResolvers();
      batches.push([]);
      process.nextTick(() => {
        open.resolve();
        open = undefined;
      });
    }
    batches.at(-1).push(id);
    return open.promise;
  }

  await Promise.all([load(1), load(2)]);
  await load(3);
  return batches;
}

export function readsAllPages() {
  async function* listOrders() {
    for (const page of [1, 2, 3]) yield* await sleep(1, [`${page}a`, `${page}b`]);
  }
  return Array.fromAsync(listOrders());
}

export function mapsStreamConcurrently() {
  const prices = stream.Readable.from([3, 1, 2]).map((id) => sleep(id, id * 100), { concurrency: 2 });
  return prices.filter((price) => price > 100).toArray();
}

export async function reportsFailureOfAllProviders() {
  const attempts = ["sms", "email"].map(async (provider) => {
    await timers.setImmediate();
    throw new Error(`${provider} is down`);
  });
  const failure = await Promise.any(attempts).catch((error) => error);
  return [failure.name, failure.errors.map((error) => error.message)];
}

export function pollsUntilReady() {
  async function* poll() {
    const states = ["queued", "running", "ready"];
    for await (const _ of timers.setInterval(2)) {
      yield states.shift();
      if (states.length === 0) return;
    }
  }
  return collect(poll());
}

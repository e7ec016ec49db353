// Work that continues after its message. Each case gets three messages.
import { post, sleep } from "./helpers.js";

export function sendsFromUnawaitedForEach({ effects, number }) {
  ["email", "invoice"].forEach(async (item) => {
    await sleep(20);
    await post(effects, `${item} ${number}`);
  });
  return "accepted";
}

const unsent = [];
let flushTimer;

export function flushesOnInterval({ effects, number }) {
  // One request for each entry, so the effects don't depend on which entries share a flush.
  flushTimer ??= setInterval(() => unsent.splice(0).forEach((entry) => post(effects, entry)), 100);
  unsent.push(`entry ${number}`);
  return "buffered";
}

const cache = new Map();

export async function expiresCacheEntry({ effects, number }) {
  // The request takes longer than an entry lives, so the previous message's entry has expired.
  await post(`${effects}?delay=100`, `order ${number}`);

  if (!cache.has("rate")) {
    cache.set("rate", `rate ${number}`);
    setTimeout(() => cache.delete("rate"), 50);
  }
  return cache.get("rate");
}

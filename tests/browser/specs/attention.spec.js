// The rules that need minutes of history, or a broker that doesn't count. These tests call them
// directly.

import { expect, test } from "@playwright/test";

// The page reads its address when its modules load.
globalThis.location = { pathname: "/" };
const { findAttention, subscriptionsToWatch, uncountedDestinations } =
  await import("../../../host/admin/ui/lib/attention.js");

test("rejections without dead letters and uncounted destinations are reported", () => {
  const subscription = { name: "a", handler: "acme/a", healthy: true, condition: "running" };
  const status = { handlers: [], subscriptions: [{ ...subscription, rejected: 9 }] };
  const summary = { total: 0, groups: [], destinations: [] };
  expect(subscriptionsToWatch(status.subscriptions)).toEqual(["a"]);

  const hour = (last) => [...Array(60 - last.length).fill(0), ...last];
  for (const [rejected, handled, items] of [
    [[3, 0, 3, 3, 0], [], 1],
    [[9], [], 0],
    [[3, 3, 3, 0], [1], 0],
    [[3, 3, 3], [5, 5, 5], 0],
    [[3, 3, 3, ...Array(15).fill(0)], [], 0],
  ]) {
    const a = { rejected: hour(rejected), handled: hour(handled), waiting: hour([]) };
    const found = findAttention(status, summary, { subscriptions: { a } });
    expect(found, `${rejected} and ${handled}`).toHaveLength(items);
  }

  const destinations = [
    { name: "empty", is_configured: true, depth: 0 },
    { name: "silent", is_configured: true, depth: null },
    { name: "removed", is_configured: false, depth: null },
  ];
  expect(uncountedDestinations({ destinations })).toEqual(["silent"]);
});

test("a failed worker needs attention for a while", () => {
  const failure = (tenant, minutes) => ({
    tenant,
    detail: "it crashed",
    at: new Date(Date.now() - minutes * 60_000).toISOString(),
  });
  const workers = { failures: [failure("acme", 1), failure("globex", 20)] };
  const found = findAttention({ handlers: [], subscriptions: [], workers });
  expect(found).toMatchObject([{ subject: "acme", detail: "it crashed" }]);
});

test("a message that stays unfinished needs attention, and is named with its key", () => {
  const subscriptions = [20, 250].map((age_seconds) => ({
    name: `after-${age_seconds}`,
    handler: "acme/a",
    healthy: true,
    condition: "running",
    oldest_unfinished: { age_seconds, id: "m", key: "customer-7" },
  }));
  const found = findAttention({ handlers: [], subscriptions });
  expect(found).toMatchObject([{ subject: "after-250", detail: "m, with the key customer-7" }]);
});

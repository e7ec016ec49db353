// The rules that need minutes of history, or a broker that doesn't count. These tests call them
// directly.

import { service } from "../support/config.js";
import { expect, test } from "../support/test.js";

test.beforeEach(async ({ page, startHost }) => {
  const host = await startHost(service("acme/shipping", "conformance"));
  await page.goto(host.url);
});

function call(page, name, ...values) {
  const run = async ([name, values]) => (await import("/ui/lib/attention.js"))[name](...values);
  return page.evaluate(run, [name, values]);
}

test("what leaves no known dead letters isn't taken for good news", async ({ page }) => {
  const subscription = { name: "a", handler: "acme/a", healthy: true, condition: "running" };
  const status = { handlers: [], subscriptions: [{ ...subscription, rejected: 9 }] };
  const summary = { total: 0, groups: [], destinations: [] };
  expect(await call(page, "subscriptionsToWatch", status.subscriptions)).toEqual(["a"]);

  const hour = (last) => [...Array(60 - last.length).fill(0), ...last];
  for (const [rejected, handled, items] of [
    [[3, 0, 3, 3, 0], [], 1],
    [[9], [], 0],
    [[3, 3, 3, 0], [1], 0],
    [[3, 3, 3], [5, 5, 5], 0],
    [[3, 3, 3, ...Array(15).fill(0)], [], 0],
  ]) {
    const a = { rejected: hour(rejected), handled: hour(handled), waiting: hour([]) };
    const found = await call(page, "findAttention", status, summary, { subscriptions: { a } });
    expect(found, `${rejected} and ${handled}`).toHaveLength(items);
  }

  const destinations = [
    { name: "empty", is_configured: true, depth: 0 },
    { name: "silent", is_configured: true, depth: null },
    { name: "removed", is_configured: false, depth: null },
  ];
  expect(await call(page, "uncountedDestinations", { destinations })).toEqual(["silent"]);
});

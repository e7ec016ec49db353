// Tests the rules by which the overview decides what needs attention. To trigger these rules, a real host would need
// either minutes of history or a broker that doesn't count its messages. So these tests call the UI's functions
// directly.

import { expect, test } from "@playwright/test";

// The UI's modules read `location` when they load, and Node has none.
globalThis.location = { pathname: "/" };
const { findAttention, uncountedDestinations } = await import("../../../host/admin/ui/lib/attention.js");

test("a failing subscription is shown with its cause", () => {
  const problem = "59 of the last 60 messages failed";
  const subscriptions = [
    { name: "a", handler: "acme/a", healthy: true, condition: "running", rejected: 9 },
    { name: "b", handler: "acme/b", healthy: false, condition: "failing", problem },
  ];
  const found = findAttention({ handlers: [], subscriptions });
  expect(found).toMatchObject([{ level: "error", subject: "b", text: "is failing", detail: problem }]);
});

test("uncounted destinations are reported", () => {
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

test("a subscription that its concurrency slows down needs attention", () => {
  const subscriptions = [false, true].map((needs_more_concurrency) => ({
    name: needs_more_concurrency ? "slow" : "fast",
    handler: "acme/a",
    healthy: true,
    condition: "running",
    needs_more_concurrency,
  }));
  const found = findAttention({ handlers: [], subscriptions });
  expect(found).toMatchObject([{ subject: "slow", detail: expect.stringContaining("raise its concurrency") }]);
});

test("a server that has just failed needs attention", () => {
  const request = (detail, minutes, is_denied = false) => ({
    detail,
    is_denied,
    times: 7,
    at: new Date(Date.now() - minutes * 60_000).toISOString(),
  });
  const failed_requests = [request("denied", 0, true), request("old", 5), request("new", 1)];
  const handlers = [{ name: "acme/a", failed_requests }];
  const found = findAttention({ handlers, subscriptions: [] });
  expect(found).toMatchObject([{ text: "had 7 requests that failed", detail: "new" }]);
});

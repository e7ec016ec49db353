// Tests the web UI's overview, the screen that says whether everything is all right.

import { handler, service, subscription } from "../support/config.js";
import { button, expectAccessible, goTo, heading, link, region, rows, signIn } from "../support/page.js";
import { expect, test } from "../support/test.js";

const SHIPPING = service("acme/shipping", "conformance");

test("a paused subscription needs attention until it is resumed", async ({ page, startHost }) => {
  const host = await startHost(SHIPPING);
  await signIn(page, host);

  await button(page, "Pause shipping").click();
  const attention = region(page, "Needs attention");
  await expect(attention).toContainText("shipping is paused");
  await host.publish("shipping", { body: "a parcel" }, 3);
  expect(await host.subscription("shipping")).toMatchObject({ condition: "paused", handled: 0 });

  await button(attention, "Resume shipping").click();
  await expect(heading(page)).toHaveText("Everything is all right");
  await expect(rows(page, "Subscriptions").getByRole("cell", { name: /^3$/ })).toBeVisible();
  await host.waitForHandled("shipping", 3);
});

test("each handler of a subscription has a row", async ({ page, startHost }) => {
  const orders = `
[subscriptions.orders]
source.embedded.queue = "orders"
dead_letter.embedded.queue = "orders-dead-letter"
handlers = [
  { handler = "acme/billing", when = { body.type = ["placed", "changed"] } },
  { handler = "acme/shipping", when = { body.type = "placed" } },
]
`;
  const host = await startHost(SHIPPING + handler("acme/billing", "conformance") + orders);
  for (const type of ["placed", "changed", "unknown"]) {
    await host.publish("orders", { body: { type } });
  }
  await signIn(page, host);

  // A handler's row has its name, and then its counts of handled, deferred, failed and rejected messages.
  const expected = [/^orders\s*2 handlers/, "acme/billing2000", "acme/shipping1000", "1 unmatched"];
  const subscriptions = rows(page, "Subscriptions");
  await expect(subscriptions).toHaveText([...expected, /^shipping/]);
  await expect(region(page, "Needs attention")).toContainText("1 dead letter that no handler got");
  await expectAccessible(page, "several-handlers");

  await link(subscriptions, "acme/billing").click();
  await expect(heading(page)).toHaveText("acme/billing");
  await expect(subscriptions).toHaveText(expected);

  await goTo(page, "Dead letters");
  const owner = rows(page, "Groups").getByRole("cell", { name: "no handler (acme)" });
  await expect(owner).toBeVisible();
  await expect(owner.getByRole("link")).toHaveCount(0);
});

test("the page reports a lost connection, and recovers", async ({ page, startHost }) => {
  const host = await startHost(SHIPPING);
  await signIn(page, host);
  await expect(heading(page)).toHaveText("Everything is all right");

  await host.kill();
  await expect(page.getByRole("alert")).toContainText("Connection lost");
  await expect(heading(page)).toHaveText("The current state is unknown");
  await expectAccessible(page, "connection-lost");

  await button(page, "Pause shipping").click();
  await expect(page.getByRole("dialog", { name: "Not confirmed: shipping may still pause" })).toBeVisible();
  await expectAccessible(page, "pause-failed");
  await button(page, "Close").click();

  await host.start();
  await expect(heading(page)).toHaveText("Everything is all right");
  await expect(page.getByRole("alert")).toHaveCount(0);
});

test("1,000 subscriptions stay a small page", async ({ page, startHost }) => {
  const names = Array.from({ length: 1_000 }, (_, index) => `queue-${index}`);
  const subscriptions = names.map((name) => subscription(name, "acme/work", "paused = true"));
  const host = await startHost(handler("acme/work", "conformance") + subscriptions.join(""));
  await signIn(page, host);

  await expect(heading(page)).toHaveText("1,000 things need attention");
  await expect(rows(page, "Subscriptions").getByRole("img")).toHaveCount(25);
  expect(await page.locator("*").count()).toBeLessThan(1_500);

  const pager = page.getByRole("navigation", { name: "Pages of subscriptions" });
  await button(pager, "Next").click();
  await expect(pager).toContainText("26–50 of 1,000");

  await page.getByRole("searchbox", { name: "Search subscriptions" }).fill("queue-777");
  await expect(rows(page, "Subscriptions")).toHaveText([/queue-777/]);
  await expectAccessible(page, "many-subscriptions");
});

test("a destination that doesn't count its dead letters ends the all-clear", async ({ page, startHost }) => {
  // Embedded queues always count, so change the host's response.
  await page.route("**/dead-letters/summary", async (route) => {
    const destinations = [
      { name: "empty", is_configured: true, depth: 0 },
      { name: "silent", is_configured: true, depth: null },
      { name: "removed", is_configured: false, depth: null },
    ];
    await route.fulfill({ json: { total: 0, groups: [], destinations } });
  });
  await signIn(page, await startHost(SHIPPING));

  await expect(page.getByText("didn't report a number of dead letters")).toHaveText(/^\s*silent didn't/);
  await expect(heading(page)).toHaveText("No known problems");
});

test("a warning about a queue is shown, and ends the all-clear", async ({ page, startHost }) => {
  // Embedded queues never cause a warning, so add one to the host's response.
  await page.route("**/status", async (route) => {
    const json = await (await route.fetch()).json();
    json.subscriptions[0].warnings = ["its policies are unverified"];
    await route.fulfill({ json });
  });
  await signIn(page, await startHost(SHIPPING));

  await expect(region(page, "Warnings about queues")).toContainText("shipping: its policies are");
  await expect(heading(page)).toHaveText("No known problems");
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

// Tests what the operator and a customer see on a host with many tenants on plans.

import { waitFor } from "../support/host.js";
import { button, expectAccessible, goTo, heading, link, region, rows, signIn } from "../support/page.js";
import { expect, test } from "../support/test.js";

const PLATFORM = `
[plans.free.handlers.events]

[subscriptions.events]
source.embedded.queue = "events"
tenant = "header:customer"
handler = "events"
max_deliveries = 3
retry.backoff = "1ms"
`;

const URGENT = "Tenants that need attention";

const noCurrency = (customer) => ({ body: { amount: 120 }, headers: [["customer", customer]] });

test("the operator finds a tenant that isn't loaded, and a customer sees itself", async ({ page, startHost }) => {
  const host = await startHost(PLATFORM, { isDurable: true });
  for (let number = 10; number < 40; number++) {
    await host.request("PUT", `/v1/tenants/shop-${number}`, { plan: "free" });
  }
  await host.run(["tenants", "suspend", "shop-39"]);
  const token = await host.createToken("shop-38/laptop", "operate");
  await host.deploy("shop-38/events", "billing");
  await host.publish("events", noCurrency("shop-38"));
  await host.waitForDeadLetters(1);

  // A failing customer fails only its own check.
  const asCustomer = { PUMPHOUSE_URL: host.url, PUMPHOUSE_TOKEN: token };
  expect(await host.run(["status", "--ready"])).toBe("ready\n");
  await expect(host.run(["status", "--ready"], asCustomer)).rejects.toMatchObject({ code: 1 });

  // A restart unloads all tenants.
  await waitFor("the backlog is empty", async () => (await host.request("GET", "/v1/tenants/shop-38")).backlog, 0);
  await host.publish("events", noCurrency("nobody"));
  await host.waitForDeadLetters(2);
  await host.kill();
  await host.start();

  await signIn(page, host);
  await expect(rows(page, "Subscriptions")).toHaveText([/\*\/events/]);
  await expect(link(page, "*/events")).toHaveCount(0);

  await host.publish("events", noCurrency("shop-37"));
  await waitFor(
    "its condition",
    async () => (await host.request("GET", "/v1/tenants/shop-37")).condition,
    "undeployed",
  );
  await goTo(page, "Tenants");
  await expect(rows(page, URGENT)).toHaveText([/shop-37\s*undeployed/]);
  await expect(rows(page, "All tenants")).toHaveCount(25);
  await expectAccessible(page, "tenants");
  await button(region(page, "All tenants"), "Next").click();
  await expect(rows(page, "All tenants")).toHaveCount(5);
  await expect(rows(page, "All tenants").last()).toHaveText(/shop-39\s*suspended/);
  await page.getByLabel("Search tenants").fill("P-38");
  await expect(rows(page, "All tenants")).toHaveText([/shop-38/]);
  expect(await host.subscription("events@shop-10"), "the list loads no tenant").toBeUndefined();

  await link(page, "shop-38").click();
  await expect(rows(page, "Subscriptions")).toHaveText([/events@shop-38/]);
  await expectAccessible(page, "tenant");
  await link(page, "Show dead letters").click();
  await expect(heading(page)).toContainText("missing key 'currency'");

  await page.goto(`${host.url}/#/handlers/shop-10/events`);
  await expect(rows(page, "Subscriptions")).toHaveText([/events@shop-10/]);
  await expect(region(page, "Logs")).toContainText("No lines yet");

  await button(page, "Sign out").click();
  await signIn(page, host, token);
  await expect(rows(page, "Subscriptions")).toHaveText([/events@shop-38/]);
  await expect(link(page, "Tenants")).toHaveCount(0);
  await goTo(page, "Dead letters");
  await expect(rows(page, "Groups")).toHaveText([/shop-38\/events/]);
});

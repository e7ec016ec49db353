// Tests the web UI with hosts that share a PostgreSQL store, and takes the screenshots for the documentation.

import path from "node:path";

import { service } from "../support/config.js";
import { ROOT, waitFor } from "../support/host.js";
import {
  button,
  DESKTOP,
  expectAccessible,
  goTo,
  link,
  PHONE,
  region,
  rows,
  signIn,
  WRITES_SCREENSHOTS,
} from "../support/page.js";
import { startProxy } from "../support/proxy.js";
import { addHistory, breakShop, SHOP, startTraffic } from "../support/shop.js";
import { expect, test } from "../support/test.js";

test.use({ ignoreHTTPSErrors: true });

test("one overview behind a proxy shows and controls all hosts", async ({ page, store, startHost, origins }) => {
  const config = service("acme/shipping", "conformance");
  const first = await startHost(config, { store });
  const second = await startHost(config, { store });
  await first.publish("shipping", { body: "a parcel" }, 3);
  await second.publish("shipping", { body: "a parcel" }, 4);

  const proxy = await startProxy(first, "/queues");
  origins.add(proxy.origin);
  const address = (await first.run(["ui"], { PUMPHOUSE_URL: first.url })).trim();
  await page.goto(address.replace(first.url, `${proxy.origin}/queues`));
  await expect(rows(page, "Hosts")).toHaveText([/running/, /running/]);
  await expect(region(page, "Last hour")).toContainText("2 hosts");
  await expect(rows(page, "Subscriptions").getByRole("cell", { name: /^7$/ })).toBeVisible();

  const confirmed = page.waitForResponse(/\/pause$/);
  await button(page, "Pause shipping").click();
  await confirmed;
  const condition = async () => (await second.request("GET", "/status?local=true")).subscriptions[0].condition;
  await waitFor("the other host is paused", condition, "paused");

  await second.kill();
  await expect(region(page, "Needs attention")).toContainText("has been silent");
  await expectAccessible(page, "silent-host");

  await button(region(page, "Subscriptions"), "Resume shipping").click();
  await expect(page.getByRole("dialog")).toContainText("Not confirmed by all hosts");
  proxy.stop();
});

test("the views in the documentation", async ({ page, store, startHost }) => {
  const host = await startHost(SHOP, { store });
  await breakShop(host);
  // Try a fix as a canary: the handler "bench" acknowledges every message.
  await host.deploy("acme/billing", "bench", {
    canary: 10,
    commit: "72d9e0ab".repeat(5),
    token: await host.createToken("acme/ana", "deploy"),
  });
  const stopTraffic = startTraffic(host);
  await addHistory(store);
  await waitFor("billing has recovered", async () => (await host.subscription("billing")).healthy);

  await signIn(page, host, await host.createToken("acme/laptop", "operate"));
  // For a minute after the rejections, the list also has their share of the messages.
  const items = region(page, "Needs attention").getByRole("listitem").filter({ hasNotText: "has failing messages" });
  await expect(items).toHaveText([/billing has 42 dead letters/, /orders has 4 dead letters/, /shipping is paused/]);
  await expect(page.getByRole("list", { name: "Deployments" })).toContainText("acme/billing");
  const chart = region(page, "Last hour").getByRole("img");
  await expect(chart).toHaveAccessibleName(/\d\d,\d{3} handled.* 46 rejected, 1 deployment/);
  await expect(rows(page, "Subscriptions").getByRole("img")).toHaveCount(4);
  await expectAccessible(page, "overview");
  await writeScreenshot(page, "overview");
  await writeScreenshot(page, "overview-phone", PHONE);

  await goTo(page, "Dead letters");
  await expect(rows(page, "Groups")).toHaveCount(3);
  await writeScreenshot(page, "dead-letters");

  await link(page, "missing key 'currency'").click();
  await rows(page, "Dead letters").getByRole("link").first().click();
  await button(page, "JSON").click();
  await writeScreenshot(page, "dead-letter");

  await link(region(page, "Details"), "acme/billing").click();
  await expect(page.getByRole("log")).toContainText(/charged \d+ EUR/);
  await expect(rows(page, "Versions")).toHaveCount(3);
  await writeScreenshot(page, "handler", { ...DESKTOP, height: 1_320 });
  await stopTraffic();
});

/**
 * Saves a screenshot in docs/images, if screenshots were requested. Without `size`, it shows the whole page at a
 * desktop's width.
 */
async function writeScreenshot(page, name, size) {
  if (!WRITES_SCREENSHOTS) return;

  await page.mouse.move(0, 0);
  await page.setViewportSize(size ?? { ...DESKTOP, height: 300 });
  await page.screenshot({ path: path.join(ROOT, `docs/images/${name}.png`), fullPage: !size });
  await page.setViewportSize(DESKTOP);
}

// Tests a handler's page in the web UI: its versions, canaries and logs. A canary is a new version that gets only a
// share of the messages.

import { service } from "../support/config.js";
import { versionOf } from "../support/host.js";
import { button, expectAccessible, expectResult, goTo, link, region, rows, signIn } from "../support/page.js";
import { expect, test } from "../support/test.js";

const ORDERS = service("acme/orders");
const MESSAGE = { body: "an order" };
const COMMIT = "4be07d19".repeat(5);

const actions = (page) => rows(page, "Versions").getByRole("button");

async function openOrders(page, host) {
  await signIn(page, host);
  await link(rows(page, "Subscriptions"), "acme/orders").click();
}

test("a rollback changes the version that writes the live log", async ({ page, startHost }) => {
  const [one, two] = ["version_one", "version_two"].map(versionOf);
  const host = await startHost(ORDERS);
  await host.deploy("acme/orders", "version_one");
  await host.deploy("acme/orders", "version_two");

  await signIn(page, host, await host.createToken("acme/ci", "deploy"));
  await goTo(page, "Handlers");
  await expect(rows(page, "Handlers")).toContainText([two]);
  await expectAccessible(page, "handlers");

  await link(page, "acme/orders").click();
  await expect(region(page, "Logs")).toContainText("No lines yet");
  await host.publish("orders", MESSAGE);
  await expect(page.getByRole("log")).toContainText("version=2");
  await expect(rows(page, "Limits").filter({ hasText: "Memory" })).toContainText("64MiB");

  await button(page, `Roll back to ${one}`).click();
  await expect(page.getByRole("dialog")).toContainText(`Version ${one} replaces ${two}`);
  await expectAccessible(page, "rollback");
  await button(page.getByRole("dialog"), `Roll back to ${one}`).click();
  await expectResult(page, `Version ${one} is active.`);

  await expect(rows(page, "Versions").first()).toHaveText(new RegExp(`${one}.*active.*acme/ci.*rollback`, "s"));
  await host.waitForRollout("acme/orders");
  await host.publish("orders", MESSAGE);
  await expect(page.getByRole("log")).toHaveText(/version=2.*version=1/s);
});

test("a canary is shown next to the active version until it is ended", async ({ page, startHost }) => {
  const host = await startHost(ORDERS);
  await host.deploy("acme/orders", "version_one");
  await host.deploy("acme/orders", "version_two", { canary: 50 });
  await host.publish("orders", MESSAGE, 40);
  await host.waitForHandled("orders", 40);

  await openOrders(page, host);
  const canary = region(page, "Canary");
  await expect(canary.getByRole("heading", { level: 3 })).toHaveText([
    `Active version ${versionOf("version_one")}`,
    `Canary ${versionOf("version_two")}`,
  ]);

  const handled = host.log().match(/version=2/g).length;
  await expect(canary).toContainText(`${handled} of 100 messages`);
  await expect(page.getByRole("log")).toContainText("version=2");
  await expect(rows(page, "Limits").filter({ hasText: "Duration of a call" })).toContainText(
    /\d m?s on average, longest [\d.]+ m?s/,
  );
  await expectAccessible(page, "canary");

  await button(canary, "Abort canary").click();
  await button(page.getByRole("dialog"), "Abort canary").click();
  await expectResult(page, `Version ${versionOf("version_one")} is active.`);
  await expect(canary).toBeHidden();
  await expect(rows(page, "Versions").nth(1)).toContainText("rolled back");
  await expect(actions(page)).toHaveText([`Activate ${versionOf("version_two")} again`]);
});

test("a rolled-back version is marked, and returns only after a warning", async ({ page, startHost }) => {
  const [one, two] = ["version_one", "version_two"].map(versionOf);
  const host = await startHost(ORDERS);
  await host.deploy("acme/orders", "version_one");
  await host.deploy("acme/orders", "version_two", { commit: `${COMMIT}-dirty` });
  await host.run(["rollback", "--handler", "acme/orders"]);

  await openOrders(page, host);
  await expect(rows(page, "Versions")).toContainText([`${one} active`, `${two} rolled back`, one]);
  await expect(rows(page, "Versions").nth(1)).toContainText("4be07d1 with uncommitted changes");
  await expect(actions(page)).toHaveText([`Activate ${two} again`]);
  await expectAccessible(page, "rolled-back");

  await actions(page).click();
  await expect(page.getByRole("dialog")).toContainText("This version was rolled back.");
  await button(page.getByRole("dialog"), `Activate ${two} again`).click();
  await expectResult(page, `Version ${two} is active.`);
  await expect(actions(page)).toHaveText([`Roll back to ${one}`]);
});

test("a canary that the hosts rolled back is marked", async ({ page, startHost }) => {
  const bad = versionOf("billing");
  const host = await startHost(ORDERS);
  await host.deploy("acme/orders", "version_one");
  // This canary fails every message, because "billing" needs a currency and the messages have none.
  await host.deploy("acme/orders", "billing", { canary: 100 });
  await host.publish("orders", { body: { amount: 120 } }, 10);

  await openOrders(page, host);
  await expect(rows(page, "Versions").first()).toContainText(`${bad} rolled back`);
  await expect(actions(page)).toHaveText([`Activate ${bad} again`]);
  await actions(page).click();
  await expect(page.getByRole("dialog")).toContainText("This version failed as a canary");
});

test("an open dialog can't undo a colleague's deployment", async ({ page, startHost }) => {
  const [one, two] = ["version_one", "version_two"].map(versionOf);
  const host = await startHost(ORDERS);
  await host.deploy("acme/orders", "version_one");
  await host.deploy("acme/orders", "version_two", { canary: 50 });

  await openOrders(page, host);
  await button(page, "Abort canary").click();
  // While the dialog is open, a colleague deploys a third version.
  await host.deploy("acme/orders", "bench");
  const dialog = page.getByRole("dialog");
  await button(dialog, "Abort canary").click();
  await expect(dialog).toContainText("another change of this handler finished first");
  await expect(button(dialog, "Abort canary")).toBeDisabled();

  await button(dialog, "Cancel").click();
  await expect(rows(page, "Versions").nth(1)).toContainText(`${two} not promoted`);
  await expect(actions(page)).toHaveText([`Activate ${two}`, `Roll back to ${one}`]);
});

test("the history has a setting between the versions around it", async ({ page, startHost }) => {
  const host = await startHost(service("acme/billing"));
  await host.deploy("acme/billing", "version_one");
  await host.deploy("acme/billing", "bench");
  await host.request("PUT", "/v1/handlers/acme/billing/settings/COLOR", { value: "blue" });
  await host.run(["rollback", "--handler", "acme/billing"]);

  await signIn(page, host);
  await expect(page.getByRole("list", { name: "Deployments" })).not.toContainText("deployed");
  await page.goto(`${host.url}/#/handlers/acme/billing`);
  await expect(rows(page, "Versions")).toHaveText([
    /rollback.*restored COLOR/s,
    /setting COLOR set/,
    /deploy/,
    /deploy/,
  ]);
});

// Versions, canaries and logs.

import { service } from "../support/config.js";
import { versionOf } from "../support/host.js";
import {
  button,
  expectAccessible,
  expectResult,
  goTo,
  link,
  region,
  rows,
  signIn,
} from "../support/page.js";
import { expect, test } from "../support/test.js";

const ORDERS = service("acme/orders");
const MESSAGE = { body: "an order" };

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
  await button(page, "Roll back").click();
  await expectResult(page, `Version ${one} is active.`);

  await expect(rows(page, "Versions").first()).toHaveText(
    new RegExp(`${one}.*acme/ci.*rollback.*active`, "s"),
  );
  await host.waitForRollout("acme/orders");
  await host.publish("orders", MESSAGE);
  await expect(page.getByRole("log")).toHaveText(/version=2.*version=1/s);
});

test("a canary is shown next to the active version until it is ended", async ({
  page,
  startHost,
}) => {
  const host = await startHost(ORDERS);
  await host.deploy("acme/orders", "version_one");
  await host.deploy("acme/orders", "version_two", { canary: 50 });
  await host.publish("orders", MESSAGE, 40);
  await host.waitForHandled("orders", 40);

  await signIn(page, host);
  await link(rows(page, "Subscriptions"), "acme/orders").click();
  const canary = region(page, "Canary");
  await expect(canary.getByRole("heading", { level: 3 })).toHaveText([
    `Active version ${versionOf("version_one")}`,
    `Canary ${versionOf("version_two")}`,
  ]);

  const handled = host.log().match(/version=2/g).length;
  await expect(canary).toContainText(`${handled} of 100 messages`);
  await expect(page.getByRole("log")).toContainText("version=2");
  await expectAccessible(page, "canary");

  await button(canary, "End canary").click();
  await button(page.getByRole("dialog"), "End canary").click();
  await expectResult(page, `Version ${versionOf("version_one")} is active.`);
  await expect(canary).toBeHidden();
});

// Follows the steps of docs/guides/dead-letters.md in the web UI, instead of on the command line.

import { handler, service } from "../support/config.js";
import { waitFor } from "../support/host.js";
import {
  button,
  download,
  expectAccessible,
  expectResult,
  goTo,
  heading,
  link,
  region,
  rows,
  signIn,
} from "../support/page.js";
import { expect, test } from "../support/test.js";

const NO_CURRENCY = { body: { amount: 120 }, headers: [["type", "invoice"]] };
const CAUSE = "missing key 'currency'";

/** Starts a host with the buggy handler `billing`, and lets it turn `count` invoices into dead letters. */
async function startBilling(startHost, count) {
  const host = await startHost(service("acme/billing"));
  await host.deploy("acme/billing", "billing");
  await host.publish("billing", NO_CURRENCY, count);
  await host.waitForDeadLetters(count);
  return host;
}

test("from the alert to all handled", async ({ page, startHost }) => {
  const host = await startBilling(startHost, 12);
  await signIn(page, host);
  await expect(region(page, "Needs attention")).toContainText(`has 12 dead letters: ${CAUSE}`);

  await link(page, "Show dead letters").click();
  await expect(heading(page)).toContainText(CAUSE);
  await expect(rows(page, "Dead letters")).toHaveCount(12);
  await expectAccessible(page, "list");

  await rows(page, "Dead letters").getByRole("link").first().click();
  await expect(region(page, "Error")).toContainText(`delivery 3 of 3 failed (error): ${CAUSE}`);
  await expect(region(page, "Headers").getByRole("term")).toHaveText(["type"]);
  await expect(region(page, "Headers").getByRole("definition")).toHaveText(["invoice"]);
  await expect(page.getByRole("group", { name: "Content of the body" })).toHaveText('{"amount":120}');
  await expectAccessible(page, "dead-letter");

  await button(page, "Redrive").click();
  await button(page, "Redrive 1 dead letter").click();
  await expect(page.getByRole("list", { name: "failures" })).toContainText(CAUSE);
  await expectAccessible(page, "redrive-failed");
  await expectResult(page, "Ended with problems: 1 failed");
  await expect(region(page, "Error of the last redrive")).toContainText(CAUSE);

  // Deploy the fix: the handler "bench" acknowledges every message.
  await host.deploy("acme/billing", "bench");
  await link(page, "Group").click();
  await button(page, "Redrive all").click();
  await expect(page.getByRole("dialog")).toContainText("planned to call acme/billing");
  await expectAccessible(page, "redrive-preview");
  expect(await host.countDeadLetters()).toBe(12);

  await button(page, "Redrive 12 dead letters").click();
  await expectResult(page, "Done: 12 handled");
  await goTo(page, "Overview");
  await expect(heading(page)).toHaveText("Everything is all right");
});

test("the handler gets a corrected body", async ({ page, startHost }) => {
  const host = await startBilling(startHost, 2);
  await signIn(page, host);
  await link(page, "Show dead letters").click();
  await rows(page, "Dead letters").getByRole("link").first().click();

  await button(page, "Correct").click();
  const body = page.getByRole("textbox", { name: "Corrected body" });
  await expect(body).toHaveValue('{"amount":120}');
  await body.fill('{"amount":120,"curency":"€"}');
  await button(page, "Preview").click();
  await button(page, "Redrive 1 dead letter").click();
  await expectResult(page, "Ended with problems: 1 failed");

  await button(page, "Correct").click();
  await expect(body).toHaveValue('{"amount":120,"curency":"€"}');
  await body.fill('{"amount":120,"currency":"€"}');
  await expectAccessible(page, "correct");

  await button(page, "Preview").click();
  await button(page, "Redrive 1 dead letter").click();
  await expectResult(page, "Done: 1 handled");
  await expect(page.getByText("The host doesn't know this dead letter")).toBeVisible();
  await expect.poll(() => host.log()).toContain("charged 120 €");
  expect(await host.countDeadLetters()).toBe(1);
});

test("a search finds one order, and the way back leads to its page", async ({ page, startHost }) => {
  const host = await startHost(service("acme/orders", "conformance"));
  for (let order = 1; order <= 51; order++) {
    const fail = { do: "log", text: "charging", then: { do: "trap", text: "no card" } };
    await host.publish("orders", { body: { order: `A-${order}`, ...fail } });
  }
  await host.waitForDeadLetters(51);
  await signIn(page, host);
  await link(page, "Show dead letters").click();

  await button(page, "Next").click();
  await expect(rows(page, "Dead letters")).toHaveCount(1);
  await rows(page, "Dead letters").getByRole("link").click();
  await expect(region(page, "Last log lines")).toContainText("charging");
  await expect(region(page, "Stack trace")).toBeVisible();
  await page.goBack();
  await expect(page.getByText("51–51 of 51")).toBeVisible();

  await page.getByRole("searchbox").fill("a-5");
  await expect(rows(page, "Dead letters")).toHaveText([/"order":"A-5"/]);
});

test("the dead letters of a renamed subscription go to the chosen one", async ({ page, startHost }) => {
  const host = await startHost(service("acme/orders", "conformance"), { isDurable: true });
  await host.publish("orders", { body: { do: "reject-until-redriven" } });
  await host.waitForDeadLetters(1);
  await host.restartWith((text) => text.replace("subscriptions.orders", "subscriptions.sales"));

  await signIn(page, host);
  await goTo(page, "Dead letters");
  await button(page, "Redrive all").click();
  await page.getByRole("dialog").getByRole("combobox").selectOption("sales");
  await button(page, "Preview").click();
  await button(page, "Redrive 1 dead letter").click();
  await expectResult(page, "Done: 1 handled");
});

test("a tenant learns that the dead letters in a shared queue are hidden", async ({ page, startHost }) => {
  const config = service("acme/orders", "conformance") + service("globex/mail", "conformance");
  const host = await startHost(config.replaceAll(/\w+-dead-letter/g, "dead"));
  await host.publish("orders", { body: { do: "reject" } });
  await host.waitForDeadLetters(1);

  await signIn(page, host, await host.createToken("acme/laptop", "read"));
  await expect(heading(page)).not.toHaveText(/all right|Checking/);
  await goTo(page, "Dead letters");
  await expect(page.getByText("Some dead letters are hidden.")).toBeVisible();
  await expect(region(page, "Groups")).toContainText("No dead letters that you can see");
});

test("a saved file equals the command's export", async ({ page, startHost }) => {
  const host = await startBilling(startHost, 3);
  await signIn(page, host, await host.createToken("acme/viewer", "read"));
  await goTo(page, "Dead letters");
  await expect(rows(page, "Groups")).toHaveCount(1);
  await expectAccessible(page, "groups");

  await button(page, "Save all").click();
  const file = await download(page, button(page, "Save 3 dead letters"));
  await expectAccessible(page, "saved");
  await expectResult(page, "Done: 3 saved");

  const lines = (text) => text.toString().trim().split("\n").sort().map(JSON.parse);
  expect(lines(file)).toEqual(lines(await host.run(["dead-letters", "export", "--all"])));
  expect(await host.countDeadLetters()).toBe(3);
});

test("a dead letter that arrives after the preview isn't discarded", async ({ page, startHost }) => {
  const host = await startBilling(startHost, 3);
  await signIn(page, host);
  await link(page, "Show dead letters").click();
  await expect(rows(page, "Dead letters")).toHaveCount(3);

  await button(page, "Discard all").click();
  await expect(button(page, "Discard 3 dead letters")).toBeVisible();
  await host.publish("billing", { body: { amount: 999 } });
  await host.waitForDeadLetters(4);

  const copy = await download(page, button(page, "Save a copy"));
  expect(copy.toString().trim().split("\n")).toHaveLength(3);
  await expectAccessible(page, "discard-preview");
  await button(page, "Discard 3 dead letters").click();
  await expectResult(page, "Done: 3 discarded");

  await expect(rows(page, "Dead letters")).toHaveCount(1);
  const left = JSON.parse(await host.run(["dead-letters", "export", "--all"]));
  expect(left.body).toBe('{"amount":999}');
});

test("a job continues after its tab has closed", async ({ page, context, startHost }) => {
  // At one dead letter per second, the redrive job takes five minutes, so it still runs when the test cancels it.
  const total = 300;
  const host = await startHost(service("acme/work", "conformance"));
  await host.publish("work", { body: { do: "reject-until-redriven", text: "not yet" } }, total);

  // Wait for the subscription's count of rejections, not for the host's list of dead letters. That list may skip some
  // when so many arrive. The redrive's preview reads the dead-letter queue itself, and finds them all.
  await waitFor("rejected", async () => (await host.subscription("work")).rejected, total);

  await signIn(page, host, await host.createToken("acme/laptop", "operate"));
  await goTo(page, "Dead letters");
  await button(page, "Redrive all").click();
  await page.getByLabel("Maximum rate per second").fill("1");
  await button(page, `Redrive ${total} dead letters`).click();
  await expect(page.getByRole("dialog")).toContainText(/\d+ of \d+ done/);
  await expectAccessible(page, "job-progress");

  await page.close();
  const left = await host.countDeadLetters();
  await waitFor("more are redriven", async () => (await host.countDeadLetters()) <= left - 3);

  const other = await context.newPage();
  await signIn(other, host);
  await goTo(other, "Dead letters");
  await expect(region(other, "Jobs")).toContainText("acme/laptop");
  await expectAccessible(other, "jobs");

  await button(other, "Show progress").click();
  const dialog = other.getByRole("dialog");
  await button(dialog, "Cancel job").click();
  await expect(dialog.getByRole("status")).toContainText("Cancelled");
  await expectResult(other, `Cancelled: ${total - (await host.countDeadLetters())} handled`);
});

test("a scan finds another program's dead letter", async ({ page, startHost }) => {
  const host = await startBilling(startHost, 0);
  await host.publish("billing-dead-letter", { body: { amount: 120, currency: "EUR" } });
  await signIn(page, host);
  await expect(region(page, "Needs attention")).toContainText("that the host hasn't read");

  await link(page, "Show dead letters").click();
  await button(page, "Scan").click();
  await expectResult(page, "Done: 1 dead letter read");
  await link(page, "another program put it there").click();
  await page.getByLabel("Select this page").check();

  await button(page, "Redrive 1 selected").click();
  await page.getByRole("dialog").getByRole("combobox").selectOption("billing");
  await expectAccessible(page, "choose-subscription");
  await button(page, "Preview").click();
  await button(page, "Redrive 1 dead letter").click();
  await expectResult(page, "Done: 1 handled");
});

test("a dead letter that names no handler goes to the chosen ones", async ({ page, startHost }) => {
  const handlers = handler("acme/a", "conformance") + handler("acme/b", "conformance");
  const host = await startHost(`${handlers}
[subscriptions.orders]
source.embedded.queue = "orders"
handlers = [{ handler = "acme/a" }, { handler = "acme/b" }]
dead_letter.embedded.queue = "dead"
`);
  await host.publish("dead", { body: {} });
  await host.run(["dead-letters", "--scan"]);
  await signIn(page, host);
  await goTo(page, "Dead letters");
  await link(page, "another program put it there").click();
  await page.getByLabel("Select this page").check();

  await button(page, "Redrive 1 selected").click();
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("combobox").selectOption("orders");
  await dialog.getByLabel("acme/b").check();
  await expectAccessible(page, "choose-handlers");
  await button(page, "Preview").click();
  await expect(dialog).toContainText("planned to call acme/b");
  await expect(dialog).toContainText("--to orders --to-handler acme/b");
});

test("the keyboard is enough to discard one dead letter", async ({ page, startHost }) => {
  const host = await startBilling(startHost, 2);
  await signIn(page, host);

  await tabTo(link(page, "Show dead letters"), "Enter");
  await expect(heading(page)).toBeFocused();
  await tabTo(rows(page, "Dead letters").getByRole("checkbox").first(), "Space");

  // A busy browser can be late with the `close` event after Escape has closed a dialog. The page must not depend on
  // that event, so suppress it entirely.
  await page.evaluate(() => addEventListener("close", (event) => event.stopPropagation(), true));

  const discard = button(page, "Discard 1 selected");
  await tabTo(discard, "Enter");
  await tabTo(button(page, "Discard 1 dead letter"), "Escape");
  await expect(discard).toBeFocused();
  expect(await host.countDeadLetters()).toBe(2);

  await page.keyboard.press("Enter");
  await tabTo(button(page, "Discard 1 dead letter"), "Enter");
  await expect(page.getByRole("dialog").getByRole("status")).toHaveText("Done: 1 discarded");
  await tabTo(button(page, "Close"), "Enter");

  await expect(rows(page, "Dead letters")).toHaveCount(1);
  await expect(heading(page)).toBeFocused();
});

/** Presses Tab until the target shows that it has the focus, and then presses `key`. */
async function tabTo(target, key) {
  const { keyboard } = target.page();
  const isFocused = () => target.evaluate((element) => element === document.activeElement);

  for (let presses = 0; presses < 50 && !(await isFocused()); presses++) {
    await keyboard.press("Tab");
  }

  await expect(target).toBeFocused();
  await expect(target).toHaveCSS("outline-style", "solid");
  await keyboard.press(key);
}

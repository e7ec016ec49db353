// Tests signing in to the web UI, and what each token may see and do there.

import { once } from "node:events";
import http from "node:http";

import { service } from "../support/config.js";
import { button, expectAccessible, goTo, heading, link, rows, signIn } from "../support/page.js";
import { expect, test } from "../support/test.js";

const BILLING = service("acme/billing", "billing");
const NO_CURRENCY = { body: { amount: 120 } };

test("a link signs in once, and leaves no secret in the history", async ({ page, startHost }) => {
  const host = await startHost(BILLING);
  const address = await signIn(page, host);
  await page.reload();
  await expect(heading(page)).toHaveText("Everything is all right");
  await expectAccessible(page, "all-right");

  const devtools = await page.context().newCDPSession(page);
  const { entries } = await devtools.send("Page.getNavigationHistory");
  expect(entries.map((entry) => entry.url)).toEqual(["about:blank", `${host.url}/#/`]);
  expect(await page.context().storageState()).toEqual({ cookies: [], origins: [] });

  const other = await page.context().newPage();
  await other.goto(address);
  await expect(other.getByRole("alert")).toContainText("expired or was already used");
  await expect(heading(other)).toHaveText("Sign in");

  const refused = page.waitForResponse((it) => it.url().endsWith("/v1/sign-in"));
  await page.goto(address);
  await (await refused).finished();
  await expect(heading(page)).toHaveText("Everything is all right");
});

test("a token signs in until the user signs out", async ({ page, startHost }) => {
  const host = await startHost(BILLING);
  await page.goto(`${host.url}/#/dead-letters`);

  await page.getByLabel("Token").fill("a-wrong-token-0123456789");
  await button(page, "Sign in").click();
  await expect(page.getByRole("alert")).toContainText("doesn't accept this token");
  await expectAccessible(page, "sign-in");

  await page.getByLabel("Token").fill(host.token);
  await button(page, "Sign in").click();
  await expect(page.getByText("No dead letters")).toBeVisible();
  expect(page.url()).toBe(`${host.url}/#/dead-letters`);

  await button(page, "Sign out").click();
  await page.reload();
  await expect(heading(page)).toHaveText("Sign in");
});

test("a revoked token signs its tab out", async ({ page, startHost }) => {
  const host = await startHost(BILLING);
  await signIn(page, host, await host.createToken("acme/laptop", "read"));
  await expect(rows(page, "Subscriptions")).toHaveCount(1);

  await host.run(["tokens", "revoke", "acme/laptop"]);
  await expect(page.getByRole("alert")).toContainText("no longer accepts your token");
  await expect(page.getByText("billing")).toHaveCount(0);
  expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
});

test("a tenant sees only itself, and a reader can't act", async ({ page, startHost }) => {
  const host = await startHost(BILLING + service("globex/invoices", "billing"));
  await host.publish("billing", NO_CURRENCY);
  await host.publish("invoices", NO_CURRENCY, 2);
  await host.waitForDeadLetters(3);

  await signIn(page, host, await host.createToken("acme/viewer", "read"));
  await expect(page.getByRole("banner")).toContainText("acme/viewer · read");
  await expect(heading(page)).toHaveText("1 thing needs attention");
  await expect(rows(page, "Subscriptions")).toHaveText([/billing/]);
  await expect(page.getByRole("img", { name: "Last hour" }).first()).toHaveAccessibleName(/ 1 rejected/);
  await expect(page.getByRole("main")).not.toContainText(/globex|invoices/);
  await expect(button(page, "Pause billing")).toBeDisabled();

  await goTo(page, "Dead letters");
  await expect(rows(page, "Groups")).toHaveText([/acme\/billing/]);
  await expect(button(page, "Redrive all")).toBeDisabled();
  await expect(button(page, "Discard all")).toBeDisabled();
  await expect(page.getByText("needs the role operate")).toBeVisible();

  await goTo(page, "Handlers");
  await expect(rows(page, "Handlers")).toHaveText([/acme\/billing/]);
  await link(page, "acme/billing").click();
  await expect(rows(page, "Last errors")).toHaveText([/missing key 'currency'/]);

  await page.goto(`${host.url}/#/handlers/globex/invoices`);
  await expect(page.getByText("your token can't see it")).toBeVisible();
  await expectAccessible(page, "unknown-handler");
});

test("another site can't frame the page, or act for its user", async ({ page, startHost, origins }) => {
  const host = await startHost(BILLING);
  await host.publish("billing", NO_CURRENCY);
  await host.waitForDeadLetters(1);
  await signIn(page, host);

  const site = http.createServer((_, response) => response.end("<!doctype html>")).unref();
  await once(site.listen(0, "127.0.0.1"), "listening");
  const origin = `http://127.0.0.1:${site.address().port}`;
  origins.add(origin);

  // Open the other site in the same tab. If it could frame our page, the frame would find the token in this tab's
  // session storage.
  await page.goto(origin);
  await page.setContent(`<iframe src="${host.url}"></iframe>`);
  await expect.poll(() => page.frames()[1]?.url()).toBe("chrome-error://chromewebdata/");

  await page.evaluate(async (url) => {
    const body = '{"all": true, "unsaved": true}';
    const request = { method: "POST", body, credentials: "include" };
    const headers = { "content-type": "application/json" };
    await Promise.allSettled([fetch(url, { ...request, mode: "no-cors" }), fetch(url, { ...request, headers })]);
  }, `${host.url}/v1/dead-letters/discard`);

  await expect.poll(() => host.log()).toContain("admin token missing or wrong");
  expect(await host.countDeadLetters()).toBe(1);
});

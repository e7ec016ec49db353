// Steps and checks that several tests share.

import fs from "node:fs";

import { expect, test } from "@playwright/test";
import axe from "axe-core";

export const DESKTOP = { width: 1200, height: 800 };
export const PHONE = { width: 375, height: 760 };

export const WRITES_SCREENSHOTS = Boolean(process.env.PUMPHOUSE_WRITE_SCREENSHOTS);

/** Opens the link that `pumphouse ui` prints, and returns it. */
export async function signIn(page, host, token = host.token) {
  const link = (await host.run(["ui"], { PUMPHOUSE_URL: host.url, PUMPHOUSE_TOKEN: token })).trim();
  await page.goto(link);
  await expect(button(page, "Sign out")).toBeVisible();
  return link;
}

/** Follows a link of the main navigation. */
export async function goTo(page, name) {
  await page.getByRole("navigation", { name: "Main" }).getByRole("link", { name }).click();
}

export const button = (parent, name) => parent.getByRole("button", { name, exact: true });
export const link = (parent, name) => parent.getByRole("link", { name });
export const region = (page, name) => page.getByRole("region", { name, exact: true });
export const heading = (page) => page.getByRole("heading", { level: 1 });

/** The rows of a table, without its head. */
export function rows(page, name) {
  const all = page.getByRole("table", { name, exact: true }).getByRole("row");
  return all.filter({ has: page.getByRole("cell") });
}

/** Waits until the open dialog reports this, such as "Done: 2 handled", and closes it. */
export async function expectResult(page, text) {
  const dialog = page.getByRole("dialog");
  await expect(dialog.getByRole("status")).toHaveText(text);
  await button(dialog, "Close").click();
}

/** Clicks, and returns the contents of the file that the browser saves. */
export async function download(page, target) {
  const [file] = await Promise.all([page.waitForEvent("download"), target.click()]);
  return fs.readFileSync(await file.path());
}

/**
 * Checks the current view for accessibility problems and overflow: light and dark, on a phone and on a desktop. `name`
 * labels the failures and the screenshots.
 */
export async function expectAccessible(page, name) {
  if (await page.evaluate(() => !window.axe)) await page.evaluate(axe.source);
  expect.soft(await page.locator("body").innerText()).not.toMatch(/NaN|undefined|\[object/);

  for (const [device, size] of Object.entries({ phone: PHONE, desktop: DESKTOP })) {
    await page.setViewportSize(size);

    for (const colorScheme of ["dark", "light"]) {
      const label = `${name}-${device}-${colorScheme}`;
      await page.emulateMedia({ colorScheme });
      expect.soft(await page.evaluate(findViolations, colorScheme), label).toEqual([]);

      const path = test.info().outputPath(`${label}.png`);
      if (WRITES_SCREENSHOTS) await page.screenshot({ path, fullPage: true });
    }
    expect.soft(await page.evaluate(findOverflow), `${name} on a ${device}`).toEqual([]);
  }
  await expectUsableOnPhone(page);
}

/** Checks that the current view fits a phone with text of twice the size, and that a finger can hit its buttons. */
async function expectUsableOnPhone(page) {
  await page.setViewportSize(PHONE);
  await page.evaluate(() => (document.documentElement.style.fontSize = "200%"));
  expect.soft(await page.evaluate(findOverflow)).toEqual([]);

  await page.evaluate(() => (document.documentElement.style.fontSize = ""));
  const findSmall = (all) => all.filter((it) => it.offsetHeight < 44 || it.offsetWidth < 44).map((it) => it.outerHTML);
  expect.soft(await page.locator("button:visible, header nav a").evaluateAll(findSmall)).toEqual([]);
  await page.setViewportSize(DESKTOP);
}

/**
 * Runs in the browser, and returns the violations that axe finds. The dark scheme differs only in its colors, so only
 * the rules about colors are checked for it.
 */
async function findViolations(colorScheme) {
  const { violations } = await window.axe.run({
    runOnly: colorScheme === "dark" ? ["cat.color"] : undefined,
    rules:
      colorScheme === "dark" ? { "color-contrast-enhanced": { enabled: false } } : { "target-size": { enabled: true } },
    resultTypes: ["violations"],
  });

  return violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}\n${node.failureSummary}`));
}

/** Runs in the browser. Finds what scrolls sideways, or is cut off at the edge of a card. */
function findOverflow() {
  const frames = Array.from(document.querySelectorAll("html, dialog, .card"));
  const tooWide = frames.filter((frame) => frame.scrollWidth > frame.clientWidth);
  return tooWide.map((frame) => frame.cloneNode().outerHTML);
}

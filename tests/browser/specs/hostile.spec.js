// Tests that the web UI shows untrusted text harmlessly. A message's sender chooses its body and headers, and through
// them can also influence errors and log lines.

import { service } from "../support/config.js";
import { button, download, expectAccessible, goTo, heading, link, region, rows, signIn } from "../support/page.js";
import { expect, test } from "../support/test.js";

const MARKUP =
  `</pre>'"><img class=injected src=//example.com/a onerror=alert(1)>` +
  "<script class=injected>alert(2)</script><a class=injected href=javascript:alert(3)>&amp;${4}";

/** Contains a character that reverses the text after it, and a space of zero width. */
const INVISIBLE = "pay \u202e001\u200b";
const ESCAPED = String.raw`pay \u{202e}001\u{200b}`;

const body = (page) => page.getByRole("group", { name: "Content of the body" });

async function expectHarmless(page) {
  await expect(page.locator(".injected")).toHaveCount(0);
  expect(await page.getByRole("main").textContent()).not.toMatch(/[\u202e\u200b]/);
}

/** Lets a handler that expects JSON reject a message, and opens its dead letter. */
async function openDeadLetter(page, startHost, message) {
  const host = await startHost(service("acme/billing", "billing"));
  await host.publish("billing", message);
  await host.waitForDeadLetters(1);

  await signIn(page, host);
  await link(page, "Show dead letters").click();
  await rows(page, "Dead letters").getByRole("link").first().click();
}

test("errors and log lines are only text in every view", async ({ page, startHost }) => {
  const host = await startHost(service("acme/work", "conformance"));
  const text = `${MARKUP} ${INVISIBLE} ${"W".repeat(300)}`;
  await host.publish("work", { body: { do: "log", text, then: { do: "reject", text } } });
  await host.waitForDeadLetters(1);
  await host.publish("work", { body: { do: "sequence", steps: [{ do: "trap", text }, "ack"] } });

  const expectText = async (element, name) => {
    await expect(element).toContainText(MARKUP.slice(0, 40));
    await expectHarmless(page);
    await expectAccessible(page, name);
  };

  await signIn(page, host);
  await expectText(region(page, "Needs attention"), "hostile-overview");
  await goTo(page, "Dead letters");
  await expectText(rows(page, "Groups"), "hostile-groups");
  await rows(page, "Groups").getByRole("link").first().click();
  await expectText(heading(page), "hostile-list");

  await rows(page, "Dead letters").getByRole("link").first().click();
  await expect(region(page, "Error")).toContainText(`${MARKUP} ${ESCAPED}`);
  await button(page, "Redrive").click();
  await button(page, "Redrive 1 dead letter").click();
  await expectText(page.getByRole("list", { name: "failures" }), "hostile-failure");
  await button(page, "Close").click();

  await goTo(page, "Handlers");
  await expectText(rows(page, "Handlers"), "hostile-handlers");
  await link(page, "acme/work").click();
  await expect(page.getByRole("log")).toContainText(`${MARKUP} ${ESCAPED}`);
  await expectText(rows(page, "Last errors"), "hostile-handler");
});

test("a body and its headers are shown exactly", async ({ page, startHost }) => {
  const text = `  ${MARKUP}\n\t${INVISIBLE}\r\n\0`;
  const headers = [
    [MARKUP, INVISIBLE],
    ["__proto__", MARKUP],
  ];
  await openDeadLetter(page, startHost, { body: text, headers, content_type: "text/html" });

  expect(await body(page).textContent()).toBe(`  ${MARKUP}\n\t${ESCAPED}\\u{d}\n\\u{0}`);
  await expect(region(page, "Headers").getByRole("term")).toHaveText([MARKUP, "__proto__"]);
  await expect(region(page, "Headers").getByRole("definition")).toHaveText([ESCAPED, MARKUP]);
  await expectHarmless(page);
  await expectAccessible(page, "hostile-body");

  expect(await download(page, button(page, "Download"))).toEqual(Buffer.from(text));
});

test("formatted JSON keeps its numbers and repeated keys", async ({ page, startHost }) => {
  await openDeadLetter(page, startHost, { body: '{"id":12345678901234567891,"id":"{ a, b }"}' });

  await button(page, "JSON").click();
  await expect.poll(() => body(page).textContent()).toBe('{\n  "id": 12345678901234567891,\n  "id": "{ a, b }"\n}');
});

test("a binary body is shown as hex, and corrected with a file", async ({ page, startHost }) => {
  const bytes = Buffer.from(Array.from({ length: 256 }, (_, index) => 255 - index));
  await openDeadLetter(page, startHost, { body_base64: bytes.toString("base64") });

  await expect(body(page)).toContainText("00000000  ff fe fd fc");
  await expectAccessible(page, "binary-body");
  expect(await download(page, button(page, "Download"))).toEqual(bytes);

  await button(page, "Correct").click();
  const buffer = Buffer.from('{"amount":1,"currency":"EUR"}');
  await page.getByLabel("Corrected body").setInputFiles({ name: "a", mimeType: "text/plain", buffer });
  await expectAccessible(page, "correct-file");
  await button(page, "Preview").click();
  await button(page, "Redrive 1 dead letter").click();
  await expect(page.getByRole("dialog").getByRole("status")).toHaveText("Done: 1 handled");
});

test("a huge body is shown in parts", async ({ page, startHost }) => {
  const text = Array.from({ length: 100_000 }, (_, index) => `<b>${index}`).join("");
  await openDeadLetter(page, startHost, { body: text });

  const first = await body(page).textContent();
  expect(first.length).toBeLessThan(20_000);
  await button(page, "Next").click();
  await expect(page.getByText("Part 2 of")).toBeVisible();

  const both = first + (await body(page).textContent());
  expect(both.length).toBeGreaterThan(first.length);
  expect(text.startsWith(both)).toBe(true);
  expect((await download(page, button(page, "Download"))).equals(Buffer.from(text))).toBe(true);
});

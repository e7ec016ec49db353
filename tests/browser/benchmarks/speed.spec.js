// Prints how long the page takes. Run it with `PUMPHOUSE_MEASURE=1 cargo xtask browser`.

import os from "node:os";

import { handler, service, subscription } from "../support/config.js";
import { button, link, rows, signIn } from "../support/page.js";
import { expect, test } from "../support/test.js";

const LOADS = 11;
const SUBSCRIPTIONS = 1_000;
const DEAD_LETTERS = 100_000;
const MESSAGES_PER_CALL = 1_000;

test("a small installation", async ({ browser, startHost }) => {
  await measureLoads(browser, await startHost(service("acme/billing", "billing")));
});

test("1,000 subscriptions and 100,000 dead letters", async ({ browser, page, startHost }) => {
  test.setTimeout(3_600_000);
  const host = await startLargeHost(startHost);
  await measureLoads(browser, host);

  await signIn(page, host);
  const search = page.getByRole("searchbox", { name: "Search subscriptions" });
  await measureStep("search subscriptions", () => search.fill("queue-777"), "tbody tr:only-child");
  await measureStep(
    "groups",
    () => link(page, /^Dead letters/).click(),
    "table[aria-label=Groups]",
  );
  await measureStep(
    "list",
    () => link(page, "List all").click(),
    "table[aria-label='Dead letters']",
  );
  await measureStep("next page", () => button(page, "Next").click(), ":text('51–100')");
  await measureStep(
    "one dead letter",
    () => rows(page, "Dead letters").getByRole("link").first().click(),
    ".body",
  );

  await page.goBack();
  await measureStep(
    "preview of discarding all",
    () => button(page, "Discard all").click(),
    ":text('This will discard 100,000')",
  );
  await measureStep(
    "discarding all",
    () => button(page, "Discard 100,000 dead letters").click(),
    ":text('Done: 100,000 discarded')",
  );

  /** Includes Playwright's own work for the step, so the page is a little faster than this. */
  async function measureStep(name, step, selector) {
    const start = performance.now();
    await step();
    await page.locator(selector).waitFor({ timeout: 0 });
    report(name, `${Math.round(performance.now() - start)} ms`);
  }
});

/** A handler publishes the messages, which is faster than the API. */
async function startLargeHost(startHost) {
  const names = Array.from({ length: SUBSCRIPTIONS - 1 }, (_, index) => `queue-${index}`);
  const config = [
    'log.level = "error"',
    handler("acme/sender", "conformance"),
    'grants.publish.next.embedded.queue = "queue-1"',
    subscription("sender", "acme/sender"),
    handler("acme/work", "conformance"),
    "reuse_instances = true",
    "grants.logging = false",
    ...names.map((name) => subscription(name, "acme/work")),
  ];
  const host = await startHost(config.join("\n"));

  const rejected = { do: "reject", text: "missing key 'currency'" };
  const body = { do: "publish", to: "next", times: MESSAGES_PER_CALL, body: rejected };
  await host.publish("sender", { body }, DEAD_LETTERS / MESSAGES_PER_CALL);

  const count = async () => (await host.subscription("queue-1")).rejected;
  await expect.poll(count, { timeout: 0, intervals: [5_000] }).toBe(DEAD_LETTERS);

  // The index skips rejections that come faster than it can write them.
  if ((await host.countDeadLetters()) < DEAD_LETTERS) await host.run(["dead-letters", "--scan"]);
  return host;
}

/**
 * The first load has a new profile, so nothing is cached, and it includes signing in with a code.
 * The second one is a reload.
 */
async function measureLoads(browser, host) {
  const [firstLoads, reloads] = [[], []];
  for (let count = 0; count < LOADS; count++) {
    const page = await browser.newPage();
    await page.addInitScript(watchFirstRows);

    const { code } = await host.request("POST", "/v1/sign-in-codes");
    await page.goto(`${host.url}/#code=${code}`);
    firstLoads.push(await page.evaluate(() => window.firstRows));

    await page.reload();
    reloads.push(await page.evaluate(() => window.firstRows));
    await page.close();
  }

  reportLoads("overview in a new profile", firstLoads);
  reportLoads("overview after a reload", reloads);
  report("its files", `${firstLoads[0].files} with ${firstLoads[0].bytes} bytes`);
}

function reportLoads(name, loads) {
  const times = loads.map((load) => load.ms).sort((a, b) => a - b);
  report(name, `median ${times[(LOADS - 1) / 2]} ms, from ${times[0]} to ${times.at(-1)} ms`);
}

/** Runs in the browser. Notes when the first frame with the subscriptions was painted. */
function watchFirstRows() {
  const measure = () => {
    const resources = performance
      .getEntriesByType("resource")
      .filter((it) => it.name.includes("/ui/"));
    const files = [...performance.getEntriesByType("navigation"), ...resources];
    const bytes = files.reduce((total, file) => total + file.encodedBodySize, 0);
    return { ms: Math.round(performance.now()), files: files.length, bytes };
  };

  window.firstRows = new Promise((resolve) => {
    const onFrame = () => {
      if (document.querySelector("tbody tr")) setTimeout(() => resolve(measure()));
      else requestAnimationFrame(onFrame);
    };
    onFrame();
  });
}

function report(name, result) {
  console.log(`${name}: ${result} (load average ${os.loadavg()[0].toFixed(1)})`);
}

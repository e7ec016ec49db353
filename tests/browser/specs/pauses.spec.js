// Tests that a pause changes only what was meant, and that the page says what still runs.

import { service } from "../support/config.js";
import { waitFor } from "../support/host.js";
import { button, expectResult, goTo, link, region, rows, signIn } from "../support/page.js";
import { expect, test } from "../support/test.js";

const TWO = service("acme/audit", "conformance") + service("acme/billing", "conformance");

test("a double click pauses one subscription, whose last call still runs", async ({ page, startHost }) => {
  const host = await startHost(TWO);
  await host.publish("billing", { body: { do: "sleep", ms: 25_000 } });
  await waitFor("the call runs", async () => (await host.subscription("billing")).in_flight, 1);
  await signIn(page, host);

  // The delay lets the page update between the two clicks.
  await button(page, "Pause billing").dblclick({ delay: 200 });
  await expect(rows(page, "Subscriptions")).toHaveText([/audit.*running/s, /billing.*paused.*handler still runs/s]);
  expect(host.log().match(/subscription (paused|resumed)/g)).not.toContain("subscription resumed");
  expect((await host.subscription("audit")).condition).toBe("running");
});

test("a pause that a frozen host doesn't answer isn't called a failure", async ({ page, startHost }) => {
  const host = await startHost(TWO);
  await signIn(page, host);
  await expect(button(page, "Pause audit")).toBeVisible();

  const thaw = host.freeze();
  await button(page, "Pause audit").click();
  await expect(page.getByRole("dialog").getByRole("heading")).toHaveText("Not confirmed: audit may still pause");
  thaw();
});

test("the operator's pause keeps a tenant only from that subscription", async ({ page, startHost }) => {
  const host = await startHost(TWO);
  for (const queue of ["audit", "billing"]) {
    await host.publish(queue, { body: { do: "reject-until-redriven", text: `no ${queue}` } });
  }
  await host.waitForDeadLetters(2);
  const token = await host.createToken("acme/laptop", "operate");
  await host.run(["pause", "audit"]);
  await host.request("PUT", "/v1/subscriptions/billing/pause", undefined, token);

  await signIn(page, host, token);
  await goTo(page, "Dead letters");
  await button(page, "Redrive all").click();
  const dialog = page.getByRole("dialog");
  await expect(dialog.getByRole("list", { name: "failures" })).toContainText("the operator has paused audit");
  await expect(dialog).toContainText("billing is paused, but its handler still runs for a redrive");
  await button(page, "Redrive 1 dead letter").click();
  await expectResult(page, "Done: 1 handled");
  await expect(link(region(page, "Groups"), "no audit")).toBeVisible();
});

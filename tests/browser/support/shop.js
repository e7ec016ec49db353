// A small shop with an hour of history, for the screenshots in the documentation.

import { randomInt } from "node:crypto";

import postgres from "postgres";

import { service } from "./config.js";
import { versionOf, waitFor } from "./host.js";

export const SHOP = [
  service("acme/billing"),
  service("acme/emails", "bench"),
  service("acme/orders", "orders"),
  service("acme/shipping", "bench"),
].join("");

/** The usual number of messages a second. */
const RATES = { billing: 4, emails: 2, orders: 7, shipping: 3 };

/** How many minutes ago the buggy version of billing was deployed, in the invented history. */
const BUG_AGE = 9;

const newOrder = () => ({ id: "A-10482", quantity: 2, amount: randomInt(8, 400), currency: "EUR" });

const INVOICE = {
  body: {
    invoice: "2026-10482",
    customer: "C-2291",
    amount: 120,
    items: [{ sku: "MUG-01", quantity: 2 }],
  },
  headers: [
    ["type", "invoice"],
    ["origin", "checkout-eu"],
  ],
  content_type: "application/json",
};

/** Deploys a version of billing that has a bug, causes dead letters, and pauses shipping. */
export async function breakShop(host) {
  const token = await host.createToken("acme/ci", "deploy");
  await host.deploy("acme/billing", "version_one", { token, commit: "4be07d19".repeat(5) });
  await host.deploy("acme/billing", "billing", { token, commit: "c81a5f36".repeat(5) });

  await host.publish("billing", INVOICE, 42);
  for (const id of ["A-10417", "A-10433", "A-10460"]) {
    await host.publish("orders", { body: { id, quantity: 0 } });
  }
  await host.publish("orders", { body: { ...newOrder(), cancelled: true } });
  await host.waitForDeadLetters(46);
  await host.run(["pause", "shipping"]);

  // The chart marks each deployment. Wait until the host has recorded them all. If it recorded a deployment after
  // `addHistory`, the chart would show that deployment next to the invented one.
  await waitFor("every version is marked", async () => {
    const { deployments } = (await host.request("GET", "/v1/activity")).total;
    const versions = new Map(deployments.map((it) => [it.handler, it.version]));
    return versions.size === 4 && versions.get("acme/billing") === versionOf("billing");
  });
}

/** Publishes good messages at the usual rates, until the returned function is called. */
export function startTraffic(host) {
  const requests = [];
  const timers = Object.entries(RATES).map(([queue, rate]) =>
    setInterval(() => requests.push(host.publish(queue, { body: newOrder() })), 1_000 / rate),
  );

  return async () => {
    timers.forEach(clearInterval);
    await Promise.all(requests);
  };
}

/** Invents an hour of history for the charts, by writing the rows that a host would have written to the store. */
export async function addHistory(store) {
  const sql = postgres(store);
  const now = Math.floor(Date.now() / 60_000);
  const ages = Array.from({ length: 59 }, (_, index) => index + 1);

  const rows = ages.flatMap((age) => rowsOf(age).map((row) => ({ ...row, minute: now - age })));
  await sql`INSERT INTO pumphouse.timeline ${sql(rows)}`;

  // Move the buggy deployment of billing back in time. Remove the other deployments, as if they were older than the
  // chart.
  await sql`
    UPDATE pumphouse.timeline_deployments SET minute = ${now - BUG_AGE}
    WHERE id = (SELECT max(id) FROM pumphouse.timeline_deployments WHERE handler = 'acme/billing')`;
  await sql`DELETE FROM pumphouse.timeline_deployments WHERE minute != ${now - BUG_AGE}`;
  await sql.end();
}

/** One minute's rows: for each subscription, for the tenant, and for the host. */
function rowsOf(age) {
  const rows = Object.keys(RATES).map((name) => ({
    ...outcomes(name, age),
    series: `acme/${name}`,
  }));
  const sum = (outcome) => [outcome, rows.reduce((total, row) => total + row[outcome], 0)];
  const total = Object.fromEntries(["handled", "deferred", "failed", "rejected"].map(sum));

  const all = [...rows, { ...total, series: "acme/" }, { ...total, series: "" }];
  return all.map((row) => ({ ...row, host: 1, in_flight: 0 }));
}

function outcomes(name, age) {
  const usual = 60 * RATES[name];
  const wave = 1 - 0.2 * Math.sin(age / 7) + 0.1 * Math.sin(age * age + usual);
  const share = (applies, part) => (applies ? Math.round(usual * wave * part) : 0);

  return {
    handled: share(true, 1),
    deferred: share(name === "emails" && age > 30 && age < 38, 0.8),
    failed: share(name === "billing" && age < BUG_AGE, 0.4),
    rejected: 0,
  };
}

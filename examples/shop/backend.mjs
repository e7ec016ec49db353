// The part of a shop's backend that talks to Pumphouse. It uses only the admin API, and needs Node.js 20 or later.
// See docs/guides/customers.md.
import { readFileSync } from "node:fs";

const HELP = `usage: node backend.mjs COMMAND

  sign-up CUSTOMER PLAN   sign a customer up, or change its plan
  token CUSTOMER NAME     create a token, with which the customer deploys
  publish CUSTOMER BODY   publish an event for a customer
  bill [SINCE UNTIL]      print the bills for this month, or for the days from SINCE and before UNTIL
  erase CUSTOMER          erase a customer, with its usage

PUMPHOUSE_URL is the host's address. PUMPHOUSE_TOKEN is the operator's token, by default from state/admin.token.`;

const CENTS_PER_CALL = 2;
const TIMEOUT_MS = 60_000;

/** Sends a request with the operator's token, and returns the response's JSON. */
async function request(method, path, body) {
  const host = process.env.PUMPHOUSE_URL ?? "http://127.0.0.1:9180";
  const token = process.env.PUMPHOUSE_TOKEN ?? readFileSync("state/admin.token", "utf8").trim();
  const response = await fetch(new URL(path, host), {
    method,
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  if (!response.ok) {
    const problem = await response.json().catch(() => ({}));
    throw new Error(problem.detail ?? `${method} ${path} failed with status ${response.status}`);
  }
  return response.status === 204 ? null : response.json();
}

/** Checks a name before it becomes part of a path, where `/` or `..` would select another request. */
function checked(name) {
  if (!/^[\w-]{1,64}$/.test(name)) throw new Error(`invalid name "${name}"; use at most 64 letters, digits, - and _`);
  return name;
}

async function signUp(customer, plan) {
  await request("PUT", `/v1/tenants/${checked(customer)}`, { plan });
  console.log(`${customer} is on the plan ${plan}`);
}

/** The host keeps only a hash of the secret, so show it to the customer now. */
async function createToken(customer, name) {
  const token = await request("POST", `/v1/tokens/${checked(customer)}/${checked(name)}`, { role: "operate" });
  console.log(token.secret);
}

/** This request is for the embedded broker. With another broker, publish with its client, and set the same header. */
async function publish(customer, body) {
  await request("POST", "/v1/queues/events/messages", { headers: { customer }, body });
  console.log(`published an event for ${customer}`);
}

async function bill(since, until) {
  const query = new URLSearchParams(since ? { since, until } : {});
  for (;;) {
    const page = await request("GET", `/v1/usage?${query}`);
    for (const { name, calls } of page.tenants) {
      console.log(`${name} owes $${((calls * CENTS_PER_CALL) / 100).toFixed(2)} (calls: ${calls})`);
    }
    if (page.next === null) return;
    // All pages must cover the same period, even if the month ends between two of them.
    query.set("since", page.since);
    query.set("until", page.until);
    query.set("after", page.next);
  }
}

async function erase(customer) {
  await request("DELETE", `/v1/tenants/${checked(customer)}/data`);
  console.log(`${customer} is erased`);
}

const COMMANDS = new Map([
  ["sign-up", { run: signUp, argumentCounts: [2] }],
  ["token", { run: createToken, argumentCounts: [2] }],
  ["publish", { run: publish, argumentCounts: [2] }],
  ["bill", { run: bill, argumentCounts: [0, 2] }],
  ["erase", { run: erase, argumentCounts: [1] }],
]);

const [name, ...values] = process.argv.slice(2);
const command = COMMANDS.get(name);
if (command?.argumentCounts.includes(values.length)) {
  await command.run(...values).catch((error) => {
    console.error(`error: ${error.message}${error.cause ? `: ${error.cause.message}` : ""}`);
    process.exitCode = 1;
  });
} else {
  console.error(HELP);
  process.exitCode = 64;
}

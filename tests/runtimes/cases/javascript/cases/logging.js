// Log lines, errors and traces.
import asyncHooks from "node:async_hooks";
import diagnostics from "node:diagnostics_channel";
import stream from "node:stream";
import util from "node:util";

import { sleep } from "./helpers.js";

/** Calls `use` with a console, and returns what it printed. */
function capture(use) {
  let printed = "";
  const output = new stream.Writable({
    write(chunk, _, done) {
      printed += chunk;
      done();
    },
  });
  use(new console.Console(output));
  return printed;
}

export const formatsPlaceholders = () =>
  util.format("%s %d %j", "a", 1.5, { b: 1 }, new Map([[1, { c: [new Date(0)] }]]));

export function inspectsNestedOrder() {
  return util.inspect({
    id: "ord_1042",
    customer: { name: "Anna O'Neil", address: { city: "Köln", location: { latitude: 50.9 } } },
    lines: [{ sku: "A-1", quantity: 2 }],
    note: undefined,
  });
}

export const inspectsLongArray = () => util.inspect(Array.from({ length: 120 }, (_, index) => index * 7));

export function inspectsClassesAndCycles() {
  class Customer {
    tags = new Set(["new"]);
    token = Buffer.from("abc");
    balance = 10n;
  }
  const customer = new Customer();
  customer.referrer = customer;
  return util.inspect(customer, { depth: null, breakLength: Infinity });
}

export function hidesSecretFromInspect() {
  const password = { value: "hunter2", [util.inspect.custom]: () => "[redacted]" };
  return util.format("login", { user: "anna", password });
}

export function logsToCustomConsole() {
  return capture((logger) => {
    logger.group("batch %d", 7);
    logger.warn("skipped", { id: 3 });
    logger.groupEnd();
    logger.count("retries");
  });
}

export const logsTable = () => capture((logger) => logger.table([{ sku: "A-1", quantity: 2 }]));

export function writesJsonLogLine() {
  const entry = { level: "info", time: new Date(0), url: new URL("https://example.com/a"), id: 10n, token: "secret" };
  return JSON.stringify(entry, (key, value) => {
    if (key === "token") return undefined;
    return typeof value === "bigint" ? String(value) : value;
  });
}

class PaymentError extends Error {
  constructor(message, options) {
    super(message, options);
    this.name = "PaymentError";
    this.code = "card_declined";
  }
}

export function serializesErrorWithCause() {
  const error = new PaymentError("charge failed", { cause: new RangeError("limit exceeded") });
  return [String(error), JSON.stringify(error), String(error.cause), Object.getOwnPropertyNames(error).sort()];
}

export const startsStackWithMessage = () => new TypeError("order has no lines").stack.split("\n")[0];

export function inspectsErrorProperties() {
  const error = Object.assign(new Error("charge failed", { cause: "timeout" }), { status: 504 });
  // Stack frames contain paths, which differ between the sides.
  error.stack = "Error: charge failed";
  return util.inspect(error);
}

export async function addsRequestIdToLogLines() {
  const context = new asyncHooks.AsyncLocalStorage();
  const lines = [];
  const log = (text) => lines.push(`${context.getStore()?.id ?? "none"} ${text}`);
  async function charge() {
    log("started");
    await sleep(1).then(() => log("charged"));
  }

  await Promise.all(["a", "b"].map((id) => context.run({ id }, charge)));
  log("done");
  return lines.sort();
}

export async function tracesThroughChannel() {
  const channel = diagnostics.tracingChannel("orders");
  const storage = new asyncHooks.AsyncLocalStorage();
  const seen = [];
  for (const event of ["start", "end", "asyncStart", "asyncEnd", "error"]) {
    channel.subscribe({ [event]: ({ result, error }) => seen.push([event, result, error]) });
  }
  channel.start.bindStore(storage, ({ id }) => id);

  seen.push(channel.traceSync(() => storage.getStore(), { id: 1 }));
  seen.push(await channel.tracePromise(async () => storage.getStore(), { id: 2 }));
  seen.push(await channel.tracePromise(() => Promise.reject("failed")).catch(String));
  return seen;
}

export const inspectsWebClasses = () => util.inspect([new URLSearchParams("a=1&b=2"), new Headers({ accept: "*/*" })]);

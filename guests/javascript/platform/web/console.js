// The global `console`, which writes to the host's log, and the formatting of a handler's errors.
import logging from "wasi:logging/logging@0.1.0-draft";

import { addAdvice, addLibraryAdvice } from "../../engine/advice.js";
import { hooks } from "../../engine/hooks.js";
import { throwIfBuilding } from "../../engine/snapshot.js";
import { translateStack } from "../../engine/stack.js";

const MAX_CAUSES = 20;
const MAX_DEPTH = 5;
const MAX_ITEMS = 100;
/** A message of up to this many characters comes before the error's place, and a longer one after it. */
const MAX_SHORT_TEXT = 300;
/**
 * We cut log texts to this length. The host would refuse a much longer text. Nothing is lost, because the host's log
 * keeps less than this anyway.
 */
const MAX_LENGTH = 100_000;

const forHost = (text) => text.slice(0, MAX_LENGTH).toWellFormed();

/** Returns `TypeError: what went wrong (handler.js:17)`, followed by the stack trace and the causes. */
export function describeError(error, parents = []) {
  if (!(error instanceof Error)) return forHost(`thrown value: ${inspect(error)}`);

  const chain = [error];
  while (chain.length < MAX_CAUSES) {
    const cause = causeOf(chain.at(-1));
    if (cause == null || chain.includes(cause)) break;
    chain.push(cause);
  }
  const describe = (value) =>
    value instanceof Error ? describeWithoutCause(value) : inspect(value, [...parents, error]);
  return forHost(chain.map(describe).join("\ncaused by "));
}

function causeOf(error) {
  if (!(error instanceof Error)) return undefined;
  if (error.cause != null) return error.cause;
  if (error instanceof AggregateError) return error.errors?.[0];
  return hooks.causeFinders.map((findCause) => findCause(error)).find((cause) => cause != null);
}

function describeWithoutCause(error) {
  // A line of the stack is `at price (handler.js:17)` or `at handler.js:17`. The error's place is the innermost one in
  // the project's own code.
  const stack =
    translateStack(String(error.stack ?? ""))
      .match(/\n {4}at .*/g)
      ?.join("") ?? "";
  const places = Array.from(stack.matchAll(/^ {4}at (?:.* \()?(.+:\d+)\)?$/gm), (found) => found[1]);
  const place = places.find((place) => !place.includes("node_modules/")) ?? places[0];
  const where = place ? ` (${place})` : "";
  let text = addAdvice(String(error.message));
  if (places[0]?.includes("node_modules/")) text = addLibraryAdvice(text);
  // The place must be in the first line, and must survive if the host truncates that line. So it precedes a long
  // message.
  const isShort = text.length <= MAX_SHORT_TEXT && !text.includes("\n");
  return (isShort ? `${error.name}: ${text}${where}` : `${error.name}${where}: ${text}`) + stack;
}

/** Turns any value into text. `parents` are the objects that contain it, for detecting cycles. */
function inspect(value, parents = []) {
  // Strings aren't escaped. The host hides secrets in the log, and wouldn't recognize an escaped one.
  if (typeof value === "string") return parents.length === 0 ? value : `'${value}'`;
  if (typeof value === "function") return `[Function ${value.name}]`;
  if (typeof value !== "object" || value === null || value instanceof RegExp) return String(value);
  if (parents.length > MAX_DEPTH || parents.includes(value)) return "…";
  if (value instanceof Error) return describeError(value, parents);
  if (value instanceof Promise) return "Promise {}";
  if (value instanceof Date || value instanceof URL) return String(value.toJSON());
  const show = (item) => inspect(item, [...parents, value]);
  const kind = value[Symbol.toStringTag] ? `${value[Symbol.toStringTag]} ` : "";
  // Printing an iterator's items would use them up.
  if (Symbol.iterator in value && !value.next) return `${kind}[${list(value, show)}]`;
  return `${kind}{${list(Object.keys(value), (key) => `${key}: ${show(value[key])}`)}}`;
}

function list(items, show) {
  const shown = [];
  for (const item of items) {
    if (shown.length === MAX_ITEMS) {
      shown.push("…");
      break;
    }
    shown.push(show(item));
  }
  return shown.length > 0 ? ` ${shown.join(", ")} ` : "";
}

/** As in Node, placeholders such as `%s` in the first value use up the next values. The rest is appended. */
function format(values) {
  if (typeof values[0] === "string" && values.length > 1) {
    const show = (found, value) => (found === "%j" ? JSON.stringify(value) : inspect(value));
    const fill = (found) => (found === "%%" ? "%" : values.length > 0 ? show(found, values.shift()) : found);
    values.unshift(values.shift().replace(/%[%sdifjoO]/g, fill));
  }
  return values.map((value) => inspect(value)).join(" ");
}

function print(level, ...values) {
  throwIfBuilding();
  logging.log(level, "", forHost(translateStack(format(values))));
}

/** The unfinished lines of `process.stdout` and `process.stderr`, by their level. */
const unfinished = new Map();

export function printOutput(level, text) {
  const lines = ((unfinished.get(level) ?? "") + text).split("\n");
  throwIfBuilding();
  unfinished.set(level, lines.pop());
  for (const line of lines) print(level, line);
}

export function flushOutput() {
  if (unfinished.size === 0) return;
  for (const [level, line] of unfinished) if (line !== "") print(level, line);
  unfinished.clear();
}

/** When `console.time` was called, by label. */
const started = new Map();

export const console = {
  debug: print.bind(null, "debug"),
  log: print.bind(null, "info"),
  info: print.bind(null, "info"),
  warn: print.bind(null, "warn"),
  error: print.bind(null, "error"),
  dir: (value) => print("info", value),
  group: (...values) => void (values.length > 0 && print("info", ...values)),
  groupEnd() {},
  table: (value) => print("info", value),
  trace: (...values) => print("info", ...values, `\n${new Error().stack}`),
  assert: (holds, ...values) => void (holds || print("error", "assertion failed:", ...values)),
  time: (label = "default") => void started.set(label, Date.now()),
  timeEnd(label = "default") {
    print("info", `${label}: ${Date.now() - started.get(label)} ms`);
    started.delete(label);
  },
};

/**
 * Node's class `Console`, which loggers create for `process.stdout` or `process.stderr`. Other streams aren't
 * supported.
 */
console.Console = function Console(options) {
  const stream = options?.stdout ?? options;
  if (stream !== process.stdout && stream !== process.stderr)
    throw new TypeError("a Console can only write to process.stdout");
  Object.assign(this, original);
};
/** The methods from before any library has replaced them. */
const original = { ...console };

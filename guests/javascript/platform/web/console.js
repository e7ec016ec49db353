// The global `console`, which writes to the host's log, and the formatting of a handler's errors.
import logging from "wasi:logging/logging@0.1.0-draft";

import { addAdvice, addLibraryAdvice } from "../../engine/advice.js";
import { listAwaits } from "../../engine/awaits.js";
import { hooks } from "../../engine/hooks.js";
import { throwIfBuilding } from "../../engine/snapshot.js";
import { translateStack } from "../../engine/stack.js";

const MAX_CAUSES = 20;
/** A stack trace shows this many frames, and after them only those in the project's own code. */
const MAX_LIBRARY_FRAMES = 6;
const MAX_DEPTH = 5;
const MAX_ITEMS = 100;
/** A message of up to this many characters comes before the error's place, and a longer one after it. */
const MAX_SHORT_TEXT = 300;
/**
 * We cut log texts to this length. The host would refuse a much longer text. Nothing is lost, because the host's log
 * keeps less than this anyway.
 */
const MAX_LENGTH = 100_000;

/** A further line of a message that the host would take for a frame or a cause. A sender may have written it. */
const FALSE_FRAME = /^caused by |:\+?\d+\)$|^at .*:\+?\d+$/s;
const quoteFalseFrame = (line, index) => (index > 0 && FALSE_FRAME.test(line.trim()) ? `"${line}"` : line);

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

const isOwn = ({ place }) => place !== undefined && !place.includes("node_modules/");

/** Returns the error's own frames, and then its `await`s. Each has a `line` to show, and usually a `place`. */
function listFrames(error) {
  const [stack, message] = [String(error.stack ?? ""), String(error.message)];
  // A line of the stack is `at price (handler.js:17)` or `at handler.js:17`.
  const lines = translateStack(message.includes("\n") ? stack.replace(message, "") : stack).match(/\n {4}at .*/g) ?? [];
  const frames = lines.map((line) => ({ line, place: /at (?:.* \()?(.+:\d+)\)?$/.exec(line)?.[1] }));
  for (const place of listAwaits(error)) {
    if (!frames.some((frame) => frame.place === place)) frames.push({ line: `\n    at await (${place})`, place });
  }
  return frames.filter((frame, index) => index < MAX_LIBRARY_FRAMES || isOwn(frame));
}

function describeWithoutCause(error) {
  const frames = listFrames(error);
  const stack = frames.map(({ line }) => line).join("");
  // The error's place is the innermost one in the project's own code.
  const innermost = frames.find(({ place }) => place)?.place;
  const place = frames.find(isOwn)?.place ?? innermost;
  const where = place ? ` (${place})` : "";
  let text = addAdvice(String(error.message).split("\n").map(quoteFalseFrame).join("\n"));
  if (innermost?.includes("node_modules/")) text = addLibraryAdvice(text);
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

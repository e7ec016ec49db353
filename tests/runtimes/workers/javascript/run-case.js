// Finds and runs a project's test cases. Both the Pumphouse handler and the Node worker use this file, and the test
// compares their results.
import * as project from "./cases.js";

/** The exported functions by their names, such as `money.roundsToCents`. */
function findCases(module, prefix) {
  return Object.entries(module).flatMap(([name, value]) =>
    typeof value === "function" ? [[prefix + name, value]] : findCases(value, `${prefix}${name}.`),
  );
}

export const cases = new Map(findCases(project, ""));

/**
 * A replacer for `JSON.stringify` that gives distinct texts to values that JSON would drop or confuse. `value` is the
 * result of `toJSON`, so a date is recognized by its original, `this[key]`.
 */
function describe(key, value) {
  if (this[key] instanceof Date) return String(value);
  if (value === undefined || (typeof value === "number" && !Number.isFinite(value))) return `<${value}>`;
  if (typeof value === "bigint") return `<${value}n>`;
  if (value instanceof Map || value instanceof Set) return [...value];

  const isOpaque = [ArrayBuffer, Error, Function, Headers, Promise, RegExp].some((type) => value instanceof type);
  if (isOpaque) throw new TypeError(`JSON can't show a ${value.constructor.name}; return its contents`);
  return Object.is(value, -0) ? "<-0>" : value;
}

/** Returns the case's result as text. */
export async function runCase(message) {
  return JSON.stringify(await cases.get(message.case)(message), describe);
}

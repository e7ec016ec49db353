// Finds and runs the cases of a project. Both sides of the comparison use this file.
import * as project from "./cases.js";

/** The exported functions by their names, such as `money.roundsToCents`. */
function findCases(module, prefix) {
  return Object.entries(module).flatMap(([name, value]) =>
    typeof value === "function" ? [[prefix + name, value]] : findCases(value, `${prefix}${name}.`),
  );
}

export const cases = new Map(findCases(project, ""));

/** Keeps the values apart that JSON would drop or confuse. `value` is what `toJSON` has made of the original. */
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

// Behavior of JavaScript that a bundler or another engine could change.
import assert from "node:assert";
import util from "node:util";

import { errorCodeOf } from "./helpers.js";

class OrderPlaced {
  static version = 2;

  static create() {
    return new OrderPlaced();
  }

  get type() {
    return `${this.constructor.name}.v${OrderPlaced.version}`;
  }
}

export const namesClassThatMentionsItself = () => OrderPlaced.create().type;

export const readsLegacyRegExpGroup = () => (/order-(\d+)/.test("order-42") ? RegExp.$1 : "no match");

export const sortsWithInconsistentComparator = () => [5, 3, 9, 1, 7, 2, 8, 4, 6].sort((a, b) => (a < b ? -1 : 0));

export function sortsTiesWithInconsistentComparator() {
  const orders = Array.from({ length: 200 }, (_, id) => ({ id, day: (id * 7) % 5 }));
  const comparators = [(a, b) => (a.day > b.day ? 1 : -1), (a, b) => a.day > b.day, (a, b) => b.day - a.day];
  return comparators.map((compare) => String(orders.toSorted(compare).map(({ id }) => id)));
}

export function sortsMissingItemsLast() {
  const items = Object.assign([3, undefined, 1], { 5: 2 }).sort((a, b) => a - b);
  return [Object.entries(items), items.length, [...Int8Array.of(2, -1, 3).sort((a, b) => b - a)]];
}

export function readsCallSites() {
  const original = Error.prepareStackTrace;
  Error.prepareStackTrace = (_, callSites) => callSites;
  const [site] = new Error().stack;
  Error.prepareStackTrace = original;
  return [site.isEval(), typeof site.getLineNumber(), String(site).includes(site.getFileName())];
}

/** The text looks like code, and no build step may rewrite it. */
export const keepsTemplateLiteral = () => `
    const { unchanged } = ${1};`;

export async function clonesAndComparesValues() {
  const original = { date: new Date(5), map: new Map([[1, [2]]]) };
  const copy = structuredClone(original);
  original.map.get(1).push(3);

  return {
    copy: [copy.date, ...copy.map],
    areEqual: util.isDeepStrictEqual([new Set([1])], [new Set([1])]),
    assertion: await errorCodeOf(() => assert.deepStrictEqual({ a: 1 }, { a: "1" })),
  };
}

export function recognizesDatesAndProxies() {
  const values = [new Proxy({}, {}), Proxy.revocable(() => {}, {}).proxy, {}, 1, process.env, Date];
  return [util.types.isDate(new Date()), values.map(util.types.isProxy)];
}

export function sortsItemsWithMissingField() {
  return [{ priority: 3 }, { priority: 1 }, {}, { priority: 2 }].sort((a, b) => a.priority - b.priority);
}

// Behavior of JavaScript that a bundler or another engine could change.
import assert from "node:assert";
import util from "node:util";

import { collect, errorCodeOf, sleep } from "./helpers.js";

export function sharesAsyncGenerator() {
  async function* count() {
    for (const number of [1, 2, 3, 4]) yield await sleep(1, number);
  }
  const numbers = count();
  return Promise.all([collect(numbers), collect(numbers)]);
}

export async function awaitsInFinallyOfAsyncGenerator() {
  const steps = [];
  async function* readRows() {
    try {
      yield* ["first", "second"];
    } finally {
      steps.push("closing");
      await sleep(1);
      steps.push("closed");
    }
  }

  for await (const row of readRows()) {
    steps.push(row);
    break;
  }
  return [...steps, "done"];
}

export function recognizesAsyncFunction() {
  async function save() {}
  return [save.constructor.name, save[Symbol.toStringTag], util.types.isAsyncFunction(save)];
}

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

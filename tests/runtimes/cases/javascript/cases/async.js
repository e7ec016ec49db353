// `async` functions and generators, which the build rewrites.
import util from "node:util";

import { collect, errorNameOf, sleep } from "./helpers.js";

export function sharesAsyncGenerator() {
  async function* count() {
    for (const number of [1, 2, 3, 4]) yield await sleep(1, number);
  }
  const numbers = count();
  return Promise.all([collect(numbers), collect(numbers)]);
}

/** Records when it starts and stops to clean up. */
async function* readRows(steps, rows) {
  try {
    yield* rows;
  } finally {
    steps.push("closing");
    await sleep(1);
    steps.push("closed");
  }
}

export async function awaitsInFinallyOfAsyncGenerator() {
  const steps = [];
  for await (const row of readRows(steps, readRows(steps, ["first", "second"]))) {
    steps.push(row);
    break;
  }
  return [...steps, "done"];
}

export async function passesValuesAndErrorsThroughDelegation() {
  async function* ask() {
    try {
      yield `got ${yield "question"}`;
    } catch (error) {
      yield `caught ${error}`;
    }
    return "inner result";
  }
  async function* outer() {
    return yield* ask();
  }

  const dialog = outer();
  return Promise.all([dialog.next(), dialog.next("answer"), dialog.throw("error"), dialog.next(), dialog.next()]);
}

export async function endsGeneratorBeforeAndAfterItRuns() {
  const steps = [];
  const rejectedRow = { then: (_, reject) => reject("rejected row") };
  const [unstarted, failing] = [readRows(steps, [1]), readRows(steps, [rejectedRow])];
  return [
    await unstarted.return(sleep(1, "early")),
    await unstarted.next(),
    await failing.next().catch(String),
    await failing.throw("late").catch(String),
    steps,
  ];
}

export async function delegatesInPlainGenerator() {
  function* flatten(items) {
    for (const item of items) {
      if (Array.isArray(item)) yield* flatten(item);
      else yield item;
    }
  }
  function* misuse() {
    yield* readRows([], [1]);
  }
  async function* inside() {
    yield [...flatten([1, [2, [3]]])];
    yield await errorNameOf(() => [...misuse()]);
  }

  const [first] = flatten([[1], 2]);
  return [first, await errorNameOf(() => [...misuse()]), await collect(inside())];
}

export function recognizesAsyncFunction() {
  async function save() {}
  return [save.constructor.name, save[Symbol.toStringTag], util.types.isAsyncFunction(save)];
}

export function tellsKindsOfFunctionsApart() {
  class Store {
    async load({ id }, fallback = () => ")") {
      return id ?? fallback();
    }

    async *[Symbol.asyncIterator]() {}
  }
  const AsyncFunction = Object.getPrototypeOf(async function () {}).constructor;
  const { load, [Symbol.asyncIterator]: list } = new Store();
  const functions = [load, load.bind(null), list, async (id) => id, () => async () => {}, Store, Math.max.bind(null)];

  const describe = (value) => [Object.prototype.toString.call(value), value instanceof AsyncFunction];
  return [functions.map(describe), String(list()), util.inspect([Math.max, sleep])];
}

export const runsAsyncCodeFromText = () => new Function("return async () => await 7")()();

export async function awaitsReturnedPromiseBeforeFinally() {
  const steps = [];
  async function* readReport() {
    try {
      yield "header";
      return sleep(1).then(() => steps.push("read"));
    } finally {
      steps.push("released");
    }
  }
  await Array.fromAsync(readReport());
  return steps;
}

export async function sharesGeneratorAmongManyWorkers() {
  const jobs = (async function* () {
    yield* new Set([1, 2, 3]);
  })();
  const done = await Promise.all(Array.from({ length: 1000 }, () => Array.fromAsync(jobs)));
  return done.flat();
}

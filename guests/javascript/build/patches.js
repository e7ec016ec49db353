// Changes that libraries need in a handler. A release that lacks the expected code stays as it is.
import fs from "node:fs";

/** Each has a file, the code to replace, and the new code. */
const PATCHES = [
  [/\/@middy\/sqs-partial-batch-failure\/index\.js$/, /^export default (\w+)/m, `export default (${keepCause})($1)`],
  // These pools, of Sequelize and Knex, have a timer that closes idle connections. It isn't unfinished work.
  [/\/sequelize-pool\/lib\/Pool\.js$/, "}, this.reapIntervalMillis)", "$&.unref()"],
  [/\/tarn\/dist\/Pool\.js$/, "this.check(), this.reapIntervalMillis)", "$&.unref()"],
  // Each load of bson allocates 17 MiB for serializing, and an instance may load the snapshot's libraries again. No data
  // stays in that buffer, so all loads can share it.
  [/\/bson\/lib\/bson(\.node)?\.[cm]?js$/, /(?<=buffer = )[\w.]+\(MAXSIZE\)/, '(process[Symbol.for("$&")] ??= $&)'],
];

/**
 * Runs in the handler. Middy turns a record's error into an entry of `batchItemFailures`. This attaches the error to
 * that response, for ../runtime/lambda.js.
 */
function keepCause(createMiddleware) {
  const wrap = (step) => async (request) => {
    const cause = request.response?.[0]?.reason ?? request.error;
    await step(request);
    if (cause != null && request.response?.batchItemFailures)
      Object.defineProperty(request.response, Symbol.for("pumphouse.cause"), { value: cause, configurable: true });
  };
  return (options) => {
    const steps = Object.entries(createMiddleware(options));
    return Object.fromEntries(steps.map(([name, step]) => [name, wrap(step)]));
  };
}

/** A plugin for esbuild. */
export const patches = {
  name: "patches",
  setup(builder) {
    for (const [filter, before, after] of PATCHES) {
      builder.onLoad({ filter, namespace: "file" }, ({ path: file }) => ({
        contents: fs.readFileSync(file, "utf8").replace(before, after),
      }));
    }
  },
};

// Changes that libraries need in a handler. A release that lacks the expected code stays as it is.
import fs from "node:fs";

/** Each has a file, the code to replace, and the new code. */
const PATCHES = [
  [/\/@middy\/sqs-partial-batch-failure\/index\.js$/, /^export default (\w+)/m, `export default (${keepCause})($1)`],
  // These pools, of Sequelize and Knex, have a timer that closes idle connections. It isn't unfinished work.
  [/\/sequelize-pool\/lib\/Pool\.js$/, "}, this.reapIntervalMillis)", "$&.unref()"],
  [/\/tarn\/dist\/Pool\.js$/, "this.check(), this.reapIntervalMillis)", "$&.unref()"],
  // esbuild renames this class, and node-fetch recognizes a signal by the name.
  [
    /\/abort-controller\/dist\/abort-controller\.js$/,
    "exports.AbortSignal = AbortSignal;",
    '$& Object.defineProperty(AbortSignal, "name", { value: "AbortSignal" });',
  ],
  // Versions 2 and 3 of node-redis have only callbacks. ../platform/node/tcp/commands.js needs a promise to see a
  // queued command.
  [
    /\/node_modules\/redis\/index\.js$/,
    "self.offline_queue.push(command_obj);",
    '$& new Promise((resolve) => self.setMaxListeners(0).once("ready", resolve));',
  ],
  // MongoDB's monitor always has a pending promise, which isn't a command of the message that has connected.
  [
    /\/mongodb\/lib\/sdam\/monitor\.js$/,
    /(class MonitorInterval \{[^]*?this\.fn = )fn;/,
    'const __run = require("async_hooks").AsyncLocalStorage.snapshot(); $1(done) => __run(fn, done);',
  ],
  // Each load of bson allocates 17 MiB for serializing, and an instance may load the snapshot's libraries again. No data
  // stays in that buffer, so all loads can share it.
  [/\/bson\/lib\/bson(\.node)?\.[cm]?js$/, /(?<=buffer = )[\w.]+\(MAXSIZE\)/, '(process[Symbol.for("$&")] ??= $&)'],
];

/**
 * Runs in the handler. Middy turns a record's error into an entry of `batchItemFailures`. This attaches the error to
 * that response, for ../triggers/lambda.js.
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

/** Returns a plugin for esbuild. Patches of the same file must use the same RegExp object as their filter. */
export const patchFiles = (all) => ({
  name: "patches",
  setup(builder) {
    for (const filter of new Set(all.map(([filter]) => filter))) {
      builder.onLoad({ filter, namespace: "file" }, ({ path: file }) => {
        let contents = fs.readFileSync(file, "utf8");
        for (const [other, before, after] of all) if (other === filter) contents = contents.replace(before, after);
        return { contents };
      });
    }
  },
});

export const patches = patchFiles(PATCHES);

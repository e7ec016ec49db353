// Preloaded into the Functions Framework, this makes the function's clients use REST instead of gRPC.
const load = require("node:module").createRequire(`${process.cwd()}/`);

for (const [library, name, options] of [
  ["@google-cloud/firestore", "Firestore", { preferRest: true }],
  ["@google-cloud/pubsub", "PubSub", { fallback: "rest" }],
  ["@google-cloud/secret-manager", "SecretManagerServiceClient", { fallback: "rest" }],
]) {
  const original = load(library);
  const client = original[name].bind(null, options);
  load.cache[load.resolve(library)].exports = Object.create(original, { [name]: { value: client } });
}

// Configures workerd to run consumer.mjs, and replaces this process with it.
// Usage: node worker.mjs HANDLER_FOLDER SQS_ENDPOINT QUEUE CONCURRENCY
import { writeFileSync } from "node:fs";
import { relative } from "node:path";

import workerd from "workerd";

const [folder, endpoint, queue, concurrency] = process.argv.slice(2);
const env = { ...process.env, QUEUE_URL: `${endpoint}/000000000000/${queue}`, CONCURRENCY: concurrency };
const variables = Object.keys(env).map((name) => `(name = "${name}", fromEnvironment = "${name}")`);
const embed = (path) => `embed ${JSON.stringify(relative(import.meta.dirname, path))}`;

const config = `${import.meta.dirname}/config.capnp`;
writeFileSync(
  config,
  `using Workerd = import "/workerd/workerd.capnp";
  const config :Workerd.Config = (services = [
    (name = "consumer", worker = (
      compatibilityDate = "${workerd.compatibilityDate}",
      modules = [
        (name = "consumer", esModule = embed "consumer.mjs"),
        (name = "handler", esModule = ${embed(`${folder}/index.mjs`)}),
        (name = "aws4fetch", esModule = embed "node_modules/aws4fetch/dist/aws4fetch.esm.mjs"),
      ],
      bindings = [(name = "SELF", service = "consumer"), ${variables.join(", ")}],
    )),
    (name = "internet", network = (
      allow = ["local"],
      tlsOptions = (trustedCertificates = [${embed(env.NODE_EXTRA_CA_CERTS)}]),
    )),
  ]);`,
);

// Unlike `serve`, `test` runs code without waiting for a request.
process.execve(workerd.default, ["workerd", "test", config], env);

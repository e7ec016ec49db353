// Plugins for esbuild that make Google's clients use REST, and keep them small. See docs/adr/0107.
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";

import { transform } from "esbuild";

import { patchFiles } from "./patches.js";

/** ../libraries/google-gax/rest.js */
const RUNTIME = '__require_external("pumphouse/google")';

const CLIENT = /\/(@google[\w-]*\/[^/]+)\/build\/(\w+\/)?src\/v\w+\/\w+_client\.js$/;
const TRANSPORT = /\/google-gax\/build\/src\/fallback\.js$/;
const TRANSCODING = /\/google-gax\/build\/src\/transcoding\.js$/;
const AUTH = /\/google-auth-library\/build\/src\/auth\/googleauth\.js$/;

const TO_CAMEL_CASE = "replace(/_(.)/g, (_, letter) => letter.toUpperCase())";

const PATCHES = [
  [CLIENT, /\bconstructor\(opts(, gaxInstance)?\) \{/, '$& opts = { ...opts, fallback: "rest" };'],
  [TRANSPORT, /$/, `\n${RUNTIME}.supportEmulators(GrpcClient, require("google-auth-library"));`],
  [TRANSPORT, /throw new Error\('The [^']* not support [^']*streaming[^']*'\)/, `${RUNTIME}.refuseStream()`],
  // Each new client would hash the description of its whole API, only to find it in a cache.
  [TRANSPORT, /const hash = .*JSON\.stringify\(json\).*/, "const hash = json;"],
  // Version 1 would use its first token forever.
  [
    TRANSPORT,
    ": nodeFetch;",
    ": async (url, it) => nodeFetch(url, { ...it, headers: { ...it.headers, ...await this.authClient.getRequestHeaders() } });",
  ],
  // Version 1 lists files that only gRPC needs.
  [/\/google-gax\/build\/src\/grpc\.js$/, /\bwalk(\s*)\.sync\(googleProtoFilesDir\)/, "[]$1"],
  // Version 2 converts a request's keys to snake case and back, so a document's `user_id` would be stored as `userId`.
  // We convert the names in the API's rules instead.
  [TRANSCODING, /function requestChangeCaseAndCleanup\([^)]*\) \{/, "$& return request;"],
  [TRANSCODING, /const \[.*\] = match;\s+matchedFields\.push\(field\)/, `match[2] = match[2].${TO_CAMEL_CASE}; $&`],
  [TRANSCODING, "const body = httpRule.body", `$&?.${TO_CAMEL_CASE}`],
  // Older clients don't pass this, and would wait forever for a streamed response.
  [/\/google-gax\/build\/src\/streamingCalls\/streamDescriptor\.js$/, "this.rest = rest;", "this.rest = true;"],
  // Errors would go by HTTP's status. Retries, transactions and handlers expect gRPC's, as in `error.code === 5`.
  [/\/google-gax\/build\/src\/fallbackServiceStub\.js$/, "responseType: 'stream',", "$& validateStatus: () => true,"],
  [
    /\/google-gax\/build\/src\/fallbackRest\.js$/,
    /const error = .*parseHttpError\(json\);/,
    '$& error.code = require("./status").Status[[json].flat()[0].error?.status] ?? error.code;',
  ],

  [
    /\/@google-cloud\/pubsub\/build\/src\/publisher\/message-queues\.js$/,
    /$/,
    `\n[Queue, OrderedQueue].forEach(${RUNTIME}.trackPublishes);`,
  ],
  [/\/@google-cloud\/pubsub\/build\/src\/subscriber\.js$/, /^ +open\(\) \{/m, `$& ${RUNTIME}.refuseSubscriber();`],
  // This would load the classes that `lazyMessages` leaves out.
  [
    /\/@google-cloud\/firestore\/build\/src\/serializer\.js$/,
    /^var Value = (.*);/m,
    "var Value = new Proxy({}, { get: (_, name) => $1[name] });",
  ],

  // Without the grant, the library would try to start gcloud, and then ask the metadata server for seconds.
  [AUTH, "async getDefaultServiceProjectId() {", "$& return null;"],
  [AUTH, "async getGCEProjectId() {", "$& if (!(await this._checkIsGCE())) return null;"],
  [AUTH, "gcpMetadata.getGCPResidency()", "Boolean(process.env.GCE_METADATA_HOST)"],
];

/** Other packages that would keep the clients out of the snapshot. See ../engine/libraries.js. */
const SNAPSHOT_PATCHES = [
  // It only tests how many bits a random number has. The answer that we give works for any number of bits.
  [/\/bignumber\.js\/bignumber\.js$/, "(Math.random() * pow2_53) & 0x1fffff", "false"],
  [
    /\/debug\/src\/node\.js$/,
    "Object.keys(process.env)",
    '["DEBUG_COLORS", "DEBUG_DEPTH", "DEBUG_HIDE_DATE", "DEBUG_SHOW_HIDDEN"].filter((name) => name in process.env)',
  ],
];

const isGooglePackage = (file) => /\/node_modules\/(@?google|firebase-)/.test(file);

/** `files` is the folder that instances see as /.pumphouse. */
export function googleClients(files, libraries) {
  const patches = libraries.some(isGooglePackage) ? [...PATCHES, ...SNAPSHOT_PATCHES] : PATCHES;
  return [patchFiles(patches), withoutGrpc, lazyMessages(files)];
}

const withoutGrpc = {
  name: "without gRPC",
  setup(builder) {
    builder.onResolve({ filter: /^@grpc\/(grpc-js|proto-loader)$/ }, ({ importer, resolveDir }) =>
      isGooglePackage(importer) ? { path: "grpc", namespace: "external-grpc", pluginData: resolveDir } : undefined,
    );
    builder.onLoad({ filter: /./, namespace: "external-grpc" }, ({ pluginData: resolveDir }) => ({
      contents: `const { Status: status } = require("@grpc/grpc-js/build/src/constants");
        const { Metadata } = require("@grpc/grpc-js/build/src/metadata");
        module.exports = ${RUNTIME}.createGrpc({ status, Metadata });`,
      resolveDir,
    }));
  },
};

/** Each client exports megabytes of generated classes, which it hardly uses. As files, they need no memory. */
const lazyMessages = (files) => ({
  name: "lazy messages",
  setup(builder) {
    builder.onLoad({ filter: /\/(@google[\w-]*\/[^/]+|google-gax)\/build\/protos\/\w+\.c?js$/ }, async (file) => {
      const source = fs.readFileSync(file.path, "utf8");
      // We expect one import: protobufjs.
      const imports = source.match(/\brequire\(["'][^)]*\)/g);
      if (imports?.length !== 1) return undefined;

      const { code } = await transform(source, { minifyWhitespace: true, legalComments: "none" });
      const name = `data/${createHash("sha256").update(code).digest("hex").slice(0, 16)}.js`;
      fs.mkdirSync(path.join(files, "data"), { recursive: true });
      fs.writeFileSync(path.join(files, name), code);

      const roots = JSON.stringify(["google", "grafeas"].filter((root) => code.includes(`.${root}=`)));
      return { contents: `module.exports = ${RUNTIME}.loadLazily("/.pumphouse/${name}", ${roots}, ${imports[0]});` };
    });
  },
});

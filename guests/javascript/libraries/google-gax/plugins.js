// Plugins for esbuild that keep gRPC and the generated classes out of the snapshot.
import { createHash } from "node:crypto";
import fs from "node:fs";

/** The code with which a patched file reaches rest.js. */
export const RUNTIME = '__require_external("pumphouse/google-gax")';

export const GOOGLE_PACKAGE = /\/node_modules\/(@?google|firebase-)/;

export const withoutGrpc = {
  name: "without gRPC",
  setup(builder) {
    builder.onResolve({ filter: /^@grpc\/(grpc-js|proto-loader)$/ }, ({ importer, resolveDir }) =>
      GOOGLE_PACKAGE.test(importer) ? { path: "grpc", namespace: "external-grpc", pluginData: resolveDir } : undefined,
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
export const lazyMessages = (writeDataFile) => ({
  name: "lazy messages",
  setup(builder) {
    builder.onLoad({ filter: /\/(@google[\w-]*\/[^/]+|google-gax)\/build\/protos\/\w+\.c?js$/ }, async (file) => {
      const source = fs.readFileSync(file.path, "utf8");
      // We expect one import: protobufjs.
      const imports = source.match(/\brequire\(["'][^)]*\)/g);
      if (imports?.length !== 1) return undefined;

      const { code } = await builder.esbuild.transform(source, { minifyWhitespace: true, legalComments: "none" });
      const stored = writeDataFile(`${createHash("sha256").update(code).digest("hex").slice(0, 16)}.js`, code);

      const roots = JSON.stringify(["google", "grafeas"].filter((root) => code.includes(`.${root}=`)));
      return { contents: `module.exports = ${RUNTIME}.loadLazily("${stored}", ${roots}, ${imports[0]});` };
    });
  },
});

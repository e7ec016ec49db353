// Plugins for esbuild that make Google's clients smaller. They keep gRPC and the classes that were generated from
// protobuf out of the bundle.
import { createHash } from "node:crypto";
import fs from "node:fs";

/** The expression with which patched code imports rest.js. */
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

/**
 * A plugin that moves the generated classes to files, which load at their first use. Each client exports megabytes of
 * them, but hardly uses any.
 */
export const lazyMessages = (writeDataFile) => ({
  name: "lazy messages",
  setup(builder) {
    builder.onLoad({ filter: /\/(@google[\w-]*\/[^/]+|google-gax)\/build\/protos\/\w+\.c?js$/ }, async (file) => {
      const source = fs.readFileSync(file.path, "utf8");
      // `loadLazily` can supply only one import, protobufjs. If a file has any other number of imports, it stays in the
      // bundle.
      const imports = source.match(/\brequire\(["'][^)]*\)/g);
      if (imports?.length !== 1) return undefined;

      const { code } = await builder.esbuild.transform(source, { minifyWhitespace: true, legalComments: "none" });
      const stored = writeDataFile(`${createHash("sha256").update(code).digest("hex").slice(0, 16)}.js`, code);

      const roots = JSON.stringify(["google", "grafeas"].filter((root) => code.includes(`.${root}=`)));
      return { contents: `module.exports = ${RUNTIME}.loadLazily("${stored}", ${roots}, ${imports[0]});` };
    });
  },
});

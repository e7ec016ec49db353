// Connects the AWS SDK to ../node/aws-sdk.js.
import fs from "node:fs";

/** Other versions of the package lack this import, and stay as they are. */
const EXPECTED_IMPORT = "const { buildQueryString, HttpResponse } = require(";
const ADDITION = `__require_external("pumphouse/aws-sdk").speedUp(exports, { buildQueryString, HttpResponse });`;

/** A plugin for esbuild. */
export const directRequests = {
  name: "direct requests",
  setup(builder) {
    builder.onLoad({ filter: /node_modules\/@smithy\/node-http-handler\/dist-cjs\/index\.js$/ }, ({ path: file }) => {
      const code = fs.readFileSync(file, "utf8");
      return code.includes(EXPECTED_IMPORT) ? { contents: `${code}\n${ADDITION}` } : undefined;
    });
  },
};

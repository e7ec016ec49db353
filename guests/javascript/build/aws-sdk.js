// Plugins for esbuild that change the AWS SDK.
import fs from "node:fs";

/** Other versions of the package lack this import, and stay as they are. */
const EXPECTED_IMPORT = "const { buildQueryString, HttpResponse } = require(";
const ADDITION = `__require_external("pumphouse/aws-sdk").speedUp(exports, { buildQueryString, HttpResponse });`;

/** Connects the SDK to ../libraries/aws-sdk/direct.js. */
export const directRequests = {
  name: "direct requests",
  setup(builder) {
    builder.onLoad({ filter: /node_modules\/@smithy\/node-http-handler\/dist-cjs\/index\.js$/ }, ({ path: file }) => {
      const code = fs.readFileSync(file, "utf8");
      return code.includes(EXPECTED_IMPORT) ? { contents: `${code}\n${ADDITION}` } : undefined;
    });
  },
};

/** Where the host gives a handler the keys of its role. */
const ROLE_HOST = '"169.254.170.2"';

/** Adds that address to those that older SDKs accept in a full URL. Without it, they can't use the handler's role. */
export const roleAddress = {
  name: "role address",
  setup(builder) {
    const extend = (filter, list, entry) =>
      builder.onLoad({ filter }, ({ path: file }) => {
        const code = fs.readFileSync(file, "utf8");
        return code.includes(list) ? { contents: code.replace(list, `${list}${entry},`) } : undefined;
      });

    // Version 2, and version 3 until 2024.
    extend(/\/aws-sdk\/lib\/credentials\/remote_credentials\.js$/, "FULL_URI_ALLOWED_HOSTNAMES = [", ROLE_HOST);
    extend(/\/credential-provider-imds\/.*\.js$/, "GREENGRASS_HOSTS = {", `${ROLE_HOST}: true`);
  },
};

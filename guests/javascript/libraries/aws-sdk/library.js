// Adapts versions 2 and 3 of the AWS SDK.
import fs from "node:fs";
import path from "node:path";

/** The address from which a handler fetches its role's credentials. */
const ROLE_HOST = '"169.254.170.2"';

/**
 * A plugin for version 2, which has descriptions of hundreds of services. It moves them from the bundle to files, so
 * that the unused ones need no memory.
 */
const lazyServiceModels = (writeDataFile) => ({
  name: "lazy service models",
  setup(builder) {
    const filter = /node_modules\/aws-sdk\/apis\/.*\.(min|paginators|waiters2)\.json$/;
    builder.onLoad({ filter }, ({ path: file }) => {
      const stored = writeDataFile(path.basename(file), JSON.stringify(JSON.parse(fs.readFileSync(file, "utf8"))));
      return { contents: `module.exports = JSON.parse(require("fs").readFileSync("${stored}", "utf8"));` };
    });
  },
});

export default {
  tested: { "aws-sdk": "2.1693.0" },
  patches: [
    // Version 2 accepts only a few hosts in the URL for credentials, so it couldn't use the handler's role.
    {
      file: /\/aws-sdk\/lib\/credentials\/remote_credentials\.js$/,
      find: "FULL_URI_ALLOWED_HOSTNAMES = [",
      replace: `$&${ROLE_HOST},`,
    },
    // Version 3 had such a list until 2024, in one of these files. The patch is optional, because without it the SDK
    // fails with a clear error about the URL.
    {
      file: /\/credential-provider-imds\/.*\.js$/,
      find: "GREENGRASS_HOSTS = {",
      replace: `$&${ROLE_HOST}: true,`,
      isOptional: true,
    },
  ],
  plugins: ({ writeDataFile }) => [lazyServiceModels(writeDataFile)],
};

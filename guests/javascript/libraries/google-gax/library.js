// Makes Google's generated clients use REST, and keeps them small. See docs/adr/0107.
import { RUNTIME, lazyMessages, withoutGrpc } from "./plugins.js";

const CLIENT = /\/(@google[\w-]*\/[^/]+)\/build\/(\w+\/)?src\/v\w+\/\w+_client\.js$/;
const TRANSPORT = /\/google-gax\/build\/src\/fallback\.js$/;

export default {
  patches: [
    {
      file: CLIENT,
      find: /\bconstructor\(opts(, gaxInstance)?\) \{/,
      replace: '$& opts = { ...opts, fallback: "rest" };',
    },
    {
      file: TRANSPORT,
      find: /$/,
      replace: `\n${RUNTIME}.supportEmulators(GrpcClient, require("google-auth-library"));`,
    },
    {
      file: TRANSPORT,
      find: /throw new Error\('The [^']* not support [^']*streaming[^']*'\)/,
      replace: `${RUNTIME}.refuseStream()`,
    },
    // Each new client would hash the description of its whole API, only to find it in a cache.
    { file: TRANSPORT, find: /const hash = .*JSON\.stringify\(json\).*/, replace: "const hash = json;" },
    // Older clients don't pass `rest`, and would wait forever for a streamed response.
    {
      file: /\/google-gax\/build\/src\/streamingCalls\/streamDescriptor\.js$/,
      find: "this.rest = rest;",
      replace: "this.rest = true;",
    },
    // Errors would have HTTP's status as their code. Retries, transactions and handlers expect gRPC's, such as 5.
    {
      file: /\/google-gax\/build\/src\/fallbackServiceStub\.js$/,
      find: "responseType: 'stream',",
      replace: "$& validateStatus: () => true,",
    },
    {
      file: /\/google-gax\/build\/src\/fallbackRest\.js$/,
      find: /const error = .*parseHttpError\(json\);/,
      replace: '$& error.code = require("./status").Status[[json].flat()[0].error?.status] ?? error.code;',
    },
  ],
  plugins: ({ writeDataFile }) => [withoutGrpc, lazyMessages(writeDataFile)],
  modules: { "pumphouse/google-gax": "./rest.js" },
};

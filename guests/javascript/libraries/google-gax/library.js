// Makes the REST transport of Google's generated clients behave like gRPC, and keeps them small. See docs/adr/0107.
import { RUNTIME, lazyMessages, withoutGrpc } from "./plugins.js";

const TRANSPORT = /\/google-gax\/build\/src\/fallback\.js$/;

export default {
  tested: { "google-gax": "6.18.1" },
  // Version 1 has no REST, and later ones convert a request's keys to snake case and back.
  minVersion: { version: "3.4.0", reason: "can rename the keys of your data, such as `user_id` to `userId`" },
  patches: [
    // `find` reaches the end of the file.
    {
      file: TRANSPORT,
      find: /\bclass GrpcClient\b[^]*\bcreateStub\([^]*/,
      replace: `$&\n${RUNTIME}.supportEmulators(GrpcClient, require("google-auth-library"));`,
    },
    {
      file: TRANSPORT,
      find: /throw new Error\('The [^']* not support [^']*streaming[^']*'\)/,
      replace: `${RUNTIME}.refuseStream()`,
    },
    // Each new client would hash the description of its whole API, only to find it in a cache.
    {
      file: TRANSPORT,
      find: /const hash = .*JSON\.stringify\(json\).*/,
      replace: "const hash = json;",
      isOptional: true,
    },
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
      neededFrom: "5.0.0",
      // This version has a `validateStatus` that decodes errors too. It follows ours, and so replaces it.
      neededBefore: "6.18.1",
    },
    {
      file: /\/google-gax\/build\/src\/fallbackRest\.js$/,
      find: /\berror = .*parseHttpError\(json\);/,
      replace: '$& error.code = require("./status").Status[[json].flat()[0].error?.status] ?? error.code;',
    },
  ],
  plugins: ({ writeDataFile }) => [withoutGrpc, lazyMessages(writeDataFile)],
  modules: { "pumphouse/google-gax": "./rest.js" },
};

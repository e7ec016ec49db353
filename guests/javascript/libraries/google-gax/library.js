// Makes the REST transport of Google's generated clients behave like gRPC, and keeps them small. See docs/adr/0107.
import { RUNTIME, lazyMessages, withoutGrpc } from "./plugins.js";

const TRANSPORT = /\/google-gax\/build\/src\/fallback\.js$/;

export default {
  tested: { "google-gax": "6.18.1" },
  // Version 1 has no REST transport. Later versions before 3.4 convert a request's keys to snake case and back.
  minVersion: { version: "3.4.0", reason: "can rename the keys of your data, such as `user_id` to `userId`" },
  patches: [
    // Add support for emulators. `find` matches up to the end of the file, so the new code is appended there.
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
    // Each new client would hash the description of its whole API, only to get a key for a cache. We use the
    // description itself as the key.
    {
      file: TRANSPORT,
      find: /const hash = .*JSON\.stringify\(json\).*/,
      replace: "const hash = json;",
      isOptional: true,
    },
    // Older clients don't pass the flag `rest`, and would then wait forever for a streamed response. So we always set
    // it.
    {
      file: /\/google-gax\/build\/src\/streamingCalls\/streamDescriptor\.js$/,
      find: "this.rest = rest;",
      replace: "this.rest = true;",
    },
    // Errors would have the HTTP status as their code, but retries, transactions and handlers expect gRPC's code, such
    // as 5. The next two patches let the library decode an error's body, and take the code from there.
    {
      file: /\/google-gax\/build\/src\/fallbackServiceStub\.js$/,
      find: "responseType: 'stream',",
      replace: "$& validateStatus: () => true,",
      neededFrom: "5.0.0",
      // From this version on, the library has its own `validateStatus`, which also decodes errors. It comes later in
      // the same object, so it overrides ours.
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

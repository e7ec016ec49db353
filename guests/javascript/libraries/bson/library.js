export default {
  tested: { bson: "7.4.0" },
  patches: [
    // bson allocates a buffer of 17 MiB for serializing whenever it loads. It may load twice: during the build, and
    // again in an instance. No data stays in the buffer, so we keep it on `process`, where all loads share it.
    {
      file: /\/bson\/lib\/bson(\.node)?\.[cm]?js$/,
      find: /(?<=buffer = )[\w.]+\(MAXSIZE\)/,
      replace: '(process[Symbol.for("$&")] ??= $&)',
      isOptional: true,
    },
  ],
};

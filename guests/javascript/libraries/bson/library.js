export default {
  tested: { bson: "7.4.0" },
  patches: [
    // Each load allocates 17 MiB for serializing, and an instance may load the snapshot's libraries again. No data
    // stays in that buffer, so all loads can share it.
    {
      file: /\/bson\/lib\/bson(\.node)?\.[cm]?js$/,
      find: /(?<=buffer = )[\w.]+\(MAXSIZE\)/,
      replace: '(process[Symbol.for("$&")] ??= $&)',
      isOptional: true,
    },
  ],
};

export default {
  tested: { "abort-controller": "3.0.0" },
  patches: [
    // esbuild renames this class, and node-fetch recognizes a signal by the name.
    {
      file: /\/abort-controller\/dist\/abort-controller\.js$/,
      find: "exports.AbortSignal = AbortSignal;",
      replace: '$& Object.defineProperty(AbortSignal, "name", { value: "AbortSignal" });',
    },
  ],
};

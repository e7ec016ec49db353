export default {
  tested: { "abort-controller": "3.0.0" },
  patches: [
    // esbuild renames the class `AbortSignal`, but node-fetch recognizes a signal by that name. So we restore it.
    {
      file: /\/abort-controller\/dist\/abort-controller\.js$/,
      find: "exports.AbortSignal = AbortSignal;",
      replace: '$& Object.defineProperty(AbortSignal, "name", { value: "AbortSignal" });',
    },
  ],
};

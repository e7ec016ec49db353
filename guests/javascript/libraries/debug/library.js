// The package debug lists all environment variables while it loads. The build can't preload a library that does so, nor
// the libraries that use it. So we make it check only the four variables that it needs.
export default {
  tested: { debug: "4.4.3" },
  patches: [
    {
      file: /\/debug\/src\/node\.js$/,
      find: "Object.keys(process.env)",
      replace:
        '["DEBUG_COLORS", "DEBUG_DEPTH", "DEBUG_HIDE_DATE", "DEBUG_SHOW_HIDDEN"].filter((name) => name in process.env)',
      isOptional: true,
    },
  ],
};

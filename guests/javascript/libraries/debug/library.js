// The package debug lists all environment variables while it loads. That would keep the build from loading it ahead of
// time, along with every library that uses it, and instances would start more slowly. So we make it check only the four
// variables that it needs.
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

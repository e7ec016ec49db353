// debug lists all environment variables while it loads, which would keep its users out of the snapshot.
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

// debug lists all environment variables while it loads, which would keep Google's clients out of the snapshot.
import { GOOGLE_PACKAGE } from "../google-gax/plugins.js";

export default {
  tested: { debug: "4.4.3" },
  patches: [
    {
      file: /\/debug\/src\/node\.js$/,
      find: "Object.keys(process.env)",
      replace:
        '["DEBUG_COLORS", "DEBUG_DEPTH", "DEBUG_HIDE_DATE", "DEBUG_SHOW_HIDDEN"].filter((name) => name in process.env)',
      onlyWith: GOOGLE_PACKAGE,
      isOptional: true,
    },
  ],
};

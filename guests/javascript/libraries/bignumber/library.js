// bignumber.js draws a random number while it loads. The build can't preload a library that does so, and Google's
// clients depend on this one. Without the patch, every instance would have to load those clients itself.
import { GOOGLE_PACKAGE } from "../google-gax/plugins.js";

export default {
  tested: { "bignumber.js": "9.3.1" },
  patches: [
    // The number only tests how many bits `Math.random` returns. `false` selects code that works with any count.
    {
      file: /\/bignumber\.js\/(dist\/)?bignumber\.[cm]?js$/,
      find: "(Math.random() * pow2_53) & 0x1fffff",
      replace: "false",
      onlyWith: GOOGLE_PACKAGE,
      isOptional: true,
    },
  ],
};

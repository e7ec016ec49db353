// bignumber.js draws a random number while it loads. The build loads libraries ahead of time, but can't load a library
// that uses random numbers. Google's clients depend on bignumber.js, so without the patch every instance would have to
// load those clients itself.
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

// bignumber.js draws a random number while it loads, which would keep Google's clients out of the snapshot.
import { GOOGLE_PACKAGE } from "../google-gax/plugins.js";

export default {
  patches: [
    // It only tests how many bits a random number has. The answer that we give works for any number of bits.
    {
      file: /\/bignumber\.js\/bignumber\.js$/,
      find: "(Math.random() * pow2_53) & 0x1fffff",
      replace: "false",
      onlyWith: GOOGLE_PACKAGE,
    },
  ],
};

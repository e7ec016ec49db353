// Refuses `RegExp.$1` and its relatives, which QuickJS lacks. They would silently be undefined.
//
// We can't imitate them. They describe the last match of any pattern, and this runtime uses patterns itself. For
// example, our `Date` parses text with a pattern, so `new Date(RegExp.$1)` would overwrite `RegExp.$2` before the
// handler could read it.
import { refuse } from "../node/unsupported.js";

const NAMES = ["input", "lastMatch", "lastParen", "leftContext", "rightContext"];
const SHORT_NAMES = Array.from("123456789_&+`'", (character) => `$${character}`);

for (const name of [...NAMES, ...SHORT_NAMES]) {
  const get = refuse(`RegExp.${name}`, "use the result of exec() or match()");
  Object.defineProperty(RegExp, name, { get, set() {}, configurable: true });
}

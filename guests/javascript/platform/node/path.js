// node:path, from the package for browsers. It has only the paths of POSIX.
import path from "path-browserify";

import { refuseOthers } from "./unsupported.js";

export default Object.assign(path, {
  win32: refuseOthers("path.win32", { sep: "\\" }),
  toNamespacedPath: (name) => name,
});

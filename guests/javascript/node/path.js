import path from "path-browserify";

import { refuseOthers } from "./unsupported.js";

export default Object.assign(path, { win32: refuseOthers("path.win32", { sep: "\\" }), toNamespacedPath: (name) => name });

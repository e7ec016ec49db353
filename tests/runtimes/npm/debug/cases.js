import { format } from "node:util";

import createDebug from "debug";

export function readme() {
  const lines = [];
  createDebug.log = (...values) => lines.push(format(...values));
  createDebug.enable("shop:*,-shop:cache");
  createDebug("shop:orders")("paid %o in %d parts", { order: 7 }, 2);
  createDebug("shop:cache")("this namespace is disabled");
  return lines.map((line) => line.replace(/^\d{4}-\S+Z /, "TIME "));
}

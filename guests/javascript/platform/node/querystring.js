// node:querystring. The package `url` also gets it, in place of its dependency `qs`.
import { percentDecode } from "../web/url.js";

export const escape = (text) => encodeURIComponent(text);
export const unescape = percentDecode;

export function parse(text, separator, equals, options) {
  const decode = options?.decodeURIComponent ?? percentDecode;
  const fields = Object.create(null);
  equals ||= "=";
  for (const field of typeof text === "string" ? text.split(separator || "&").filter(Boolean) : []) {
    const [first, ...rest] = field.split(equals);
    const [name, value] = [first, rest.join(equals)].map((part) => decode(part.replaceAll("+", "%20")));
    fields[name] = name in fields ? [fields[name], value].flat() : value;
  }
  return fields;
}

export function stringify(fields, separator, equals, options) {
  const encode = options?.encodeURIComponent ?? escape;
  const show = (value) =>
    ["string", "boolean", "bigint"].includes(typeof value) || Number.isFinite(value) ? encode(String(value)) : "";
  const pairs = Object.entries(Object(fields) === fields ? fields : {}).flatMap(([name, values]) =>
    [values].flat().map((value) => encode(name) + (equals || "=") + show(value)),
  );
  // The package `url` passes an object of options as `separator`, so we accept only a string.
  return pairs.join(typeof separator === "string" && separator !== "" ? separator : "&");
}

export { parse as decode, stringify as encode };

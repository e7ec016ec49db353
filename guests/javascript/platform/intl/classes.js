// The classes of `Intl` that pass their work to FormatJS.
import { snapshot } from "../../engine/snapshot.js";
import { filterKnown, getFormat } from "./formatjs.js";

const METHODS = {
  DateTimeFormat: ["format", "formatToParts", "formatRange", "formatRangeToParts"],
  DisplayNames: ["of"],
  ListFormat: ["format", "formatToParts"],
  NumberFormat: ["format", "formatToParts", "formatRange", "formatRangeToParts"],
  PluralRules: ["select", "selectRange"],
  RelativeTimeFormat: ["format", "formatToParts"],
  Segmenter: ["segment"],
};

/** For each instance of our classes, a function that returns FormatJS's. */
const formats = new WeakMap();

export function createClass(name) {
  // It isn't a class, because two of them also work without `new`.
  function Format(locales, options) {
    if (!new.target) return new Format(locales, options);

    let format;
    // Libraries create formats while they load. Reading files would keep them out of the snapshot, so we wait for the
    // first use. But code also creates a format to check the name of a zone.
    const mayWait = snapshot.isBuilding && (options?.timeZone ?? "UTC") === "UTC";
    if (mayWait) options = { ...options };
    formats.set(this, () => (format ??= getFormat(name, locales, options)));
    try {
      if (!mayWait) formats.get(this)();
    } catch (error) {
      // Node throws these two. Missing data is our own error, which only a use of the format must cause.
      if (error instanceof RangeError || error instanceof TypeError) throw error;
    }
  }
  Format.supportedLocalesOf = (locales) => filterKnown(name, locales);
  Object.defineProperty(Format, "name", { value: name });
  Object.defineProperty(Format.prototype, Symbol.toStringTag, { value: `Intl.${name}` });

  // Code passes `format` to other functions, so each method is bound to its instance.
  for (const method of [...METHODS[name], "resolvedOptions"]) {
    Object.defineProperty(Format.prototype, method, {
      configurable: true,
      get() {
        const find = formats.get(this);
        return function (...values) {
          return call(name, (find ?? formats.get(this))(), method, values);
        };
      },
      set(value) {
        Object.defineProperty(this, method, { value, writable: true, configurable: true });
      },
    });
  }
  return Format;
}

function call(name, format, method, values) {
  if (name !== "DateTimeFormat") return format[method](...values);
  if (method === "format") return formatDate(format, values[0]);
  if (method.includes("Range")) throw new Error(`${method}() isn't supported for dates; format each of the two`);
  return format[method](...values);
}

/** Unicode's patterns have a narrow space before "AM". Node replaces it, but only in whole texts. */
export const formatDate = (format, date) => format.format(date).replaceAll("\u202f", " ");

// The classes of `Intl` that pass their work to FormatJS, a package that implements them in JavaScript.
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

/** Maps each instance of our classes to a function that returns the FormatJS object behind it. */
const formats = new WeakMap();

export function createClass(name) {
  // This is a function and not a class, because `DateTimeFormat` and `NumberFormat` also work without `new`.
  function Format(locales, options) {
    if (!new.target) return new Format(locales, options);

    let format;
    // Libraries create formats while they load, and the build loads libraries ahead of time. It can't read the files
    // with our data then, so during the build we delay loading the data until the format's first use. We don't delay if
    // the options name a time zone other than UTC, because code creates such formats to check that the zone exists.
    const mayWait = snapshot.isBuilding && (options?.timeZone ?? "UTC") === "UTC";
    if (mayWait) options = { ...options };
    formats.set(this, () => (format ??= getFormat(name, locales, options)));
    try {
      if (!mayWait) formats.get(this)();
    } catch (error) {
      // Node's constructor throws these two kinds too. Any other error means that our data is missing, and should
      // appear only if the format is really used.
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

/**
 * Formats a date as Node does. Unicode's patterns have a narrow space before "AM". Node replaces it with a normal one
 * in `format`, but not in `formatToParts`.
 */
export const formatDate = (format, date) => format.format(date).replaceAll("\u202f", " ");

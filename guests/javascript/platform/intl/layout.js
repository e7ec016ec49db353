// The layout of the data files for `Intl`. ../../build/intl.js writes them, and the runtime reads them.

/** Has a subfolder for each class, with its code in `index.js`, the list `locales.json`, and a file for each locale. */
export const INTL_FOLDER = "/.pumphouse/intl";

/** The members of `Intl` that come from FormatJS, each with the others that it uses. */
export const DEPENDENCIES = {
  DateTimeFormat: ["NumberFormat"],
  DisplayNames: [],
  ListFormat: [],
  Locale: ["getCanonicalLocales"],
  NumberFormat: [],
  PluralRules: [],
  RelativeTimeFormat: ["NumberFormat", "PluralRules"],
  Segmenter: [],
  getCanonicalLocales: [],
};

/** Returns the name of a locale's data, such as "de" for "de-DE", or undefined. `existing` is from `locales.json`. */
export function findLocale(existing, locale) {
  const parts = locale.toLowerCase().split(/[-_]/);
  for (; parts.length > 0; parts.pop()) if (Object.hasOwn(existing, parts.join("-"))) return existing[parts.join("-")];
  return undefined;
}

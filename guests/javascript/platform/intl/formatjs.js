// Loads the classes of FormatJS, the package that implements our `Intl`, and their data. Each is read from the
// component's files at its first use.
import { isFile, readFile } from "../../engine/files.js";
import { decode } from "../web/text.js";
import { DEPENDENCIES, INTL_FOLDER, findLocale } from "./layout.js";
import { listLocales } from "./locales.js";

/** We cache this many formats. Creating one takes milliseconds, and every call of `toLocaleString` needs one. */
const MAX_KEPT_FORMATS = 100;
const formats = new Map();

/** The `Intl` that FormatJS sees. It has the classes that are loaded. */
const inner = { getCanonicalLocales: listLocales };
const loaded = new Set();

const readText = (name) => decode(readFile(`${INTL_FOLDER}/${name}`));
const hasFile = (name) => isFile(`${INTL_FOLDER}/${name}`);

const files = new Map();
function readData(name) {
  if (!files.has(name)) {
    const text = readText(name);
    files.set(name, text.startsWith("(") ? (0, eval)(text) : JSON.parse(text));
  }
  return files.get(name);
}

export function loadMember(name) {
  if (loaded.has(name)) return inner[name];
  if (!hasFile(`${name}/index.js`))
    throw new Error(`the build added no data for Intl.${name}; mention \`Intl.${name}\` in the handler's code`);

  DEPENDENCIES[name].forEach(loadMember);
  inner[name] = readData(`${name}/index.js`)(inner);
  loaded.add(name);
  if (name === "DateTimeFormat") readData("DateTimeFormat/zones.json").forEach(defineZone);
  return inner[name];
}

function defineZone(zone) {
  let rows;
  function get() {
    if (!rows) {
      const data = readData(`DateTimeFormat/zones/${zone}.json`);
      rows = Object.assign(data.rows, { future: data.future });
      // The first row starts at -Infinity, which JSON has turned into null.
      rows[0][0] = -Infinity;
    }
    return rows;
  }
  Object.defineProperty(inner.DateTimeFormat.tzData, zone, { get, enumerable: true, configurable: true });
}

const withoutExtensions = (locale) => locale.replace(/-\w-.*/, "");

/** Returns those of the locales that FormatJS knows, even if the build has left their data out of the component. */
export function filterKnown(name, locales) {
  loadMember(name);
  if (name === "Segmenter") return listLocales(locales);
  return listLocales(locales).filter((locale) =>
    findLocale(readData(`${name}/locales.json`), withoutExtensions(locale)),
  );
}

/**
 * Gives a class and its dependencies the data for a locale. `select` may reduce the data that the class gets. Returns
 * the class's complete data.
 */
function addLocale(name, locale, select = (data) => data) {
  for (const dependency of DEPENDENCIES[name]) {
    if (!inner[dependency].availableLocales.has(locale)) addLocale(dependency, locale);
  }

  // Fall back to English, because a dependency such as `PluralRules` may lack a rare language.
  const found = findLocale(readData(`${name}/locales.json`), locale) ?? "en";
  if (!hasFile(`${name}/${found}.js`))
    refuseLocale(locale, `name it in the handler's code, as in \`export const locales = ["${locale}"]\``);
  const data = readData(`${name}/${found}.js`);
  inner[name].__addLocaleData({ locale, data: select(data) });
  return data;
}

function refuseLocale(locale, advice) {
  throw new Error(`the component has no data for the locale "${locale}"; ${advice}`);
}

/** Returns an instance of FormatJS's class. It is cached and shared, so callers must not change it. */
export function getFormat(name, locales, options) {
  const requested = listLocales(locales);
  if (options === null) throw new TypeError(`Intl.${name}: the options are null`);
  // Copy with `for in`, because options may be inherited properties.
  const copy = {};
  for (const option in options) copy[option] = options[option];
  if (name === "DateTimeFormat" && copy.timeZone === undefined) copy.timeZone = defaultZone;

  const key = JSON.stringify([name, requested, copy], (_, value) =>
    typeof value === "number" ? [String(value)] : value,
  );
  if (!formats.has(key)) {
    if (formats.size === MAX_KEPT_FORMATS) formats.clear();
    formats.set(key, createFormat(name, requested, copy));
  }
  return formats.get(key);
}

function createFormat(name, requested, options) {
  const [locale] = filterKnown(name, requested.length > 0 ? requested : "en-US");
  if (!locale) refuseLocale(requested[0], "check its name");

  if (name === "DateTimeFormat") return createDateTimeFormat(locale, options);
  if (name !== "Segmenter") addLocale(name, withoutExtensions(locale));
  return new inner[name](locale, options);
}

function createDateTimeFormat(locale, options) {
  const data = addLocale("DateTimeFormat", withoutExtensions(locale), (data) => selectPatterns(data, options));
  const calendar = options.calendar ?? /-u-.*\bca-(\w+)/.exec(locale)?.[1] ?? data.ca[0];
  if (calendar !== "gregory")
    throw new Error(`the calendar "${calendar}" isn't supported; set the option \`calendar\` to "gregory"`);
  return new inner.DateTimeFormat(locale, options);
}

/** The letters for each field in the keys of patterns (https://unicode.org/reports/tr35/tr35-dates.html). */
const FIELDS = {
  weekday: /[Ece]/,
  era: /G/,
  year: /y/,
  month: /[ML]/,
  day: /d/,
  hour: /[hHkK]/,
  minute: /m/,
  second: /s/,
  timeZoneName: /[zv]/,
};

/**
 * Returns a locale's data with only the date patterns that have the requested fields. A locale has 2,000 patterns, and
 * FormatJS would need a second to prepare them all.
 */
function selectPatterns(data, options) {
  const wanted = Object.keys(FIELDS).filter((field) => options[field] !== undefined);
  const hasOnlyDefaults = wanted.every((field) => field === "era" || field === "timeZoneName");
  if (hasOnlyDefaults) wanted.push("year", "month", "day");

  const all = Object.keys(data.formats.gregory);
  const keep = (keys, [field, letters]) => keys.filter((key) => letters.test(key) === wanted.includes(field));
  const keys = Object.entries(FIELDS).reduce(keep, all);
  if (keys.length === 0 || options.dayPeriod || options.fractionalSecondDigits) return data;
  return { ...data, formats: { gregory: Object.fromEntries(keys.map((key) => [key, data.formats.gregory[key]])) } };
}

let defaultZone = "UTC";
export const setDefaultZone = (zone) => void (defaultZone = zone);

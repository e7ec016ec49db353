// Adds FormatJS and its data to the component's files, if the code uses `Intl`. ../platform/intl/ loads them.
//
// FormatJS implements `Intl`, which our engine lacks, and has 300 MB with all its data. So a component gets only the
// classes that its code mentions, and the locales that it names.
import fs from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import vm from "node:vm";

import { build } from "esbuild";

import { DEPENDENCIES, INTL_FOLDER, findLocale } from "../platform/intl/layout.js";
import { BUILDER, installPackages } from "./install.js";
import { LOWERING } from "./lowering.js";

/**
 * Code that needs `DateTimeFormat` without naming it: `toLocaleString` and its relatives with an argument, or a use of
 * the variable `TZ`.
 */
const DATE_METHOD = /\.toLocale(Date|Time)?String\(\s*[^\s)]|\benv\b[?.["']+TZ\b/;

/** A string that may be a locale, such as "de", "pt-BR" or "en-GB-u-hc-h12". */
const LOCALE = String.raw`["'\`]([a-z]{2,3}(?:-[A-Za-z]{4})?(?:[-_](?:[A-Za-z]{2}|\d{3}))?)(?:-u-[\w-]+)?["'\`]`;
const ANY_LOCALE = new RegExp(LOCALE, "g");
const LOCALE_IN_CALL = new RegExp(String.raw`(?:Format|toLocale\w*String)\(\s*${LOCALE}`, "g");

/**
 * Returns the `classes` of `Intl` that the code mentions, and its `locales`. Libraries list many locales that they
 * never use, so in a library only a locale that is passed directly to a formatting call counts.
 */
export function findIntlUse(code, { isLibrary }) {
  const isMentioned = (name) => new RegExp(String.raw`[."']${name}\b|\b${name}\b[^{};]*\} ?= ?Intl\b`).test(code);
  const classes = /\bIntl\b/.test(code) ? Object.keys(DEPENDENCIES).filter(isMentioned) : [];
  if (DATE_METHOD.test(code)) classes.push("DateTimeFormat");

  const locales = Array.from(code.matchAll(isLibrary ? LOCALE_IN_CALL : ANY_LOCALE), (found) => found[1]);
  return { classes, locales: [...new Set(locales)] };
}

/** Writes the classes and data that `uses` need, unless they are up to date. `uses` has results of `findIntlUse`. */
export async function updateIntl(work, uses) {
  const withDependencies = (name) => [name, ...DEPENDENCIES[name].flatMap(withDependencies)];
  const classes = [...new Set(uses.flatMap((use) => use.classes).flatMap(withDependencies))].sort();
  const locales = [...new Set(["en", ...uses.flatMap((use) => use.locales)])].sort();
  const folder = path.join(work, "files", INTL_FOLDER);
  const record = path.join(work, "intl.json");
  const sources = ["intl/package-lock.json", "build/intl.js"].map((file) =>
    fs.readFileSync(path.join(BUILDER, file), "utf8"),
  );
  const wanted = JSON.stringify({ classes, locales, sources });
  if (fs.existsSync(record) && fs.readFileSync(record, "utf8") === wanted) return;

  for (const old of [record, folder]) fs.rmSync(old, { recursive: true, force: true });
  if (classes.length === 0) return;

  const packages = installPackages(path.join(BUILDER, "intl"), "intl", "the data for Intl");
  const write = (name, contents) => {
    fs.mkdirSync(path.dirname(path.join(folder, name)), { recursive: true });
    fs.writeFileSync(path.join(folder, name), contents);
  };
  for (const name of classes) {
    const source = path.join(packages, "@formatjs", `intl-${name.toLowerCase()}`);
    write(`${name}/index.js`, await bundleClass(source, name));
    copyLocales(source, name, locales, write);
    if (name === "DateTimeFormat") await copyZones(source, write);
  }
  fs.writeFileSync(record, wanted);
}

/**
 * Returns the source of a function. That function takes an `Intl` with the class's dependencies, and returns the class.
 */
async function bundleClass(source, name) {
  const exported = name === "ListFormat" || name === "RelativeTimeFormat" ? "default" : name;
  const { outputFiles } = await build({
    ...LOWERING,
    stdin: { contents: `import { ${exported} as value } from "./index.js"; result.value = value;`, resolveDir: source },
    bundle: true,
    minify: true,
    tsconfigRaw: {},
    define: { "globalThis.Intl": "Intl" },
    banner: { js: "(function (Intl, result = {}) {" },
    footer: { js: "return result.value; })" },
    plugins: [exactLocales],
    write: false,
  });
  return outputFiles[0].text;
}

/**
 * A plugin that makes FormatJS look up locales by name. Its "best fit" search would need `Intl.Locale`, which is large,
 * and our runtime has already chosen each locale's data.
 */
const exactLocales = {
  name: "exact locales",
  setup(builder) {
    builder.onLoad({ filter: /\/intl-localematcher\/index\.js$/ }, ({ path: file }) => ({
      contents: fs
        .readFileSync(file, "utf8")
        .replace("const matcher = options.localeMatcher;", 'const matcher = "lookup";'),
    }));
  },
};

/** Each of FormatJS's files of data is a script that passes the data to a method of the class. */
function readData(file, name, method) {
  let data;
  vm.runInNewContext(fs.readFileSync(file, "utf8"), { Intl: { [name]: { [method]: (value) => (data = value) } } });
  return data;
}

/**
 * Writes the data of the locales, and a list of all locales that FormatJS has. With that list, an instance can tell a
 * locale that the build has left out from one that doesn't exist.
 */
function copyLocales(source, name, locales, write) {
  const folder = path.join(source, "locale-data");
  if (!fs.existsSync(folder)) return;

  const files = fs.readdirSync(folder).filter((file) => file.endsWith(".js"));
  const existing = indexLocales(files.map((file) => path.basename(file, ".js")));
  write(`${name}/locales.json`, JSON.stringify(existing));

  // Include the plural rules of all languages, which are small. With a translation library, the language often comes
  // from the handler's input, so the build can't know it. And if that language's rules are missing, the library hides
  // the error.
  const wanted =
    name === "PluralRules" ? Object.values(existing) : locales.map((locale) => findLocale(existing, locale));
  for (const locale of new Set(wanted.filter(Boolean))) {
    const { data } = readData(path.join(folder, `${locale}.js`), name, "__addLocaleData");
    const text = JSON.stringify(name === "DateTimeFormat" ? withoutRanges(data) : data);
    // Only the rules for plurals have a function.
    write(`${name}/${locale}.js`, data.fn ? `({ ...${text}, fn: ${data.fn} })` : text);
  }
}

/**
 * Returns an object that maps each locale, in lowercase, to the name of its data. It also has the forms without a
 * script, such as "zh-tw" for "zh-Hant-TW".
 */
function indexLocales(names) {
  const locales = Object.fromEntries(names.map((name) => [name.toLowerCase(), name]));
  for (const name of names.filter((name) => /^\w+-[A-Z][a-z]{3}\b/.test(name))) {
    const { language, script, region } = new Intl.Locale(name).maximize();
    const short = `${language}-${region}`;
    if (new Intl.Locale(short).maximize().script === script) locales[short.toLowerCase()] ??= name;
  }
  return locales;
}

/**
 * Removes the patterns for `formatRange` and for calendars other than the Gregorian. Loading them would cost every
 * instance a second and several MiB.
 */
function withoutRanges({ calendarData: _, intervalFormatTemplates: __, intervalFormats, formats, ...data }) {
  const { intervalFormatFallback } = intervalFormats;
  return { ...data, formats: { gregory: formats.gregory }, intervalFormats: { intervalFormatFallback } };
}

/** Writes a file for each time zone, so that an instance reads only those that it uses. */
async function copyZones(source, write) {
  const { DateTimeFormat } = await import(pathToFileURL(path.join(source, "index.js")));
  DateTimeFormat.__addTZData(readData(path.join(source, "add-all-tz.js"), "DateTimeFormat", "__addTZData"));

  for (const [zone, rows] of Object.entries(DateTimeFormat.tzData))
    write(`DateTimeFormat/zones/${zone}.json`, JSON.stringify({ rows, future: rows.future }));
  write("DateTimeFormat/zones.json", JSON.stringify(Object.keys(DateTimeFormat.tzData)));
}

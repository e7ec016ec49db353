// Replaces `toLocaleString` and its relatives, and adds a minimal `Intl`.
//
// QuickJS has no locales or time zones, and ignores the arguments that ask for them. So a handler would silently get
// other results than in Node. These functions give Node's result for English and UTC, and throw for everything else.

function unsupported(what) {
  throw new RangeError(
    `${what} isn't supported: handlers have no locales or time zones; use toISOString(), toFixed() or a package with its own data`,
  );
}

function requireDefault(name, locale, options) {
  const isEnglish = [locale ?? []].flat().every((name) => name === "en" || name === "en-US");
  const isPlain = Object.entries(options ?? {}).every(
    ([key, value]) => value === undefined || (key === "timeZone" && value === "UTC"),
  );
  if (!isEnglish || !isPlain) unsupported(`${name}() with this locale or these options`);
}

function replace(kind, name, compute) {
  kind.prototype[name] = function (locale, options) {
    requireDefault(name, locale, options);
    return compute(this);
  };
}

const twoDigits = (number) => String(number).padStart(2, "0");
const day = (date) => `${date.getMonth() + 1}/${date.getDate()}/${date.getFullYear()}`;
const time = (date) =>
  `${date.getHours() % 12 || 12}:${twoDigits(date.getMinutes())}:${twoDigits(date.getSeconds())} ${date.getHours() < 12 ? "AM" : "PM"}`;
const ifValid = (show) => (date) => (Number.isNaN(date.getTime()) ? "Invalid Date" : show(date));

replace(Date, "toLocaleDateString", ifValid(day));
replace(Date, "toLocaleTimeString", ifValid(time));
replace(
  Date,
  "toLocaleString",
  ifValid((date) => `${day(date)}, ${time(date)}`),
);
replace(String, "toLocaleLowerCase", (text) => String(text).toLowerCase());
replace(String, "toLocaleUpperCase", (text) => String(text).toUpperCase());
replace(Number, "toLocaleString", formatNumber);
replace(BigInt, "toLocaleString", formatNumber);

/** Turns 1234.5678 into "1,234.568": commas between thousands, and at most three decimals. */
function formatNumber(number) {
  const [, sign, whole, fraction = ""] =
    /^(-?)(\d+)(?:\.(\d+))?$/.exec(String(number)) ?? unsupported(`toLocaleString() for ${number}`);
  // Rounds the decimal digits, as Node does. toFixed() would round the binary value.
  const thousandths = BigInt(whole + fraction.padEnd(3, "0").slice(0, 3)) + (fraction[3] >= "5" ? 1n : 0n);
  const rest = `.${String(thousandths % 1000n).padStart(3, "0")}`.replace(/\.?0*$/, "");
  return sign + String(thousandths / 1000n).replace(/\B(?=(\d{3})+$)/g, ",") + rest;
}

/**
 * The order in which Node sorts the characters of ASCII. It is Unicode's collation, and not the order of their codes.
 */
const ORDER = "\t\n\v\f\r _-,;:!?.'\"()[]{}@*/\\&#%`^+<=>|~$0123456789abcdefghijklmnopqrstuvwxyz";

String.prototype.localeCompare = function (other, locale, options) {
  requireDefault("localeCompare", locale, options);
  const [a, b] = [String(this), String(other)];
  if (a === b) return 0;
  if (/[^\t-\r -~]/.test(a + b)) unsupported("localeCompare() for text that isn't ASCII");

  const [lowerA, lowerB] = [a.toLowerCase(), b.toLowerCase()];
  // If only the case differs, lowercase comes first.
  if (lowerA === lowerB) return a > b ? -1 : 1;

  let at = 0;
  while (lowerA[at] === lowerB[at]) at++;
  const rank = (text) => (at < text.length ? ORDER.indexOf(text[at]) : -1);
  return Math.sign(rank(lowerA) - rank(lowerB));
};

/** The options with which loggers ask for the date and the time, such as that of NestJS. */
const TIMESTAMP = {
  year: "numeric",
  month: "2-digit",
  day: "2-digit",
  hour: "numeric",
  minute: "numeric",
  second: "numeric",
};

// Libraries for dates ask for the default locale and time zone before they do anything else. Others create a format
// while they load, so only using it throws.
function DateTimeFormat(locale, options) {
  const { timeZone, ...fields } = options ?? {};
  // Code checks the name of a time zone by creating a format. We must not call every name valid.
  requireDefault("Intl.DateTimeFormat", undefined, { timeZone });

  const isTimestamp = Object.keys({ ...TIMESTAMP, ...fields }).every((key) => fields[key] === TIMESTAMP[key]);
  return {
    resolvedOptions() {
      requireDefault("Intl.DateTimeFormat", locale, fields);
      return { locale: "en-US", calendar: "gregory", numberingSystem: "latn", timeZone: "UTC" };
    },
    format(value = Date.now()) {
      requireDefault("Intl.DateTimeFormat", locale, isTimestamp ? {} : fields);
      const date = new Date(value);
      return isTimestamp ? `${day(date).replace(/\b\d(?=\/)/g, "0$&")}, ${time(date)}` : day(date);
    },
    formatToParts: () => unsupported("formatToParts()"),
  };
}

globalThis.Intl = { DateTimeFormat };

// Libraries create these while they load, often only for an error's text. So creating works, and only using throws.
for (const name of ["Collator", "ListFormat", "NumberFormat"]) {
  const refuse = () => unsupported(`Intl.${name}`);
  Intl[name] = function () {
    return { compare: refuse, format: refuse, formatToParts: refuse, resolvedOptions: refuse };
  };
}

// The global `Intl`, and the methods of the language that take a locale, such as `toLocaleString`.
//
// QuickJS has no locales or time zones, and ignores the arguments that ask for them. The default locale is "en-US".
import { defineLazily } from "../lazy.js";
import { DEPENDENCIES } from "./layout.js";

const classes = () => require("./classes.js");
const formatJs = () => require("./formatjs.js");
const collator = () => require("./collator.js");

globalThis.Intl = { [Symbol.toStringTag]: "Intl" };
defineLazily(Intl, ["Collator"], collator);
for (const name of Object.keys(DEPENDENCIES)) {
  const needsNoWrapper = name === "Locale" || name === "getCanonicalLocales";
  defineLazily(Intl, [name], () => ({
    [name]: needsNoWrapper ? formatJs().loadMember(name) : classes().createClass(name),
  }));
}

/**
 * Many libraries call `toLocaleString` and its relatives without arguments. The build adds no data for such calls, so
 * we format those results ourselves.
 */
const isDefault = (locales, options) => locales === undefined && options === undefined;

const DATE = ["weekday", "year", "month", "day"];
const TIME = ["dayPeriod", "hour", "minute", "second", "fractionalSecondDigits"];

const twoDigits = (number) => String(number).padStart(2, "0");
const showDay = (date) => `${date.getMonth() + 1}/${date.getDate()}/${date.getFullYear()}`;
const showTime = (date) =>
  `${date.getHours() % 12 || 12}:${twoDigits(date.getMinutes())}:${twoDigits(date.getSeconds())} ${date.getHours() < 12 ? "AM" : "PM"}`;

defineForDates("toLocaleDateString", DATE, showDay);
defineForDates("toLocaleTimeString", TIME, showTime);
defineForDates("toLocaleString", [...DATE, ...TIME], (date) => `${showDay(date)}, ${showTime(date)}`);

/**
 * Defines one of `Date`'s methods for locales. `fields` has the options that choose what the method shows. If a call
 * sets none of them, the method shows the year, month and day, or the hour, minute and second, or both. `showDefault`
 * handles a call without arguments.
 */
function defineForDates(method, fields, showDefault) {
  const usual = fields.filter((field) => !["weekday", "dayPeriod", "fractionalSecondDigits"].includes(field));

  Date.prototype[method] = function (locales, options) {
    if (Number.isNaN(this.getTime())) return "Invalid Date";
    if (isDefault(locales, options)) return showDefault(this);
    if ((options?.dateStyle && fields === TIME) || (options?.timeStyle && fields === DATE))
      throw new TypeError(`Invalid option : ${fields === TIME ? "dateStyle" : "timeStyle"}`);

    const hasChosen = [...fields, "dateStyle", "timeStyle"].some((field) => options?.[field] !== undefined);
    const all = { ...options, ...(!hasChosen && Object.fromEntries(usual.map((field) => [field, "numeric"]))) };
    return classes().formatDate(formatJs().getFormat("DateTimeFormat", locales, all), this);
  };
}

Number.prototype.toLocaleString = BigInt.prototype.toLocaleString = function (locales, options) {
  const number = this.valueOf();
  if (isDefault(locales, options)) return showNumber(number);
  return formatJs().getFormat("NumberFormat", locales, options).format(number);
};

/** Turns 1234.5678 into "1,234.568": commas between thousands, and at most three decimals. */
function showNumber(number) {
  if (typeof number === "number" && !Number.isFinite(number)) return String(number).replace("Infinity", "∞");

  const sign = number < 0 || Object.is(number, -0) ? "-" : "";
  const [, digits, decimals = "", exponent = 0] = /(\d+)(?:\.(\d+))?(?:e(.+))?/.exec(String(number));
  // Rounds the decimal digits, as Node does. toFixed() would round the binary value.
  const shift = 4 + Number(exponent) - decimals.length;
  const all = BigInt(digits + decimals);
  const thousandths = ((shift < 0 ? all / 10n ** BigInt(-shift) : all * 10n ** BigInt(shift)) + 5n) / 10n;
  const rest = `.${String(thousandths % 1000n).padStart(3, "0")}`.replace(/\.?0*$/, "");
  return sign + String(thousandths / 1000n).replace(/\B(?=(\d{3})+$)/g, ",") + rest;
}

// The engine's `toLocaleString` for arrays doesn't pass its arguments on to the items.
const typedArray = Object.getPrototypeOf(Uint8Array.prototype);
Array.prototype.toLocaleString = typedArray.toLocaleString = function (locales, options) {
  return Array.from(this, (item) => item?.toLocaleString(locales, options)).join(",");
};

String.prototype.localeCompare = function (other, locales, options) {
  return collator().localeCompare(this, other, locales, options);
};

/**
 * Defines a method that changes case. Turkish and Azerbaijani need `changeTurkish`, because they have an i with a dot
 * and one without. We refuse Greek and Lithuanian, the only other languages with special rules.
 */
function defineForCase(method, changeCase, changeTurkish) {
  String.prototype[method] = function (locales) {
    const [language] = String([locales].flat()[0]).toLowerCase().split("-");
    if (language === "el" || language === "lt") throw new RangeError(`${method}() isn't supported for "${language}"`);
    return changeCase(language === "tr" || language === "az" ? changeTurkish(String(this)) : String(this));
  };
}
defineForCase(
  "toLocaleUpperCase",
  (text) => text.toUpperCase(),
  (text) => text.replaceAll("i", "İ"),
);
defineForCase(
  "toLocaleLowerCase",
  (text) => text.toLowerCase(),
  (text) => text.replace(/İ|I\u0307/g, "i").replaceAll("I", "ı"),
);

// `Intl.Collator` and `localeCompare`. FormatJS, the package behind the rest of our `Intl`, has no rules for sorting,
// so the host compares the texts.
import collation from "pumphouse:native/collation@1.0.0";

import { throwIfBuilding } from "../../engine/snapshot.js";
import { listLocales } from "./locales.js";

/**
 * The host compares at most 32 KiB of UTF-8. A string of this length always fits, at three bytes for each character.
 */
const MAX_LENGTH = 10_000;

/** The values of each option, with the default first. */
const CHOICES = {
  usage: ["sort"],
  sensitivity: ["variant", "base", "accent", "case"],
  caseFirst: [undefined, "upper", "lower", "false"],
};

/** Returns the options as the host takes them. For an undefined option, the host uses the locale's default. */
function readOptions(locales, options = {}) {
  const [locale = "en-US"] = listLocales(locales);
  const [, sensitivity, caseFirst] = Object.entries(CHOICES).map(([name, choices]) => {
    const value = options[name] === undefined ? choices[0] : String(options[name]);
    // The host only supports the usage "sort". "search" differs from it in a few languages, so we accept it only for
    // English.
    if (choices.includes(value) || (value === "search" && locale.startsWith("en"))) return value;
    throw new RangeError(`the value "${value}" isn't supported for the option ${name}`);
  });
  const toFlag = (value) => (value === undefined ? undefined : Boolean(value));
  return {
    locale: options.collation ? `${locale.replace(/-u-.*/, "")}-u-co-${options.collation}` : locale,
    sensitivity,
    upperCaseFirst: caseFirst && caseFirst === "upper",
    numeric: toFlag(options.numeric),
    ignorePunctuation: toFlag(options.ignorePunctuation),
  };
}

const DEFAULTS = readOptions();

function compare(options, first, second) {
  if (first === second) return 0;
  if (first.length > MAX_LENGTH || second.length > MAX_LENGTH)
    throw new RangeError(`can't compare texts with more than ${MAX_LENGTH} characters by locale; shorten them`);

  throwIfBuilding();
  try {
    return collation.compare(options, first.toWellFormed(), second.toWellFormed());
  } catch (error) {
    throw typeof error.payload === "string" ? new RangeError(error.payload) : error;
  }
}

export function localeCompare(text, other, locales, options) {
  const resolved = locales === undefined && options === undefined ? DEFAULTS : readOptions(locales, options);
  return compare(resolved, String(text), String(other));
}

/** `Intl.Collator`. This is a function and not a class, because it also works without `new`. */
export function Collator(locales, options) {
  if (!new.target) return new Collator(locales, options);

  const resolved = readOptions(locales, options);
  const { locale, sensitivity, ignorePunctuation = false, numeric = /-kn\b(?!-false)/.test(locale) } = resolved;
  const { usage = "sort", caseFirst = "false", collation = /-co-(\w+)/.exec(locale)?.[1] ?? "default" } = options ?? {};
  Object.defineProperties(this, {
    compare: { value: (first, second) => compare(resolved, String(first), String(second)) },
    resolvedOptions: {
      value: () => ({ locale, usage, sensitivity, ignorePunctuation, collation, numeric, caseFirst }),
    },
  });
}
Collator.supportedLocalesOf = listLocales;

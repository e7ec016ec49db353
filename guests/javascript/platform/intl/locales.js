// Checks the argument `locales` that the functions of `Intl` take.

/** A language, and then an optional script, region, variants and extensions. */
const LOCALE = /^([a-z]{2,3}|[a-z]{5,8})(-[a-z]{4})?(-[a-z]{2}|-\d{3})?((?:-[a-z\d]{1,8})*)$/;

/** Returns a list in the usual spelling, such as ["zh-Hant-TW"]. It doesn't replace outdated codes. */
export function listLocales(locales) {
  if (locales === undefined) return [];

  // Much code passes "default". That isn't a language, so Node ignores it and uses its default locale. We do too.
  const named = (Array.isArray(locales) ? locales : [locales]).filter((locale) => locale !== "default");
  return named.map((locale) => {
    const parts = LOCALE.exec(String(locale).toLowerCase());
    if (!parts) throw new RangeError("Incorrect locale information provided");
    const [, language, script = "", region = "", rest] = parts;
    return language + script.replace(/\w/, (letter) => letter.toUpperCase()) + region.toUpperCase() + rest;
  });
}

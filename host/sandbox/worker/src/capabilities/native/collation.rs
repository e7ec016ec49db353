//! Compares texts by the rules of a language, with ICU4X.

use icu_collator::options::{AlternateHandling, CaseLevel, CollatorOptions, Strength};
use icu_collator::preferences::{CollationCaseFirst, CollationNumericOrdering};
use icu_collator::{Collator, CollatorPreferences};
use icu_locale_core::Locale;

use super::check_sizes;
use super::wit::collation::{Host, Options, Sensitivity};
use crate::guest::Guest;

/// Maximum size of each text. It is lower than for hashes, because comparing is much slower, and a
/// call's deadline can't interrupt native code.
const MAX_TEXT_BYTES: usize = 32 * 1024;
const MAX_LOCALE_BYTES: usize = 100;

/// Maximum number of accents in a row. The algorithm sorts and searches the accents of each letter,
/// so a very long run could be slow. Unicode's format for streams (UAX 15) has the same limit.
const MAX_COMBINING_MARKS: usize = 30;

impl Host for Guest {
    fn compare(
        &mut self,
        options: Options,
        first: String,
        second: String,
    ) -> wasmtime::Result<Result<i8, String>> {
        let inputs = [options.locale.as_bytes(), first.as_bytes(), second.as_bytes()];
        check_sizes(&inputs, MAX_TEXT_BYTES)?;
        Ok(compare(&options, &first, &second))
    }
}

fn compare(options: &Options, first: &str, second: &str) -> Result<i8, String> {
    if has_too_many_marks(first) || has_too_many_marks(second) {
        return Err(format!("can't compare a letter with more than {MAX_COMBINING_MARKS} accents"));
    }
    let locale = Some(&options.locale).filter(|locale| locale.len() <= MAX_LOCALE_BYTES);
    let locale = locale.and_then(|locale| Locale::try_from_str(locale).ok());
    let mut preferences = CollatorPreferences::from(locale.ok_or("invalid locale")?);

    if let Some(is_upper_first) = options.upper_case_first {
        use CollationCaseFirst::{Lower, Upper};
        preferences.case_first = Some(if is_upper_first { Upper } else { Lower });
    }
    if let Some(is_numeric) = options.numeric {
        use CollationNumericOrdering::{False, True};
        preferences.numeric_ordering = Some(if is_numeric { True } else { False });
    }

    let mut rules = CollatorOptions::default();
    (rules.strength, rules.case_level) = match options.sensitivity {
        Sensitivity::Base => (Some(Strength::Primary), None),
        Sensitivity::Accent => (Some(Strength::Secondary), None),
        Sensitivity::Case => (Some(Strength::Primary), Some(CaseLevel::On)),
        Sensitivity::Variant => (Some(Strength::Tertiary), None),
    };
    rules.alternate_handling = options.ignore_punctuation.map(|is_ignored| {
        if is_ignored { AlternateHandling::Shifted } else { AlternateHandling::NonIgnorable }
    });

    let collator = Collator::try_new(preferences, rules).map_err(|error| error.to_string())?;
    Ok(collator.compare(first, second) as i8)
}

fn has_too_many_marks(text: &str) -> bool {
    let classes = icu_normalizer::properties::CanonicalCombiningClassMap::new();
    // Three Tibetan vowel signs have the combining class 0, like letters. But each decomposes into
    // two accents (combining marks), so they count as accents too.
    let is_mark = |letter| classes.get_u8(letter) != 0 || "\u{f73}\u{f75}\u{f81}".contains(letter);
    let mut runs = text.split(|letter| !is_mark(letter));
    !text.is_ascii() && runs.any(|marks| marks.chars().count() > MAX_COMBINING_MARKS)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(locale: &str) -> Options {
        Options {
            locale: locale.to_owned(),
            sensitivity: Sensitivity::Variant,
            upper_case_first: None,
            numeric: None,
            ignore_punctuation: None,
        }
    }

    #[test]
    fn the_locale_decides_the_order() {
        assert_eq!(compare(&options("de"), "ä", "z"), Ok(-1));
        assert_eq!(compare(&options("sv"), "ä", "z"), Ok(1));
    }

    #[test]
    fn a_letter_with_very_many_accents_is_refused() {
        let letter = |accents| format!("a{}", "\u{301}".repeat(accents));

        assert_eq!(compare(&options("en"), &letter(30), "b"), Ok(-1));
        assert!(compare(&options("en"), "b", &letter(31)).is_err());
    }
}

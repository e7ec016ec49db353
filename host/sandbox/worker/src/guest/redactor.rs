//! Removes a handler's secrets from its logs and answers.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use aho_corasick::{AhoCorasick, AhoCorasickKind, Input, MatchKind};
use arc_swap::ArcSwap;
use pumphouse_contract::{Fault, Outcome};
use pumphouse_protocol::{MIN_SECRET_BYTES, VersionGrants};

use super::spellings;

/// If there are secrets to search for, a text is cut off after this many bytes. The search must be
/// short, because a tenant chooses both the text and the secrets, and no other call can run on this
/// thread meanwhile.
const MAX_REDACTED_BYTES: usize = 32 * 1024;
/// A text is also cut off after this many secrets, because each starts a new search.
const MAX_MATCHES: usize = 64;
/// A shorter secret is redacted only as a whole word, because it may be a part of another by chance.
const MIN_LONG_BYTES: usize = 8;
/// A shorter piece of base64 or hexadecimal would match by chance.
const MIN_ENCODED_BYTES: usize = 7;

/// Removes secrets from a handler's log lines, errors and rejections.
///
/// It finds only the usual [`spellings`]. Secrets with several lines are matched line by line,
/// because logs are written that way.
#[derive(Default)]
pub(crate) struct Redactor {
    /// What is redacted wherever it occurs.
    anywhere: Patterns,
    /// The short secrets.
    words: Patterns,
    /// Cloud credentials change while a version runs, so they have a separate redactor.
    identity: Option<Arc<ArcSwap<Self>>>,
}

impl Redactor {
    /// Redacts secrets, and settings that were read from a variable or a file.
    pub(crate) fn from_grants(
        grants: &VersionGrants,
        identity: Option<Arc<ArcSwap<Self>>>,
    ) -> Self {
        let secrets = grants.secrets.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        // A short setting is usually a common word, such as `true` or `info`.
        let settings = lines(grants.referenced_settings(), MIN_LONG_BYTES);
        Self { identity, ..Self::new(secrets.chain(settings)) }
    }

    /// Creates a redactor from pairs of names and secret values.
    pub(crate) fn new<'a>(values: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let (mut anywhere, mut words) = (BTreeMap::new(), BTreeMap::new());
        for (name, line) in lines(values, MIN_SECRET_BYTES) {
            let placeholder = Arc::<str>::from(format!("[secret {name}]"));
            let add = |patterns: &mut BTreeMap<_, _>, spelling| {
                patterns.entry(spelling).or_insert_with(|| placeholder.clone());
            };

            let patterns = if line.len() < MIN_LONG_BYTES { &mut words } else { &mut anywhere };
            for spelling in spellings::escaped(line) {
                add(patterns, spelling);
            }
            for spelling in spellings::encoded(line) {
                if spelling.len() >= MIN_ENCODED_BYTES {
                    add(&mut anywhere, spelling);
                }
            }
            // An error is redacted twice, and a word of the placeholder may be the secret.
            if line.len() < MIN_LONG_BYTES {
                add(&mut anywhere, placeholder.to_string());
            }
        }

        Self { anywhere: Patterns::new(anywhere), words: Patterns::new(words), identity: None }
    }

    /// The length of the longest spelling in bytes, or 0 if there is none.
    pub(crate) fn max_secret_len(&self) -> usize {
        let own = self.anywhere.max_len().max(self.words.max_len());
        own.max(self.identity.as_ref().map_or(0, |identity| identity.load_full().max_secret_len()))
    }

    /// Replaces all secrets in a text.
    pub(crate) fn redact<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let text = match &self.identity {
            Some(identity) => identity.load_full().redact(text),
            None => Cow::Borrowed(text),
        };
        self.replace_own(&text).map_or(text, Cow::Owned)
    }

    /// Replaces this redactor's secrets, but not those in `identity`. Returns `None` if nothing
    /// changes.
    ///
    /// Searches only the original text, and never a placeholder. Otherwise secrets that match each
    /// other's placeholders would make the text grow exponentially.
    fn replace_own(&self, text: &str) -> Option<String> {
        // Every secret adds to `anywhere`, a short one at least its placeholder.
        if self.anywhere.placeholders.is_empty() {
            return None;
        }
        // Without a searcher, drop the whole text instead of risking a leak.
        if self.anywhere.lacks_searcher() || self.words.lacks_searcher() {
            return Some(String::new());
        }

        let kept = text.floor_char_boundary(MAX_REDACTED_BYTES);
        let words = self.words.find(text, kept).filter(|(found, _)| is_whole_word(text, found));
        let mut matches = Vec::from_iter(words.take(MAX_MATCHES + 1));
        matches.extend(self.anywhere.find(text, kept).take(MAX_MATCHES + 1));
        if matches.is_empty() && kept == text.len() {
            return None;
        }
        matches.sort_by_key(|(found, _)| (found.start, Reverse(found.end)));

        let (mut redacted, mut position) = (String::new(), 0);
        for (found, placeholder) in matches.iter().take(MAX_MATCHES) {
            if found.end > position {
                redacted.push_str(text.get(position..found.start).unwrap_or_default());
                redacted.push_str(placeholder);
                position = found.end;
            }
        }

        let end = matches.get(MAX_MATCHES).map_or(kept, |(found, _)| found.start);
        redacted.push_str(text.get(position..end).unwrap_or_default());
        Some(redacted)
    }

    /// Redacts the text of a rejection or a fault, because it ends up in logs and dead letters. A
    /// fault's log lines were already redacted when they were written.
    pub(crate) fn redact_result(&self, result: &mut Result<Vec<Outcome>, Fault>) {
        match result {
            Ok(outcomes) => {
                for outcome in outcomes {
                    if let Outcome::Reject(rejection) = outcome {
                        self.redact_in_place(&mut rejection.description);
                    }
                }
            }
            Err(fault) => self.redact_in_place(&mut fault.detail),
        }
    }

    fn redact_in_place(&self, text: &mut String) {
        if let Cow::Owned(redacted) = self.redact(text) {
            *text = redacted;
        }
    }
}

impl fmt::Debug for Redactor {
    /// Leaves out the searcher, whose states spell the secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Redactor").finish_non_exhaustive()
    }
}

/// Spellings of secrets that are searched in one pass.
#[derive(Default)]
struct Patterns {
    /// `None` if there are no patterns, or too many to build a searcher.
    searcher: Option<AhoCorasick>,
    /// The replacement for each of the searcher's patterns.
    placeholders: Vec<Arc<str>>,
}

impl Patterns {
    fn new(replacements: BTreeMap<String, Arc<str>>) -> Self {
        if replacements.is_empty() {
            return Self::default();
        }

        let searcher = AhoCorasick::builder()
            .match_kind(MatchKind::LeftmostLongest)
            // Libraries write host names in lower case, and hexadecimal digits in either.
            .ascii_case_insensitive(true)
            // The default kind of automaton needs up to 1 KiB for each byte of a secret.
            .kind(Some(AhoCorasickKind::ContiguousNFA))
            .dense_depth(1)
            // A prefilter is slow for a text with many near matches.
            .prefilter(false)
            .build(replacements.keys());
        Self { searcher: searcher.ok(), placeholders: replacements.into_values().collect() }
    }

    fn lacks_searcher(&self) -> bool {
        self.searcher.is_none() && !self.placeholders.is_empty()
    }

    fn max_len(&self) -> usize {
        self.searcher.as_ref().map_or(0, AhoCorasick::max_pattern_len)
    }

    /// The matches that start before the byte `end`, each with its placeholder.
    fn find(&self, text: &str, end: usize) -> impl Iterator<Item = (Range<usize>, &str)> {
        let searched = text.len().min(end + self.max_len());
        let find_from = move |start| {
            let found = self.searcher.as_ref()?.find(Input::new(text).range(start..searched));
            found.filter(|found| found.start() < end)
        };

        // Secrets can overlap, so the next search starts inside the previous match.
        let matches = std::iter::successors(find_from(0), move |last| find_from(last.start() + 1));
        matches.map(|found| {
            let placeholder = self.placeholders.get(found.pattern().as_usize());
            (found.range(), placeholder.map_or("", AsRef::as_ref))
        })
    }
}

/// Each line of these named values that has at least `min_bytes`, with the value's name.
fn lines<'a>(
    values: impl IntoIterator<Item = (&'a str, &'a str)>,
    min_bytes: usize,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let all =
        values.into_iter().flat_map(|(name, value)| value.lines().map(move |it| (name, it.trim())));
    all.filter(move |(_, line)| line.len() >= min_bytes)
}

/// Whether no letter or digit touches this part of the text. The end of an escape such as `\n` or
/// `%3D` isn't a letter.
fn is_whole_word(text: &str, part: &Range<usize>) -> bool {
    let starts_word = match text.as_bytes().get(..part.start).unwrap_or_default() {
        [] | [.., b'\\', _] | [.., b'%', _, _] | [.., b'\\', b'u', _, _, _, _] => true,
        [.., last] => !last.is_ascii_alphanumeric(),
    };
    starts_word && !text.as_bytes().get(part.end).is_some_and(u8::is_ascii_alphanumeric)
}

#[cfg(test)]
mod tests {
    use super::*;
    use pumphouse_contract::{Reason, Rejection};
    use pumphouse_protocol::common::thread_cpu_time;

    #[test]
    fn a_secret_is_replaced_by_its_name() {
        let redactor = Redactor::new([("token", "abcdefgh-1234"), ("key", "abcdefgh")]);
        for (text, expected) in [
            ("nothing here", "nothing here"),
            ("Bearer abcdefgh-1234!", "Bearer [secret token]!"),
            ("abcdefgh-1234abcdefgh", "[secret token][secret key]"),
            ("abcdefg", "abcdefg"),
        ] {
            assert_eq!(redactor.redact(text), expected);
        }
        assert_eq!(redactor.max_secret_len(), 26, "the longer secret in hexadecimal");
        assert!(!format!("{redactor:?}").contains("abcdefgh"));
    }

    #[test]
    fn overlapping_secrets_are_both_redacted() {
        let redactor = Redactor::new([("one", "abcdefgh"), ("two", "hijklmno")]);
        assert_eq!(redactor.redact("<abcdefghijklmno>"), "<[secret one][secret two]>");
    }

    #[test]
    fn a_text_ends_before_the_first_secret_that_is_not_replaced() {
        let redactor = Redactor::new([("key", "abcdefgh")]);
        let text = "abcdefgh, ".repeat(MAX_MATCHES + 1);
        assert_eq!(redactor.redact(&text), "[secret key], ".repeat(MAX_MATCHES));
    }

    #[test]
    fn many_secrets_cost_about_as_much_as_one() {
        let cost = |lines: usize| {
            let secret: String = (0..lines).map(|line| format!("aaaaaaaa{line}\n")).collect();
            let redactor = Redactor::new([("key", secret.as_str())]);
            let before = thread_cpu_time();
            redactor.redact(&"a".repeat(MAX_REDACTED_BYTES));
            thread_cpu_time() - before
        };
        assert!(cost(256) < cost(1) * 32);
    }

    #[test]
    fn a_placeholder_is_not_redacted_again() {
        let redactor = Redactor::new([("bbbbbbbb", "aaaaaaaaa"), ("other", "bbbbbbbb")]);
        assert_eq!(redactor.redact("aaaaaaaaa"), "[secret bbbbbbbb]");
    }

    #[test]
    fn a_long_text_is_cut_without_showing_a_part_of_a_secret() {
        let redactor = Redactor::new([("key", "abcdefgh")]);
        let start = "x".repeat(MAX_REDACTED_BYTES - 4);
        let text = format!("{start}abcdefgh and abcdefgh");
        assert_eq!(redactor.redact(&text), format!("{start}[secret key]"));
    }

    #[test]
    fn a_secret_is_redacted_in_json_and_in_printed_strings() {
        let redactor = Redactor::new([("key", r#"ab"cd\ef'gü"#)]);
        for text in [r#"ab\"cd\\ef'gü"#, r#"ab\"cd\\ef'g\u00fc"#, r#"ab"cd\\ef\'gü"#] {
            assert_eq!(redactor.redact(text), "[secret key]");
        }
    }

    #[test]
    fn each_line_of_a_secret_is_redacted() {
        let redactor = Redactor::new([("pem", "-----BEGIN KEY-----\r\nMIIEvQIBADAN\r\nx\r\n")]);
        assert_eq!(redactor.redact("read MIIEvQIBADAN and x"), "read [secret pem] and x");
    }

    #[test]
    fn a_secret_is_redacted_as_the_usual_libraries_encode_it() {
        let redactor = Redactor::new([("key", "p@ss w/ö+r'd<&>~*=")]);
        for text in [
            "p%40ss+w%2F%C3%B6%2Br%27d%3C%26%3E%7E*%3D", // URLSearchParams
            "p%40ss%20w%2F%C3%B6%2Br'd%3C%26%3E~*%3D",   // encodeURIComponent
            "p@ss%20w/%C3%B6+r'd%3C&%3E~*=",             // encodeURI
            "p%40ss%20w%2F%C3%B6+r'd%3C&%3E~*%3D",       // URL.password
            "p@ss%20w/%C3%B6+r%27d%3C&%3E~*=",           // URL.search
            "p@ss%20w/%C3%B6+r'd%3C&%3E~*=",             // URL.pathname
            "p%2540ss%2520w%252F%25C3%25B6%252Br'd%253C%2526%253E~*%253D", // encodeURIComponent, twice
            "p%40ss%20w/%C3%B6%2Br%27d%3C%26%3E~%2A%3D",                   // Python's quote
            "p%40ss+w%2F%C3%B6%2Br%27d%3C%26%3E~%2A%3D",                   // Python's urlencode
            r"p@ss w/\xc3\xb6+r'd<&>~*=",                                  // Python's bytes
            "p@ss w/ö+r&#x27;d&lt;&amp;&gt;~*=",                           // Python's html.escape
            "7040737320772fc3b62b7227643c263e7e2a3d",                      // hexadecimal
            "p@ss%20w%2F%C3%B6+r%27d%3C&%3E~%2A=",                         // Go's PathEscape
            "p%40ss%20w%2F%C3%B6+r%27d%3C&%3E~%2A=",                       // Go's UserPassword
            r"p@ss w/ö+r'd\u003c\u0026\u003e~*=",                          // Go's json.Marshal
        ] {
            assert_eq!(redactor.redact(text), "[secret key]", "{text}");
        }

        // The header for the users `a`, `ab` and `abc`.
        for header in [
            "YTpwQHNzIHcvw7YrcidkPCY+fio9",
            "YWI6cEBzcyB3L8O2K3InZDwmPn4qPQ==",
            "YWJjOnBAc3Mgdy/DtityJ2Q8Jj5+Kj0=",
        ] {
            let rest = redactor.redact(header).replace("[secret key]", "");
            assert!(rest.len() <= 10, "{header}: {rest}");
        }
    }

    #[test]
    fn a_short_secret_is_redacted_as_a_whole_word() {
        let redactor = Redactor::new([("pin", "1234\n"), ("pw", "secret"), ("tiny", "abc")]);
        for (text, expected) in [
            ("1234 01234 12345 abc", "[secret pin] 01234 12345 abc"),
            (
                r"?pin=1234&u=pin%3D1234\n1234",
                r"?pin=[secret pin]&u=pin%3D[secret pin]\n[secret pin]",
            ),
            ("a secret, no secrets", "a [secret pw], no secrets"),
        ] {
            assert_eq!(redactor.redact(text), expected);
            assert_eq!(redactor.redact(expected), expected);
        }

        let ids = "912349 ".repeat(2 * MAX_MATCHES);
        assert_eq!(redactor.redact(&ids), ids);
    }

    #[test]
    fn the_description_of_a_rejection_is_redacted() {
        let redactor = Redactor::new([("token", "abcdefgh-1234")]);
        let rejection = |description: &str| {
            let description = description.to_owned();
            Outcome::Reject(Rejection { reason: Reason::None, description })
        };

        let mut result = Ok(vec![Outcome::Ack, rejection("abcdefgh-1234")]);
        redactor.redact_result(&mut result);
        assert_eq!(result, Ok(vec![Outcome::Ack, rejection("[secret token]")]));
    }

    #[test]
    fn only_long_settings_from_references_are_redacted() {
        let grants = VersionGrants {
            config: Some(
                [("url", "postgres://secret"), ("mode", "production"), ("level", "info")]
                    .map(|(name, value)| (name.into(), value.into()))
                    .into(),
            ),
            config_references: ["url".into(), "level".into()].into(),
            ..VersionGrants::default()
        };
        let redactor = Redactor::from_grants(&grants, None);
        let text = redactor.redact("info: postgres://secret in production");
        assert_eq!(text, "info: [secret url] in production");
        assert_eq!(Redactor::from_grants(&VersionGrants::default(), None).max_secret_len(), 0);
    }
}

//! Removes a handler's secrets from its logs and answers.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use aho_corasick::{AhoCorasick, AhoCorasickKind, Input, MatchKind};
use arc_swap::ArcSwap;
use pumphouse_contract::{Fault, Outcome};
use pumphouse_protocol::{MIN_SECRET_BYTES, VersionGrants};

/// If there are secrets to search for, a text is cut off after this many bytes. The search must be
/// short, because a tenant chooses both the text and the secrets, and no other call can run on this
/// thread meanwhile.
const MAX_REDACTED_BYTES: usize = 32 * 1024;
/// A text is also cut off after this many secrets, because each starts a new search.
const MAX_MATCHES: usize = 64;

/// Removes secrets from a handler's log lines, errors and rejections.
///
/// It finds only the usual [`spellings`]. Secrets with several lines are matched line by line,
/// because logs are written that way.
#[derive(Default)]
pub(crate) struct Redactor {
    /// Finds all secrets in one pass. `None` if there are no secrets, or too many to build a
    /// searcher.
    searcher: Option<AhoCorasick>,
    /// The replacement for each of the searcher's patterns.
    placeholders: Vec<Arc<str>>,
    /// Cloud credentials change while a version runs, so they have a separate redactor.
    identity: Option<Arc<ArcSwap<Self>>>,
}

impl Redactor {
    /// Redacts secrets, and settings that were read from a variable or a file.
    pub(crate) fn from_grants(
        grants: &VersionGrants,
        identity: Option<Arc<ArcSwap<Self>>>,
    ) -> Self {
        Self { identity, ..Self::new(grants.values_to_redact()) }
    }

    /// Creates a redactor from pairs of names and secret values.
    pub(crate) fn new<'a>(values: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let mut replacements = BTreeMap::new();
        for (name, value) in values {
            let lines = value.lines().map(str::trim).filter(|line| line.len() >= MIN_SECRET_BYTES);
            let placeholder = Arc::<str>::from(format!("[secret {name}]"));
            for spelling in lines.flat_map(spellings) {
                replacements.entry(spelling).or_insert_with(|| placeholder.clone());
            }
        }

        let (patterns, placeholders): (Vec<_>, _) = replacements.into_iter().unzip();
        Self { searcher: build_searcher(&patterns), placeholders, identity: None }
    }

    /// The length of the longest value in bytes, or 0 if there is none.
    pub(crate) fn max_secret_len(&self) -> usize {
        let own = self.searcher.as_ref().map_or(0, AhoCorasick::max_pattern_len);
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
        if self.placeholders.is_empty() {
            return None;
        }
        // There are secrets but no searcher, so drop the whole text instead of risking a leak.
        let Some(searcher) = &self.searcher else { return Some(String::new()) };

        let kept = text.floor_char_boundary(MAX_REDACTED_BYTES);
        let searched = text.len().min(kept + searcher.max_pattern_len());
        let find_from = |start| {
            let found = searcher.find(Input::new(text).range(start..searched));
            found.filter(|found| found.start() < kept)
        };
        let first = find_from(0);
        if first.is_none() && kept == text.len() {
            return None;
        }

        // Secrets can overlap, so the next search starts inside the previous match.
        let mut matches = std::iter::successors(first, |previous| find_from(previous.start() + 1));
        let (mut redacted, mut position) = (String::new(), 0);
        for found in matches.by_ref().take(MAX_MATCHES) {
            if found.end() > position {
                let placeholder = self.placeholders.get(found.pattern().as_usize());
                redacted.push_str(text.get(position..found.start()).unwrap_or_default());
                redacted.push_str(placeholder.map_or("", AsRef::as_ref));
                position = found.end();
            }
        }

        let end = matches.next().map_or(kept, |found| found.start());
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

fn build_searcher(patterns: &[String]) -> Option<AhoCorasick> {
    if patterns.is_empty() {
        return None;
    }

    AhoCorasick::builder()
        .match_kind(MatchKind::LeftmostLongest)
        // The default kind of automaton needs up to 1 KiB for each byte of a secret.
        .kind(Some(AhoCorasickKind::ContiguousNFA))
        .dense_depth(1)
        // A prefilter is slow for a text with many near matches.
        .prefilter(false)
        .build(patterns)
        .ok()
}

/// The forms in which a secret may appear: as it is, in lower case as in a host name, and escaped
/// as in JSON or in a string that Python or JavaScript prints.
fn spellings(secret: &str) -> BTreeSet<String> {
    let printed = secret.replace('\\', r"\\").replace('\t', r"\t");
    let json = printed.replace('"', r#"\""#);
    let ascii_json = json.encode_utf16().map(|unit| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
        _ => format!(r"\u{unit:04x}"),
    });

    [
        secret.to_owned(),
        secret.to_ascii_lowercase(),
        printed.replace('\'', r"\'"),
        ascii_json.collect(),
        printed,
        json,
    ]
    .into()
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
        assert_eq!(redactor.max_secret_len(), 13);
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
    fn short_secrets_are_reported_instead_of_redacted() {
        let redactor = Redactor::new([("pin", "1234\n"), ("none", ""), ("long", "12345678")]);
        assert_eq!(redactor.redact("1234 12345678"), "1234 [secret long]");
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
    fn only_settings_from_references_are_redacted() {
        let grants = VersionGrants {
            config: Some(
                [("url".into(), "postgres://secret".into()), ("mode".into(), "production".into())]
                    .into(),
            ),
            config_references: ["url".into()].into(),
            ..VersionGrants::default()
        };
        let redactor = Redactor::from_grants(&grants, None);
        let text = redactor.redact("postgres://secret in production");
        assert_eq!(text, "[secret url] in production");
        assert!(Redactor::from_grants(&VersionGrants::default(), None).searcher.is_none());
    }
}

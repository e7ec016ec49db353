//! Secrets, and their removal from logs and answers.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use pumphouse_contract::{Fault, Outcome, Rejection};

/// A text that neither `Debug` nor `Display` shows.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretText(Arc<str>);

impl SecretText {
    /// Wraps a secret value.
    pub fn new(value: impl Into<Arc<str>>) -> Self {
        Self(value.into())
    }

    /// Returns the secret value. Don't log it.
    #[must_use]
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for SecretText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretText(…)")
    }
}

impl fmt::Display for SecretText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[secret]")
    }
}

/// Minimum length of a redacted value, in bytes. Shorter ones would match unrelated text.
const SHORTEST: usize = 8;

/// Removes secrets from the texts that the host writes for a guest.
///
/// It finds only exact copies. Secrets with several lines are matched line by line, because logs are written that way.
#[derive(Default)]
pub(crate) struct Redactor {
    /// The values with their replacements, the longest first.
    hidden: Vec<(SecretText, String)>,
    /// The names of secrets that are too short to redact.
    too_short: Vec<String>,
}

impl Redactor {
    /// Takes pairs of names and values.
    pub(crate) fn new<'a>(values: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let mut redactor = Self::default();
        for (name, value) in values {
            let lines = value.lines().map(str::trim).filter(|line| !line.is_empty());
            let (long, short): (Vec<_>, Vec<_>) = lines.partition(|line| line.len() >= SHORTEST);
            if !short.is_empty() && long.is_empty() {
                redactor.too_short.push(name.to_owned());
            }
            let mark = format!("[secret {name}]");
            redactor
                .hidden
                .extend(long.into_iter().map(|line| (SecretText::new(line), mark.clone())));
        }
        redactor.hidden.sort_by_key(|(value, _)| std::cmp::Reverse(value.expose().len()));
        redactor
    }

    pub(crate) fn too_short(&self) -> &[String] {
        &self.too_short
    }

    /// The length of the longest value in bytes, or 0 if there is none.
    pub(crate) fn longest(&self) -> usize {
        self.hidden.first().map_or(0, |(value, _)| value.expose().len())
    }

    /// Replaces all secrets in a text.
    pub(crate) fn apply<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let mut text = Cow::Borrowed(text);
        for (value, mark) in &self.hidden {
            if text.contains(value.expose()) {
                text = Cow::Owned(text.replace(value.expose(), mark));
            }
        }
        text
    }

    /// Redacts a fault. Its log lines were already redacted when they were written.
    pub(crate) fn clean(&self, fault: Fault) -> Fault {
        Fault { detail: self.apply(&fault.detail).into_owned(), ..fault }
    }

    /// Redacts an answer, because the description of a rejection is stored with the message.
    pub(crate) fn clean_outcome(&self, outcome: Outcome) -> Outcome {
        match outcome {
            Outcome::Reject(Rejection { reason, description }) => {
                let description = self.apply(&description).into_owned();
                Outcome::Reject(Rejection { reason, description })
            }
            other => other,
        }
    }
}

impl fmt::Debug for Redactor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Redactor").field("hidden", &self.hidden.len()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pumphouse_contract::Reason;

    #[test]
    fn a_secret_is_replaced_by_its_name_wherever_it_stands() {
        let redactor = Redactor::new([("token", "abcdefgh-1234"), ("key", "abcdefgh")]);
        for (text, clean) in [
            ("nothing here", "nothing here"),
            ("Bearer abcdefgh-1234!", "Bearer [secret token]!"),
            ("abcdefgh-1234abcdefgh", "[secret token][secret key]"),
            ("abcdefg", "abcdefg"),
        ] {
            assert_eq!(redactor.apply(text), clean);
        }
        assert_eq!(redactor.longest(), 13);
        assert!(!format!("{redactor:?}").contains("abcdefgh"));
    }

    #[test]
    fn each_line_of_a_secret_is_one() {
        let redactor = Redactor::new([("pem", "-----BEGIN KEY-----\r\nMIIEvQIBADAN\r\nx\r\n")]);
        assert_eq!(redactor.apply("read MIIEvQIBADAN and x"), "read [secret pem] and x");
        assert!(redactor.too_short().is_empty());
    }

    #[test]
    fn what_is_too_short_is_not_looked_for_and_told() {
        let redactor = Redactor::new([("pin", "1234\n"), ("none", ""), ("long", "12345678")]);
        assert_eq!(redactor.apply("1234 12345678"), "1234 [secret long]");
        assert_eq!(redactor.too_short(), ["pin"]);
    }

    #[test]
    fn a_rejections_description_has_no_secret() {
        let redactor = Redactor::new([("token", "abcdefgh-1234")]);
        let rejection = |description: &str| {
            let description = description.to_owned();
            Outcome::Reject(Rejection { reason: Reason::None, description })
        };
        assert_eq!(
            redactor.clean_outcome(rejection("no: abcdefgh-1234")),
            rejection("no: [secret token]")
        );
        assert_eq!(redactor.clean_outcome(Outcome::Ack), Outcome::Ack);
    }
}

//! The HTTP client of a handler, its missing grants, and the removal of its secrets from logs and
//! answers.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::{Fault, Outcome};
use pumphouse_http::{HttpClient, HttpClients};

use crate::capabilities::warn_about_missing_variables;
use crate::files::Bundle;
use crate::role::AssumedRole;
use crate::settings::{Grants, HandlerSpec, SecretText};
use crate::tenant::Owner;
use crate::util::escape;

/// Shorter secrets aren't redacted, because they would match unrelated text.
pub const MIN_SECRET_BYTES: usize = 8;
/// The rest of a text is cut off. A tenant chooses both the text and the secrets, and no other call
/// can run on this thread while it searches.
const MAX_REDACTED_BYTES: usize = 32 * 1024;

// Limits for the warnings about one version's missing grants. The guest chooses the names in them.
const MAX_WARNINGS: usize = 16;
const MAX_WARNING_BYTES: usize = 600;

/// What host functions need to know about a version of a handler. All its calls share this.
#[derive(Debug)]
pub(crate) struct Services {
    pub(crate) spec: Arc<HandlerSpec>,
    pub(crate) digest: Arc<str>,
    pub(crate) bundle: Arc<Bundle>,
    pub(crate) owner: Arc<Owner>,
    pub(crate) http: Arc<HttpClient>,
    pub(crate) role: Option<Arc<AssumedRole>>,
    pub(crate) redactor: Redactor,
    warnings: Mutex<Vec<String>>,
}

impl Services {
    /// May read files with trusted certificates. Fails if HTTPS is granted, but no certificate
    /// authority is trusted.
    pub(crate) fn new(
        spec: Arc<HandlerSpec>,
        digest: Arc<str>,
        bundle: Arc<Bundle>,
        owner: Arc<Owner>,
        role: Option<Arc<AssumedRole>>,
        clients: &HttpClients,
    ) -> Result<Self, String> {
        let grant = spec.grants.http.clone().unwrap_or_default();
        let aws = role.as_ref().map(|role| role.endpoint().clone());
        let http = Arc::new(clients.create(&spec.name, &grant)?.with_aws(aws));
        let redactor = Redactor { role: role.clone(), ..Redactor::from_grants(&spec.grants) };
        if !redactor.too_short.is_empty() {
            tracing::warn!(
                handler = spec.name,
                secrets = redactor.too_short.join(", "),
                "secrets too short to be removed from logs: use at least 8 bytes"
            );
        }
        warn_about_missing_variables(&spec);

        Ok(Self { spec, digest, bundle, owner, http, role, redactor, warnings: Mutex::default() })
    }

    /// Logs each problem once. Otherwise, the operator might never learn about it.
    pub(crate) fn warn_missing_grant(&self, problem: &str) {
        let problem = escape(&self.redactor.redact(problem), MAX_WARNING_BYTES);
        let mut warnings = self.warnings.lock();
        if warnings.len() < MAX_WARNINGS && !warnings.contains(&problem) {
            tracing::warn!(handler = self.spec.name, problem, "grant missing");
            warnings.push(problem);
        }
    }
}

/// Removes secrets from the texts that the host writes for a guest.
///
/// It finds only the usual [`spellings`]. Secrets with several lines are matched line by line,
/// because logs are written that way.
#[derive(Debug, Default)]
pub(crate) struct Redactor {
    /// The values with their replacements, the longest first.
    replacements: Vec<(SecretText, String)>,
    /// The names of secrets that are too short to redact.
    too_short: Vec<String>,
    /// Its keys change while a version runs, so it has a separate redactor.
    role: Option<Arc<AssumedRole>>,
}

impl Redactor {
    /// Redacts secrets, and settings that were read from a variable or a file.
    fn from_grants(grants: &Grants) -> Self {
        let secrets = grants.secrets.iter().map(|(name, value)| (name.as_str(), value.expose()));
        let config = grants.config.iter().flatten();
        let references = config.filter(|(name, _)| grants.config_references.contains(*name));
        let references = references.map(|(name, value)| (name.as_str(), value.as_str()));
        Self::new(secrets.chain(references))
    }

    /// Takes pairs of names and values.
    pub(crate) fn new<'a>(values: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let mut redactor = Self::default();
        for (name, value) in values {
            let lines = value.lines().map(str::trim).filter(|line| !line.is_empty());
            let (long, short): (Vec<_>, Vec<_>) =
                lines.partition(|line| line.len() >= MIN_SECRET_BYTES);
            if !short.is_empty() && long.is_empty() {
                redactor.too_short.push(name.to_owned());
            }
            let placeholder = format!("[secret {name}]");
            for copy in long.into_iter().flat_map(spellings) {
                redactor.replacements.push((SecretText::new(copy), placeholder.clone()));
            }
        }

        redactor.replacements.sort_by_key(|(value, _)| std::cmp::Reverse(value.expose().len()));
        redactor
    }

    /// The length of the longest value in bytes, or 0 if there is none.
    pub(crate) fn max_secret_len(&self) -> usize {
        let own = self.replacements.first().map_or(0, |(value, _)| value.expose().len());
        own.max(self.role.as_ref().map_or(0, |role| role.redactor().max_secret_len()))
    }

    /// Replaces all secrets in a text.
    pub(crate) fn redact<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let text = match &self.role {
            Some(role) => role.redactor().redact(text),
            None => Cow::Borrowed(text),
        };
        self.replace_own(&text).map_or(text, Cow::Owned)
    }

    /// Returns `None` if nothing changes. Searches only the original text: secrets that match each
    /// other's placeholders would make it grow exponentially.
    fn replace_own(&self, text: &str) -> Option<String> {
        let mut matches = BTreeMap::new();
        for (value, placeholder) in &self.replacements {
            let value = value.expose();
            let searched = text.get(..text.ceil_char_boundary(MAX_REDACTED_BYTES + value.len()));
            for (start, _) in searched.unwrap_or(text).match_indices(value) {
                matches.entry(start).or_insert((start + value.len(), placeholder));
            }
        }

        let kept = text.floor_char_boundary(MAX_REDACTED_BYTES);
        if self.replacements.is_empty() || (matches.is_empty() && kept == text.len()) {
            return None;
        }

        let (mut redacted, mut position) = (String::new(), 0);
        for (&start, &(end, placeholder)) in matches.range(..kept) {
            if end > position {
                redacted.push_str(text.get(position..start).unwrap_or_default());
                redacted.push_str(placeholder);
                position = end;
            }
        }
        redacted.push_str(text.get(position..kept).unwrap_or_default());
        Some(redacted)
    }

    /// Redacts the text of a rejection or a fault, because it ends up in logs and dead letters. A
    /// fault's log lines were already redacted when they were written.
    pub(crate) fn redact_result(&self, result: &mut Result<Outcome, Fault>) {
        let text = match result {
            Ok(Outcome::Reject(rejection)) => &mut rejection.description,
            Err(fault) => &mut fault.detail,
            Ok(Outcome::Ack | Outcome::Defer(_)) => return,
        };
        if let Cow::Owned(redacted) = self.redact(text) {
            *text = redacted;
        }
    }
}

/// A secret as it is, in lower case as in a host name, and as it appears in JSON or in a string that
/// Python or JavaScript prints.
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
        assert!(redactor.too_short.is_empty());
    }

    #[test]
    fn short_secrets_are_reported_instead_of_redacted() {
        let redactor = Redactor::new([("pin", "1234\n"), ("none", ""), ("long", "12345678")]);
        assert_eq!(redactor.redact("1234 12345678"), "1234 [secret long]");
        assert_eq!(redactor.too_short, ["pin"]);
    }

    #[test]
    fn the_description_of_a_rejection_is_redacted() {
        let redactor = Redactor::new([("token", "abcdefgh-1234")]);
        let rejection = |description: &str| {
            let description = description.to_owned();
            Outcome::Reject(Rejection { reason: Reason::None, description })
        };

        let mut results = [Ok(rejection("abcdefgh-1234")), Ok(Outcome::Ack)];
        results.iter_mut().for_each(|result| redactor.redact_result(result));
        assert_eq!(results, [Ok(rejection("[secret token]")), Ok(Outcome::Ack)]);
    }

    #[test]
    fn only_settings_from_references_are_redacted() {
        let grants = Grants {
            config: Some(
                [("url".into(), "postgres://secret".into()), ("mode".into(), "production".into())]
                    .into(),
            ),
            config_references: ["url".into()].into(),
            ..Grants::default()
        };
        let redactor = Redactor::from_grants(&grants);
        let text = redactor.redact("postgres://secret in production");
        assert_eq!(text, "[secret url] in production");
        assert!(Redactor::from_grants(&Grants::default()).replacements.is_empty());
    }
}

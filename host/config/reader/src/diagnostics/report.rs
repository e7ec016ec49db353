//! Collects errors and warnings while a configuration is read.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::path::{Path, PathBuf};

use pumphouse_contract::Severity;

use super::diagnostic::{Code, Diagnostic, Diagnostics};

/// The error for a misplaced key lists the sections that allow the key, unless there are more than
/// this many. A longer list wouldn't help.
const MAX_SUGGESTED_SECTIONS: usize = 3;

/// Limits the search for the end of a password in a URL.
const MAX_CREDENTIALS_BYTES: usize = 1024;

/// A key with one of these words in its name probably has a secret.
const SECRET_WORDS: [&str; 3] = ["secret", "password", "token"];

/// The positions of a key and its value, in bytes.
pub(crate) struct KeySpan {
    pub(crate) key: Range<usize>,
    pub(crate) value: Range<usize>,
}

/// An error or warning without its position.
pub struct Problem {
    code: Code,
    message: String,
    allowed: Option<String>,
    nearest: Option<String>,
    unknown_key: Option<Box<UnknownKey>>,
    is_secret: bool,
}

/// An unknown key, which the user may have put into the wrong section. Its error should name the
/// right section. The report knows the keys of all sections only after the whole file is read, so
/// `Report::finish` completes the error's message.
struct UnknownKey {
    name: String,
    /// The text to append to the message if there is no section or similar name to suggest.
    hint: Option<String>,
}

impl Problem {
    /// A problem of this kind.
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
            allowed: None,
            nearest: None,
            unknown_key: None,
            is_secret: false,
        }
    }

    /// A value that isn't allowed.
    pub fn wrong_value(message: impl Into<String>) -> Self {
        Self::new(Code::WrongValue, message)
    }

    /// Describes the allowed values. Ignores an empty description.
    pub fn with_allowed(self, allowed: impl Into<String>) -> Self {
        let allowed = allowed.into();
        Self { allowed: (!allowed.is_empty()).then_some(allowed), ..self }
    }

    /// Suggests a similar name.
    pub fn with_nearest(self, nearest: Option<&str>) -> Self {
        Self { nearest: nearest.map(str::to_owned), ..self }
    }

    /// Makes the final report append the sections that allow `key` to the message. If there are
    /// none to suggest, it appends `hint`.
    pub(crate) fn with_sections_of(self, key: &str, hint: Option<String>) -> Self {
        Self { unknown_key: Some(Box::new(UnknownKey { name: key.to_owned(), hint })), ..self }
    }

    /// Hides the value in all snippets, because it may be a secret.
    pub fn redact(self) -> Self {
        Self { is_secret: true, ..self }
    }
}

/// The errors and warnings so far. Keys are full paths, such as `host.log.level`.
pub struct Report<'a> {
    file: &'a Path,
    text: &'a str,
    spans: RefCell<HashMap<String, KeySpan>>,
    diagnostics: RefCell<Vec<Diagnostic>>,
    secrets: RefCell<Vec<Range<usize>>>,
    /// The keys that each section allows. Complete only after the whole file is read.
    sections: RefCell<BTreeMap<String, Vec<&'static str>>>,
    /// Each unknown key, paired with the index of its entry in `diagnostics`.
    unknown_keys: RefCell<Vec<(usize, UnknownKey)>>,
    /// The files that must exist, by key.
    files: RefCell<BTreeMap<String, PathBuf>>,
}

impl<'a> Report<'a> {
    /// An empty report about the text of this file.
    pub fn new(file: &'a Path, text: &'a str) -> Self {
        let (spans, diagnostics, secrets, sections, unknown_keys, files) = Default::default();
        Self { file, text, spans, diagnostics, secrets, sections, unknown_keys, files }
    }

    pub(crate) fn text(&self) -> &'a str {
        self.text
    }

    /// The directory of the configuration file.
    pub(crate) fn directory(&self) -> PathBuf {
        self.file.parent().map(Path::to_owned).unwrap_or_default()
    }

    pub(crate) fn record_span(&self, key: String, span: KeySpan) {
        self.spans.borrow_mut().insert(key, span);
    }

    pub(crate) fn record_section(&self, section: &str, keys: &[&'static str]) {
        self.sections.borrow_mut().entry(section.to_owned()).or_insert_with(|| keys.to_vec());
    }

    /// Adds an error that underlines the key's value.
    pub fn error(&self, key: &str, problem: Problem) {
        self.add(Severity::Error, key, self.value_span(key), problem);
    }

    /// Adds an error that underlines the key itself.
    pub fn key_error(&self, key: &str, problem: Problem) {
        self.add(Severity::Error, key, self.key_span(key), problem);
    }

    /// Adds a warning that underlines the key's value.
    pub fn warn(&self, key: &str, problem: Problem) {
        self.add(Severity::Warning, key, self.value_span(key), problem);
    }

    /// Adds an error or a warning that underlines these bytes.
    pub fn add(&self, severity: Severity, key: &str, span: Range<usize>, problem: Problem) {
        if problem.is_secret {
            self.secrets.borrow_mut().push(span.clone());
        }
        if let Some(key) = problem.unknown_key {
            self.unknown_keys.borrow_mut().push((self.diagnostics.borrow().len(), *key));
        }
        let (line, column) = position(self.text, span.start);
        let diagnostic = Diagnostic {
            severity,
            code: problem.code,
            file: self.file.to_owned(),
            line,
            column,
            key: key.to_owned(),
            message: redact(&problem.message, &find_url_credentials(&problem.message)),
            allowed: problem.allowed,
            nearest: problem.nearest,
            span,
        };
        // A subscription is checked once for each plan.
        let mut all = self.diagnostics.borrow_mut();
        if !all.contains(&diagnostic) {
            all.push(diagnostic);
        }
    }

    pub(crate) fn record_file(&self, key: String, path: PathBuf) {
        self.files.borrow_mut().insert(key, path);
    }

    /// Checks all files that were read with [`Table::optional_file`](crate::Table::optional_file).
    pub fn check_files(&self) {
        for (key, path) in self.files.take() {
            self.check_file(&key, &path);
        }
    }

    /// Keeps [`Self::check_files`] from checking the files of the keys that start with `prefix`.
    pub fn skip_files(&self, prefix: &str) {
        self.files.borrow_mut().retain(|key, _| !key.starts_with(prefix));
    }

    /// Adds an error if the key is set and its file doesn't exist.
    pub fn check_file(&self, key: &str, path: &Path) {
        if !path.is_file() && self.is_set(key) && !self.has_error(key) {
            let message = format!(
                "there is no file {}; a relative path begins at the configuration's folder",
                path.display()
            );
            self.error(key, Problem::new(Code::MissingFile, message));
        }
    }

    /// Whether the file sets this key.
    pub fn is_set(&self, key: &str) -> bool {
        self.spans.borrow().contains_key(key)
    }

    /// Whether there is an error at this key, below it, or at a misspelling of it.
    pub fn has_error(&self, key: &str) -> bool {
        let diagnostics = self.diagnostics.borrow();
        diagnostics.iter().filter(|it| it.severity == Severity::Error).any(|error| {
            let intended = error.nearest.as_deref().map(|name| sibling(&error.key, name));
            is_within(&error.key, key) || intended.is_some_and(|path| is_within(&path, key))
        })
    }

    /// Whether any key has an error.
    pub fn has_any_error(&self) -> bool {
        self.diagnostics.borrow().iter().any(|it| it.severity == Severity::Error)
    }

    /// Returns everything that was reported, without secrets.
    pub fn finish(self) -> Diagnostics {
        let secrets =
            [self.secrets.take(), find_url_credentials(self.text), find_named_secrets(self.text)]
                .concat();
        let text = redact(self.text, &secrets);
        let mut diagnostics = self.diagnostics.take();
        for (index, key) in self.unknown_keys.take() {
            let Some(diagnostic) = diagnostics.get_mut(index) else { continue };
            if let Some(sections) = self.list_sections(&key.name) {
                diagnostic.message += &format!("; it belongs {sections}");
            } else if let (Some(hint), None) = (key.hint, &diagnostic.nearest) {
                diagnostic.message += &format!("; {hint}");
            }
        }
        Diagnostics::new(diagnostics, text.into())
    }

    /// Says which sections allow `key`, as the end of the sentence "it belongs …". `None` if no
    /// section does, or too many do.
    fn list_sections(&self, key: &str) -> Option<String> {
        let sections = self.sections.borrow();
        let names = sections.iter().filter(|(_, keys)| keys.contains(&key)).map(|(name, _)| {
            if name.is_empty() { "at the top level".to_owned() } else { format!("in `[{name}]`") }
        });
        let names: Vec<_> = names.collect();
        (1..=MAX_SUGGESTED_SECTIONS).contains(&names.len()).then(|| names.join(" or "))
    }

    fn value_span(&self, key: &str) -> Range<usize> {
        self.spans.borrow().get(key).map_or_else(|| self.key_span(key), |span| span.value.clone())
    }

    /// The position of the key. If the file doesn't set the key, the position of the enclosing
    /// table's key.
    fn key_span(&self, key: &str) -> Range<usize> {
        match self.spans.borrow().get(key) {
            Some(span) => span.key.clone(),
            None => key.rsplit_once('.').map_or(0..0, |(parent, _)| self.key_span(parent)),
        }
    }
}

fn is_within(key: &str, parent: &str) -> bool {
    key.strip_prefix(parent).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

fn sibling(key: &str, name: &str) -> String {
    key.rsplit_once('.').map_or_else(|| name.to_owned(), |(parent, _)| format!("{parent}.{name}"))
}

/// Replaces each byte of the secrets by `*`, except line breaks, so that all positions stay the
/// same.
fn redact(text: &str, secrets: &[Range<usize>]) -> String {
    let mut bytes = text.as_bytes().to_vec();
    for secret in secrets {
        let secret = bytes.get_mut(secret.clone()).unwrap_or_default();
        secret.iter_mut().filter(|byte| !b"\r\n".contains(byte)).for_each(|byte| *byte = b'*');
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The positions of `user:password` in all URLs.
fn find_url_credentials(text: &str) -> Vec<Range<usize>> {
    let find = |(at, separator): (usize, &str)| {
        let start = at + separator.len();
        let rest = text.get(start..)?;
        let rest = rest.get(..rest.floor_char_boundary(MAX_CREDENTIALS_BYTES))?;
        let url = rest.split(|c: char| c.is_whitespace() || c == '"').next()?;
        Some(start..start + url.rfind('@')?)
    };
    text.match_indices("://").filter_map(find).collect()
}

/// The positions of the quoted values of keys such as `secret_key`. Normally, the code that reads a
/// secret's key also hides its value. But nothing reads a key that is misspelled or misplaced, or
/// whose broker this build lacks. So this searches the raw text.
fn find_named_secrets(text: &str) -> Vec<Range<usize>> {
    let find = |(at, _): (usize, &str)| {
        let (before, after) = (text.get(..at)?.trim_end(), text.get(at + 1..)?.trim_start());
        let key = before.rsplit(|c: char| c.is_whitespace() || ".,{=".contains(c)).next()?;
        let quote = after.chars().next().filter(|c| ['"', '\''].contains(c))?;
        if !SECRET_WORDS.iter().any(|word| key.to_ascii_lowercase().contains(word)) {
            return None;
        }

        let value = after.get(1..)?;
        let start = text.len() - value.len();
        Some(start..start + value.find([quote, '\n']).unwrap_or(value.len()))
    };
    text.match_indices('=').filter_map(find).collect()
}

/// The line and column of a byte, both starting at 1.
pub(super) fn position(text: &str, offset: usize) -> (usize, usize) {
    let before = text.get(..text.floor_char_boundary(offset)).unwrap_or_default();
    let line = before.bytes().filter(|byte| *byte == b'\n').count() + 1;
    let last_line = before.rsplit('\n').next().unwrap_or_default();
    (line, last_line.chars().count() + 1)
}

/// Whether TOML allows this key without quotes.
pub(crate) fn is_bare_key(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_')
}

/// Appends a name to a key's path, in quotes if TOML needs them.
pub fn join(path: &str, name: &str) -> String {
    let name = if is_bare_key(name) { name.to_owned() } else { format!("{name:?}") };
    if path.is_empty() { name } else { format!("{path}.{name}") }
}

/// Puts each name in backticks, and commas between them.
pub fn list_names(names: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    names.into_iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_counts_characters() {
        let text = "a = 1\nä = \"ö\" # x\n";
        assert_eq!(position(text, 0), (1, 1));
        assert_eq!(position(text, 6), (2, 1));
        assert_eq!(position(text, text.find('#').expect("a comment")), (2, 9));
        assert_eq!(position(text, 999), (3, 1));
    }

    #[test]
    fn redaction_keeps_all_positions() {
        assert_eq!(redact("k = \"sé\"\nx", std::slice::from_ref(&(4..9))), "k = *****\nx");
    }

    #[test]
    fn a_name_with_special_characters_is_quoted() {
        assert_eq!(join("a", "b-c_1"), "a.b-c_1");
        assert_eq!(join("a", "b.c"), "a.\"b.c\"");
        assert_eq!(join("", "x"), "x");
    }
}

//! Errors and warnings about a configuration, and how they are shown.

use std::fmt;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use miette::{GraphicalReportHandler, GraphicalTheme, LabeledSpan, NamedSource};
use pumphouse_contract::{Rule, Severity};

const WIDTH: usize = 100;

/// The kind of an error or warning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Code {
    /// The file can't be read, or isn't UTF-8.
    Unreadable,
    /// The file isn't valid TOML.
    Syntax,
    /// A key or a table is defined twice.
    DuplicateKey,
    /// The key doesn't exist.
    UnknownKey,
    /// The value has the wrong type.
    WrongType,
    /// The value isn't allowed.
    WrongValue,
    /// A required key is missing.
    Missing,
    /// A name refers to something that isn't defined.
    UnknownName,
    /// A file doesn't exist.
    MissingFile,
    /// This build or this broker doesn't support it.
    Unsupported,
    /// Two keys contradict each other.
    Contradiction,
    /// The file contains a secret as plain text.
    LiteralSecret,
    /// Allowed, but probably a mistake.
    Exposed,
    /// The source can't provide the declared semantics (S-1).
    S1,
    /// The broker can't delay a message for as long as configured (S-2).
    S2,
    /// The handler's deadline needs a longer lease than the broker allows.
    Lease,
    /// One of the rules F-1 to F-7.
    Rule(Rule),
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unreadable => "unreadable",
            Self::Syntax => "syntax",
            Self::DuplicateKey => "duplicate-key",
            Self::UnknownKey => "unknown-key",
            Self::WrongType => "wrong-type",
            Self::WrongValue => "wrong-value",
            Self::Missing => "missing",
            Self::UnknownName => "unknown-name",
            Self::MissingFile => "missing-file",
            Self::Unsupported => "unsupported",
            Self::Contradiction => "contradiction",
            Self::LiteralSecret => "literal-secret",
            Self::Exposed => "exposed",
            Self::S1 => "S-1",
            Self::S2 => "S-2",
            Self::Lease => "lease",
            Self::Rule(rule) => return rule.fmt(f),
        })
    }
}

/// One error or warning, with its position in the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnostic {
    /// Whether it is an error, which prevents the start, or a warning.
    pub severity: Severity,
    /// The kind.
    pub code: Code,
    /// The file.
    pub file: PathBuf,
    /// The line, from 1.
    pub line: usize,
    /// The column in characters, from 1.
    pub column: usize,
    /// The full path of the key, such as `subscriptions.orders.retry.backoff`. Empty if it concerns the whole file.
    pub key: String,
    /// The problem. Never contains the value of a secret.
    pub message: String,
    /// The allowed values.
    pub allowed: Option<String>,
    /// The most similar known name.
    pub nearest: Option<String>,
    /// The position in bytes from the beginning of the file.
    pub span: Range<usize>,
}

impl Diagnostic {
    /// All parts by name, for programs. Omits the missing ones.
    #[must_use]
    pub fn fields(&self) -> Vec<(&'static str, String)> {
        let mut fields = vec![
            ("severity", self.severity.to_string()),
            ("code", self.code.to_string()),
            ("file", self.file.display().to_string()),
            ("line", self.line.to_string()),
            ("column", self.column.to_string()),
            ("key", self.key.clone()),
            ("message", self.message.clone()),
        ];
        fields.extend(self.allowed.clone().map(|allowed| ("allowed", allowed)));
        fields.extend(self.nearest.clone().map(|nearest| ("nearest", nearest)));
        fields
    }

    fn help(&self) -> Option<String> {
        let nearest = self.nearest.as_ref().map(|name| format!("did you mean `{name}`?"));
        let allowed = self.allowed.as_ref().map(|allowed| format!("allowed: {allowed}"));
        let parts: Vec<String> = nearest.into_iter().chain(allowed).collect();
        (!parts.is_empty()).then(|| parts.join("\n"))
    }
}

impl fmt::Display for Diagnostic {
    /// One line: `pumphouse.toml:12:3: error: subscriptions.orders.dispach: unknown key; did you mean …`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { file, line, column, severity, key, message, .. } = self;
        write!(f, "{}:{line}:{column}: {severity}: ", file.display())?;
        if !key.is_empty() {
            write!(f, "{key}: ")?;
        }
        f.write_str(message)?;
        match self.help() {
            Some(help) => write!(f, "; {}", help.replace('\n', " ")),
            None => Ok(()),
        }
    }
}

/// All errors and warnings about one configuration, in the order of the file.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Diagnostics {
    all: Vec<Diagnostic>,
    /// The file's text for the snippets. Possible secrets are redacted.
    text: Arc<str>,
}

impl Diagnostics {
    pub(crate) fn new(mut all: Vec<Diagnostic>, text: Arc<str>) -> Self {
        all.sort_by_key(|one| (one.span.start, one.severity == Severity::Warning));
        Self { all, text }
    }

    /// Iterates over all errors and warnings.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Diagnostic> {
        self.all.iter()
    }

    /// Whether there are no errors or warnings.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// The number of errors.
    #[must_use]
    pub fn errors(&self) -> usize {
        self.all.iter().filter(|one| one.severity == Severity::Error).count()
    }

    /// The number of warnings.
    #[must_use]
    pub fn warnings(&self) -> usize {
        self.all.len() - self.errors()
    }

    /// Formats everything for people, with the lines of the file that each error or warning refers to.
    #[must_use]
    pub fn render(&self, colour: bool) -> String {
        let theme =
            if colour { GraphicalTheme::unicode() } else { GraphicalTheme::unicode_nocolor() };
        let handler = GraphicalReportHandler::new_themed(theme).with_width(WIDTH);
        let mut out = String::new();
        for one in &self.all {
            let source = NamedSource::new(one.file.to_string_lossy(), Arc::clone(&self.text));
            let shown = Shown { one, source };
            if !out.is_empty() {
                out.push('\n');
            }
            if handler.render_report(&mut out, &shown).is_err() {
                out.push_str(&format!("{one}\n"));
            }
        }
        out
    }
}

impl fmt::Display for Diagnostics {
    /// One line for each error or warning.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<String> = self.all.iter().map(ToString::to_string).collect();
        f.write_str(&lines.join("\n"))
    }
}

impl std::error::Error for Diagnostics {}

impl<'a> IntoIterator for &'a Diagnostics {
    type Item = &'a Diagnostic;
    type IntoIter = std::slice::Iter<'a, Diagnostic>;

    fn into_iter(self) -> Self::IntoIter {
        self.all.iter()
    }
}

/// A diagnostic with its source text, for `miette`.
struct Shown<'a> {
    one: &'a Diagnostic,
    source: NamedSource<Arc<str>>,
}

impl fmt::Debug for Shown<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.one, f)
    }
}

impl fmt::Display for Shown<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.one.key.is_empty() {
            write!(f, "{}: ", self.one.key)?;
        }
        f.write_str(&self.one.message)
    }
}

impl std::error::Error for Shown<'_> {}

impl miette::Diagnostic for Shown<'_> {
    fn code<'b>(&'b self) -> Option<Box<dyn fmt::Display + 'b>> {
        Some(Box::new(self.one.code))
    }

    fn severity(&self) -> Option<miette::Severity> {
        Some(match self.one.severity {
            Severity::Warning => miette::Severity::Warning,
            Severity::Error => miette::Severity::Error,
        })
    }

    fn help<'b>(&'b self) -> Option<Box<dyn fmt::Display + 'b>> {
        self.one.help().map(|help| Box::new(help) as Box<dyn fmt::Display>)
    }

    fn source_code(&self) -> Option<&dyn miette::SourceCode> {
        (!self.source.inner().is_empty()).then_some(&self.source as &dyn miette::SourceCode)
    }

    fn labels(&self) -> Option<Box<dyn Iterator<Item = LabeledSpan> + '_>> {
        let label = LabeledSpan::new_with_span(None, self.one.span.clone());
        Some(Box::new(std::iter::once(label)))
    }
}

//! Errors and warnings about a configuration, and how they are shown.

use std::fmt;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use miette::{GraphicalReportHandler, GraphicalTheme, LabeledSpan, MietteDiagnostic, NamedSource};
use pumphouse_contract::{Rule, Severity};

const WIDTH: usize = 100;

/// The kind of an error or warning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Code {
    /// The file can't be read or isn't UTF-8, or a secret that it refers to can't be read.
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
    /// This build or this broker doesn't support what the key asks for.
    Unsupported,
    /// Two keys contradict each other.
    Contradiction,
    /// Two subscriptions would get or skip each other's messages.
    Shared,
    /// An embedded queue stays on one host, although several hosts share a store.
    Embedded,
    /// The file contains a secret as plain text.
    LiteralSecret,
    /// A key exposes more than is probably intended, such as the admin API without TLS.
    Exposed,
    /// A grant is missing or can't work.
    Grant,
    /// The source can't provide the declared semantics (S-1).
    S1,
    /// The broker can't delay a message for as long as configured (S-2).
    S2,
    /// The handler's deadline needs a longer lease than the broker allows.
    Lease,
    /// A shutdown may abort the handler's calls long before their deadline.
    Shutdown,
    /// Another limit is lower than a subscription's `concurrency`.
    Concurrency,
    /// Messages on an ordered stream can use up deliveries without reaching the handler.
    OrderedStream,
    /// A finding about retries, dead letters or deduplication (rules F-1 to F-7 in
    /// `docs/how-it-works/rules.md`).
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
            Self::Shared => "shared",
            Self::Embedded => "embedded",
            Self::LiteralSecret => "literal-secret",
            Self::Exposed => "exposed",
            Self::Grant => "grant",
            Self::S1 => "S-1",
            Self::S2 => "S-2",
            Self::Lease => "lease",
            Self::Shutdown => "shutdown",
            Self::Concurrency => "concurrency",
            Self::OrderedStream => "ordered-stream",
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
    /// The full path of the key, such as `subscriptions.orders.retry.backoff`. Empty if the problem
    /// concerns the whole file.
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
    /// The fields as pairs of name and text, for JSON output. Omits `allowed` and `nearest` if they
    /// are `None`.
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

    fn headline(&self) -> String {
        let Self { key, message, .. } = self;
        if key.is_empty() { message.clone() } else { format!("{key}: {message}") }
    }

    fn to_miette(&self, text: &Arc<str>) -> miette::Report {
        let severity = match self.severity {
            Severity::Warning => miette::Severity::Warning,
            Severity::Error => miette::Severity::Error,
        };
        let diagnostic = MietteDiagnostic::new(self.headline())
            .with_code(self.code.to_string())
            .with_severity(severity)
            .with_label(LabeledSpan::new_with_span(None, self.span.clone()));
        let report = miette::Report::new(MietteDiagnostic { help: self.help(), ..diagnostic });
        if text.is_empty() {
            return report;
        }
        report.with_source_code(NamedSource::new(self.file.to_string_lossy(), Arc::clone(text)))
    }

    fn help(&self) -> Option<String> {
        let nearest = self.nearest.as_ref().map(|name| format!("did you mean `{name}`?"));
        let allowed = self.allowed.as_ref().map(|allowed| format!("allowed: {allowed}"));
        let parts: Vec<String> = nearest.into_iter().chain(allowed).collect();
        (!parts.is_empty()).then(|| parts.join("\n"))
    }
}

impl fmt::Display for Diagnostic {
    /// One line: `pumphouse.toml:12:3: error[unknown-key]: subscriptions.orders.dispach: unknown
    /// key; did you mean …`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { file, line, column, severity, code, .. } = self;
        write!(f, "{}:{line}:{column}: {severity}[{code}]: {}", file.display(), self.headline())?;
        match self.help() {
            Some(help) => write!(f, "; {}", help.replace('\n', " ")),
            None => Ok(()),
        }
    }
}

/// All errors and warnings about one configuration, in the order of the file.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Diagnostics {
    items: Vec<Diagnostic>,
    /// The file's text for the snippets. Possible secrets are redacted.
    text: Arc<str>,
}

impl Diagnostics {
    pub(crate) fn new(mut items: Vec<Diagnostic>, text: Arc<str>) -> Self {
        items.sort_by_key(|it| (it.span.start, it.severity == Severity::Warning));
        Self { items, text }
    }

    /// Iterates over all errors and warnings.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Diagnostic> {
        self.items.iter()
    }

    /// Turns the warnings with this code into errors.
    pub fn promote_to_errors(&mut self, code: Code) {
        for item in self.items.iter_mut().filter(|it| it.code == code) {
            item.severity = Severity::Error;
        }
    }

    /// Whether there are no errors or warnings.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// The number of errors.
    #[must_use]
    pub fn errors(&self) -> usize {
        self.items.iter().filter(|it| it.severity == Severity::Error).count()
    }

    /// The number of warnings.
    #[must_use]
    pub fn warnings(&self) -> usize {
        self.items.len() - self.errors()
    }

    /// Formats everything for people, with the lines of the file that each error or warning refers
    /// to.
    #[must_use]
    pub fn render(&self, colour: bool) -> String {
        let theme =
            if colour { GraphicalTheme::unicode() } else { GraphicalTheme::unicode_nocolor() };
        let handler = GraphicalReportHandler::new_themed(theme).with_width(WIDTH);
        let mut out = String::new();
        for diagnostic in &self.items {
            if !out.is_empty() {
                out.push('\n');
            }
            if handler.render_report(&mut out, diagnostic.to_miette(&self.text).as_ref()).is_err() {
                out.push_str(&format!("{diagnostic}\n"));
            }
        }
        out
    }
}

impl fmt::Display for Diagnostics {
    /// One line for each error or warning.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<String> = self.items.iter().map(ToString::to_string).collect();
        f.write_str(&lines.join("\n"))
    }
}

impl std::error::Error for Diagnostics {}

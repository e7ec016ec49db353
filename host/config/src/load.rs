//! Reads a configuration from a file or a text, or reports everything that is wrong with it.

use std::io::Read;
use std::path::Path;
use std::time::Duration;

use pumphouse_contract::Severity;
use pumphouse_contract::ports::{Capabilities, Counter};

use crate::assemble::assemble;
use crate::diagnostic::{Code, Diagnostics};
use crate::report::{Note, Report};
use crate::review::{self, Review};
use crate::section::Section;
use crate::syntax;
use crate::types::Config;
use crate::walk::Walk;

const LONGEST_FILE_BYTES: u64 = 16 << 20;

/// What a configuration can ask of one broker in this build.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransportFacts {
    /// The broker's key in the configuration: `embedded`, `sqs`, `pubsub` or `rocketmq`.
    pub key: &'static str,
    /// The longest lease.
    pub longest_lease: Duration,
    /// The longest delay of a released message.
    pub longest_delay: Duration,
    /// Whether the broker counts the delay from the receive, so that the handler's time shortens it.
    pub delay_counts_from_receive: bool,
    /// How exact the delivery count is.
    pub counter: Counter,
    /// Whether the broker has its own dead-letter policy.
    pub native_policy: bool,
}

impl TransportFacts {
    /// Takes the limits from the capabilities of the broker's source.
    #[must_use]
    pub fn new(key: &'static str, capabilities: &Capabilities, native_policy: bool) -> Self {
        Self {
            key,
            longest_lease: capabilities.max_lease,
            longest_delay: capabilities.max_delay,
            delay_counts_from_receive: capabilities.delay_counts_from_receive,
            counter: capabilities.counter,
            native_policy,
        }
    }
}

/// The brokers that this build supports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Build {
    transports: Vec<TransportFacts>,
}

impl Build {
    /// A build that supports these brokers.
    #[must_use]
    pub fn new(transports: Vec<TransportFacts>) -> Self {
        Self { transports }
    }

    /// The broker with this key. None if this build doesn't support it.
    #[must_use]
    pub fn transport(&self, key: &str) -> Option<&TransportFacts> {
        self.transports.iter().find(|one| one.key == key)
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.transport(key).is_some()
    }

    pub(crate) fn names(&self) -> Vec<&'static str> {
        self.transports.iter().map(|one| one.key).collect()
    }
}

/// A valid configuration with its warnings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Loaded {
    /// The configuration.
    pub config: Config,
    /// The warnings.
    pub warnings: Diagnostics,
}

/// Reads a file of at most 16 MiB. Blocks, so don't call it from async code. Doesn't check the component files, because
/// a host can start without them.
///
/// # Errors
/// Returns all errors and warnings if there is at least one error.
pub fn load(path: &Path, build: &Build) -> Result<Loaded, Diagnostics> {
    let text = read_file(path).map_err(|problem| unreadable(path, problem))?;
    read(&text, path, build, review::files)
}

/// Does the same as [`load`], and also checks the component files.
///
/// # Errors
/// Those of [`load`], and also component files that are missing or too large.
pub fn check(path: &Path, build: &Build) -> Result<Loaded, Diagnostics> {
    let text = read_file(path).map_err(|problem| unreadable(path, problem))?;
    read(&text, path, build, |review| {
        review::files(review);
        review::components(review);
    })
}

/// Reads a text as if it were the file at this path. Relative paths start at its directory. Reads no other file.
///
/// # Errors
/// Returns all errors and warnings if there is at least one error.
pub fn parse(text: &str, path: &Path, build: &Build) -> Result<Loaded, Diagnostics> {
    read(text, path, build, |_| {})
}

fn read(
    text: &str,
    path: &Path,
    build: &Build,
    files: impl FnOnce(&Review<'_>),
) -> Result<Loaded, Diagnostics> {
    let report = Report::new(path, text);
    let document = match toml_span::parse(text) {
        Ok(document) => document,
        Err(error) => {
            syntax::report(&error, text, &report);
            return Err(report.finish());
        }
    };
    let Some(root) = document.as_table() else { return Err(report.finish()) };
    Walk { report: &report, build }.all(root);
    let config = assemble(&Section::root(&report, root), directory(path));
    let review = Review { config: &config, report: &report, build };
    review.all();
    files(&review);
    let found = report.finish();
    if found.errors() > 0 { Err(found) } else { Ok(Loaded { config, warnings: found }) }
}

fn directory(path: &Path) -> &Path {
    path.parent().unwrap_or_else(|| Path::new(""))
}

/// Why the file can't be read. `at` is the position in `text`.
struct Problem {
    message: String,
    text: String,
    at: usize,
}

fn read_file(path: &Path) -> Result<String, Problem> {
    let shown = path.display();
    let failed =
        |error: std::io::Error| plain(format!("the configuration {shown} can't be read: {error}"));
    // Check before opening: opening a pipe would block until something writes to it.
    if !std::fs::metadata(path).map_err(failed)?.is_file() {
        return Err(plain("the configuration can't be read: it is not a file".to_owned()));
    }
    let file = std::fs::File::open(path).map_err(failed)?;
    let mut bytes = Vec::new();
    file.take(LONGEST_FILE_BYTES + 1).read_to_end(&mut bytes).map_err(failed)?;
    if bytes.len() as u64 > LONGEST_FILE_BYTES {
        return Err(plain(format!("the configuration {shown} is longer than 16 MiB")));
    }
    String::from_utf8(bytes).map_err(|error| Problem {
        message: "the configuration is not UTF-8 from here on".to_owned(),
        at: error.utf8_error().valid_up_to(),
        text: String::from_utf8_lossy(error.as_bytes()).into_owned(),
    })
}

fn plain(message: String) -> Problem {
    Problem { message, text: String::new(), at: 0 }
}

fn unreadable(path: &Path, problem: Problem) -> Diagnostics {
    let report = Report::new(path, &problem.text);
    let note = Note::new(Code::Unreadable, problem.message);
    report.add(Severity::Error, "", problem.at..problem.at, note);
    report.finish()
}

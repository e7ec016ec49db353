//! Sets up logging.

mod fields;
mod json;
mod layer;
mod limit;
mod text;

use std::io::IsTerminal;

pub use pumphouse_contract::settings::LogFormat;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use layer::{LineLayer, Style};
pub use limit::MAX_LINE_BYTES;
pub use text::{Escaped, escape_invisible};

/// What to log, and in which format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogSettings {
    /// The format of log lines.
    pub format: LogFormat,
    /// Directives such as `info` or `warn,pumphouse_pump=debug`. The variable `RUST_LOG` replaces
    /// them if it is set and not empty.
    pub filter: String,
    /// Default directives for libraries that log more than users can act on, such as
    /// `client=error`. They apply until `filter` or `RUST_LOG` names the same target or a more
    /// specific one. A general level such as `info` doesn't replace them.
    pub library_filter: String,
}

impl Default for LogSettings {
    fn default() -> Self {
        Self { format: LogFormat::Auto, filter: "info".to_owned(), library_filter: String::new() }
    }
}

/// Why logging couldn't be set up.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The directives are invalid.
    #[error("log filter {filter:?} from {origin} is not valid")]
    Filter {
        /// The directives.
        filter: String,
        /// Where they came from.
        origin: &'static str,
        /// The parser's error.
        source: ParseError,
    },
    /// Logging is already set up.
    #[error("logging is already initialized")]
    AlreadyInitialized(#[source] tracing_subscriber::util::TryInitError),
}

/// Sends the log of this process to standard error until it ends.
///
/// The thread that logs an event also writes its line, in one call. The line therefore survives a
/// crash, but a slow reader of standard error slows the host down. In both formats, a value can't
/// end a line or forge another one. No line is longer than [`MAX_LINE_BYTES`].
///
/// # Errors
/// Fails if the directives are invalid or logging is already set up.
pub fn init_logs(settings: &LogSettings) -> Result<(), LogError> {
    let is_terminal = std::io::stderr().is_terminal();
    let no_color = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    install(settings, style(settings.format, is_terminal, is_terminal && !no_color))
}

/// Like [`init_logs`], for a command that a person runs: lines have no time and no context, and a
/// handler's output appears as it was printed.
///
/// # Errors
/// Fails like [`init_logs`].
pub fn init_command_logs() -> Result<(), LogError> {
    install(&LogSettings::default(), Style::Brief)
}

fn install(settings: &LogSettings, style: Style) -> Result<(), LogError> {
    let from_env = std::env::var(EnvFilter::DEFAULT_ENV).ok().filter(|text| !text.is_empty());
    let (text, origin) = from_env
        .map_or_else(|| (settings.filter.clone(), "the configuration"), |text| (text, "RUST_LOG"));
    let filter = parse_filter(&settings.library_filter, &text)
        .map_err(|source| LogError::Filter { filter: text, origin, source })?;
    // The filter applies to the whole subscriber, not to the layer. With a filter on the layer, a
    // library's call of `log_enabled!` could make the thread's next log line disappear.
    let layer = LineLayer { writer: std::io::stderr, style };
    let subscriber = tracing_subscriber::registry().with(layer).with(filter);
    subscriber.try_init().map_err(LogError::AlreadyInitialized)?;
    limit::limit_panics();
    Ok(())
}

fn parse_filter(library_filter: &str, filter: &str) -> Result<EnvFilter, ParseError> {
    let parts: Vec<&str> =
        [library_filter, filter].into_iter().filter(|part| !part.is_empty()).collect();
    EnvFilter::builder().with_regex(false).parse(parts.join(","))
}

fn style(format: LogFormat, is_terminal: bool, colors: bool) -> Style {
    match (format, is_terminal) {
        (LogFormat::Text, _) | (LogFormat::Auto, true) => Style::Full { colors },
        (LogFormat::Json, _) | (LogFormat::Auto, false) => Style::Json,
    }
}

#[cfg(test)]
mod tests;

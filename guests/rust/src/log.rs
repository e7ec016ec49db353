//! Writes to the host's log. Unlike printed lines, these have a level.
//!
//! The host adds the handler's name and version and the message's ID to each line. If a handler
//! logs too much, the host drops lines. In tests, lines go to standard error.

/// The severity of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Level {
    /// Every detail, for finding a bug.
    Trace,
    /// Details for developers.
    Debug,
    /// Normal events.
    Info,
    /// Something unexpected; the handler continues.
    Warn,
    /// An operation failed.
    Error,
    /// The handler can't continue.
    Critical,
}

/// Writes a line at [`Level::Trace`].
pub fn trace(text: impl AsRef<str>) {
    line(Level::Trace, "", text.as_ref());
}

/// Writes a line at [`Level::Debug`].
pub fn debug(text: impl AsRef<str>) {
    line(Level::Debug, "", text.as_ref());
}

/// Writes a line at [`Level::Info`].
pub fn info(text: impl AsRef<str>) {
    line(Level::Info, "", text.as_ref());
}

/// Writes a line at [`Level::Warn`].
pub fn warn(text: impl AsRef<str>) {
    line(Level::Warn, "", text.as_ref());
}

/// Writes a line at [`Level::Error`].
pub fn error(text: impl AsRef<str>) {
    line(Level::Error, "", text.as_ref());
}

/// Writes a line at [`Level::Critical`].
pub fn critical(text: impl AsRef<str>) {
    line(Level::Critical, "", text.as_ref());
}

/// Writes a line. `context` names the part of the handler that writes it; it may be empty.
#[cfg(target_family = "wasm")]
pub fn line(level: Level, context: &str, text: &str) {
    use crate::wit::bindings::wasi::logging::logging;

    let level = match level {
        Level::Trace => logging::Level::Trace,
        Level::Debug => logging::Level::Debug,
        Level::Info => logging::Level::Info,
        Level::Warn => logging::Level::Warn,
        Level::Error => logging::Level::Error,
        Level::Critical => logging::Level::Critical,
    };
    logging::log(level, context, text);
}

/// Writes a line. `context` names the part of the handler that writes it; it may be empty.
#[cfg(not(target_family = "wasm"))]
pub fn line(level: Level, context: &str, text: &str) {
    eprintln!("{level:?} {context} {text}");
}

//! Why a statement or a conversion failed.

use std::fmt;

// The SDK's own errors have the SQLSTATE that PostgreSQL uses for the same mistake.
pub(super) const INVALID_VALUE: &str = "22000";
pub(super) const UNKNOWN_COLUMN: &str = "42703";
pub(super) const NO_ROWS: &str = "P0002";
pub(super) const TOO_MANY_ROWS: &str = "P0003";

/// Why a statement or a conversion failed. The fields are those of PostgreSQL's errors.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Error {
    /// The SQLSTATE, such as `23505`.
    pub code: String,
    /// What went wrong.
    pub message: String,
    /// More details. They often contain values of a row, so `Display` leaves them out.
    pub detail: Option<String>,
    /// What to do about it.
    pub hint: Option<String>,
    /// The name of the violated constraint.
    pub constraint: Option<String>,
}

impl Error {
    /// Creates an error with this SQLSTATE, for example in a test.
    pub fn new(code: impl Into<String>, message: impl Into<String>) -> Self {
        let (code, message) = (code.into(), message.into());
        Self { code, message, detail: None, hint: None, constraint: None }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (SQLSTATE {})", self.message, self.code)?;
        self.hint.iter().try_for_each(|hint| write!(f, "; {hint}"))
    }
}

impl std::error::Error for Error {}

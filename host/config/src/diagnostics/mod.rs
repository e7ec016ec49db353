//! Errors and warnings with their positions in the file.

mod diagnostic;
mod report;
mod spelling;
pub(crate) mod syntax;

pub use diagnostic::{Code, Diagnostic, Diagnostics};
pub(crate) use report::{KeySpan, Problem, Report, is_bare_key, join, list_names};
pub(crate) use spelling::nearest;

//! Errors and warnings with their positions in the file.

mod diagnostic;
mod report;
mod spelling;
pub(crate) mod syntax;

pub use diagnostic::{Code, Diagnostic, Diagnostics};
pub(crate) use report::{KeySpan, is_bare_key};
pub use report::{Problem, Report, join, list_names};
pub use spelling::nearest;

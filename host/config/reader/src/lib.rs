//! Reads TOML strictly, and reports all errors together. The configuration and each broker use it
//! for their keys.
//!
//! A key exists because a function reads it from a [`Table`]. Keys that nothing reads are reported
//! as unknown. A wrong value is reported and read as `None`, so that the rest is checked too.
//!
//! ```
//! use std::path::Path;
//!
//! use pumphouse_reader::parser::integer;
//! use pumphouse_reader::{Report, read_document};
//!
//! let report = Report::new(Path::new("example.toml"), "port = 80\nprot = 81");
//! let port = read_document(&report, |root| root.required("port", integer(1..=65_535)));
//!
//! assert_eq!(port, Some(Some(80)));
//! assert!(report.finish().to_string().contains("unknown key `prot`"));
//! ```

mod diagnostics;
mod digest;
pub mod parser;
mod secret;
mod table;
pub mod units;

pub use diagnostics::{Code, Diagnostic, Diagnostics, Problem, Report, join, list_names, nearest};
pub use parser::Parser;
pub use secret::{Secret, SecretError, Setting};
pub use table::Table;

/// Calls `read` with the top level of the report's text, and then reports the keys that weren't
/// read. `None` if the text isn't valid TOML.
pub fn read_document<T>(report: &Report<'_>, read: impl FnOnce(&Table<'_>) -> T) -> Option<T> {
    let document = diagnostics::syntax::parse(report.text(), report)?;
    let root = Table::new(report, String::new(), Some(&document));
    let result = read(&root);
    root.finish();
    Some(result)
}

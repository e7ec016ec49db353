//! Reads TOML tables and values, and continues after errors.

pub(crate) mod parser;
mod table;
pub(crate) mod units;

pub(crate) use parser::Parser;
pub(crate) use table::Table;

//! The common parts of all proxies: connections, recorded requests and rules.

mod door;
mod gate;
mod journal;
mod rules;

pub(crate) use door::{Door, Serve};
pub(crate) use gate::{Gate, Valve};
pub use journal::Seen;
pub(crate) use journal::{InFlight, Journal, kept};
pub use rules::Applied;
pub(crate) use rules::{Rules, Selection};

/// Matches every operation, in rules and in counts.
pub const ANY: &str = "*";

//! The common parts of all proxies: connections, recorded requests and rules.

mod connection;
mod network;
mod request_log;
mod rules;

pub(crate) use connection::Connection;
pub use network::Network;
pub(crate) use network::Protocol;
pub use request_log::RecordedRequest;
pub(crate) use request_log::{InFlight, RequestLog};
pub use rules::Applied;
pub(crate) use rules::{Matcher, Rules};

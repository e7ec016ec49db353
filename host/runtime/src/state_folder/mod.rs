//! The runtime's files in `host.state`.

pub(crate) mod last_known;
pub(crate) mod lock;
pub(crate) mod private;
pub mod token;

//! The runtime's files in `host.state`.

pub(crate) mod lock;
pub(crate) mod private;
pub(crate) mod tenants;
pub mod token;

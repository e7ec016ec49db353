//! What a host reports about its work.

pub(crate) mod activity;
pub(crate) mod health;
pub(crate) mod logs;
pub(crate) mod status;
pub(crate) mod stored_logs;
#[cfg(feature = "cloud")]
pub(crate) mod traces;

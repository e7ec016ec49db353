//! The endpoints, by topic. `routes.rs` lists them.

pub(crate) mod dead_letters;
pub(crate) mod deliveries;
pub(crate) mod jobs;
pub(crate) mod logs;
pub(crate) mod queues;
pub(crate) mod removal;
pub(crate) mod sign_in;
pub(crate) mod status;
pub(crate) mod tenants;
pub(crate) mod test_messages;
pub(crate) mod timeline;
pub(crate) mod tokens;
pub(crate) mod usage;
pub(crate) mod values;
pub(crate) mod versions;

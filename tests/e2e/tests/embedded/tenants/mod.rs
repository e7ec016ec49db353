//! What tenants can do, and what keeps them apart.

pub(crate) mod data;
pub(crate) mod hostile;
pub(crate) mod limits;
pub(crate) mod plans;
pub(crate) mod sandbox;
pub(crate) mod test_messages;
pub(crate) mod tokens;
pub(crate) mod usage;

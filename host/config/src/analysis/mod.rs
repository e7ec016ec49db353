//! Examines a configuration after it has been read.

mod address;
mod batches;
pub(crate) mod changes;
pub(crate) mod concurrency;
pub(crate) mod destinations;
pub(crate) mod effective;
pub(crate) mod findings;
pub(crate) mod grants;
mod limits;
pub(crate) mod plans;
pub(crate) mod rules;
pub(crate) mod shared_store;
pub(crate) mod sharing;

//! Dead letters, and the jobs that work on them.

pub(crate) mod jobs;
pub(crate) mod redrive;
pub(crate) mod search;
pub(crate) mod store_queues;

//! The documentation and the packages agree with the program.

pub(crate) mod any_component;
pub(crate) mod background_work;
#[cfg(feature = "cloud")]
pub(crate) mod batches;
pub(crate) mod consumers;
pub(crate) mod customers;
#[cfg(feature = "cloud")]
pub(crate) mod packages;
pub(crate) mod pages;
#[cfg(feature = "cloud")]
pub(crate) mod postgres_queues;
#[cfg(feature = "cloud")]
pub(crate) mod scheduled_work;
#[cfg(feature = "cloud")]
pub(crate) mod switch_over;
pub(crate) mod words;

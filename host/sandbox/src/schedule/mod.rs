//! Shares processors and instances fairly among tenants. See docs/adr/0010.

mod computing;
mod concurrency;
mod queue;
mod semaphore;
mod stopwatch;
mod time_slicer;

pub(crate) use computing::ComputingCalls;
pub(crate) use concurrency::{CallObserver, ConcurrencyLimiter};
pub(crate) use queue::LimitedBy;
pub(crate) use semaphore::{FairSemaphore, Permit};
pub(crate) use stopwatch::Stopwatch;
pub(crate) use time_slicer::{Meter, Overrun, TimeSlicer, block_for_guest, record_yield};

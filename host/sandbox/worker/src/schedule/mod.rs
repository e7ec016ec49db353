//! Lets one tenant's calls take turns, inside its worker process. Sharing the processors among
//! tenants is the host's job.

mod reports;
mod run_queue;
mod time_slicer;

pub(crate) use reports::{ComputingCalls, WaitingCalls};
pub(crate) use run_queue::{LimitedBy, RunQueue};
pub(crate) use time_slicer::{
    Meter, Overrun, TimeSlicer, block_for_guest, is_slice_over, record_yield,
};

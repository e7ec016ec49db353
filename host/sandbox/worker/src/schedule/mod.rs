//! Lets one tenant's calls take turns. The supervisor shares the processors among tenants.

mod reports;
mod run_queue;
mod time_slicer;

pub(crate) use reports::{ComputingCalls, WaitingCalls};
pub(crate) use run_queue::{LimitedBy, RunQueue};
pub(crate) use time_slicer::{
    Meter, Overrun, TimeSlicer, block_for_guest, is_slice_over, record_yield,
};

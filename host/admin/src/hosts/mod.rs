//! Hosts that share a store send each other reports. This module compares them and adds them up.

mod concurrency;
mod pauses;
mod report;
mod reports;
mod rollout;
pub(crate) mod totals;

pub use pauses::UnconfirmedPause;
pub(crate) use pauses::wait_for_hosts;
pub use report::{HandlerReport, HostReport, SubscriptionReport};
pub use reports::{Hosts, Reports};
pub use rollout::{HostRollout, Rollout, RolloutState};

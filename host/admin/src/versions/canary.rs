//! The canaries in the reports of hosts.

use pumphouse_contract::canary::CanaryCounts;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::report::HostReport;

/// A canary that is running.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CanaryStatus {
    /// The number of its start in the handler's history.
    pub number: u64,
    /// The digest of its version.
    pub digest: String,
    /// Its share of the messages.
    pub percent: u8,
    /// Its results so far.
    pub counts: CanaryCounts,
}

impl CanaryStatus {
    /// The handler's latest canary that one of these hosts runs, with the counts of all.
    pub(crate) fn total(handler: &str, hosts: &[&HostReport]) -> Option<Self> {
        let latest = on_hosts(handler, hosts).max_by_key(|canary| canary.number)?;
        Some(Self { counts: total_counts(handler, latest.number, hosts), ..latest.clone() })
    }
}

/// Adds up the counts of one canary. A host that lags may still report an earlier one.
pub(super) fn total_counts(handler: &str, number: u64, hosts: &[&HostReport]) -> CanaryCounts {
    let mut total = CanaryCounts::default();
    for canary in on_hosts(handler, hosts).filter(|canary| canary.number == number) {
        total.add(&canary.counts);
    }
    total
}

fn on_hosts<'a>(
    handler: &'a str,
    hosts: &'a [&'a HostReport],
) -> impl Iterator<Item = &'a CanaryStatus> {
    hosts.iter().filter_map(move |host| host.handlers.get(handler)?.canary.as_ref())
}

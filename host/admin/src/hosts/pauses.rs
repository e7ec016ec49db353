//! Waits until the other hosts have applied a pause or a resume.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};
use utoipa::ToSchema;

use crate::hosts::report::HostReport;
use crate::hosts::reports::Hosts;

/// How long to wait for the other hosts. Each needs two heartbeats: one to learn of the change, and
/// one to report it. The response must still be sent before the connection times out.
const MAX_WAIT: Duration = Duration::from_secs(6);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A pause or a resume that is saved, but may not apply on every host yet.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct UnconfirmedPause {
    /// The hosts that haven't reported it. Empty if their reports can't be read.
    pub unconfirmed_hosts: BTreeSet<String>,
}

/// Waits until every host that has the subscription reports the change, and then returns `None`.
/// Otherwise returns the hosts that haven't reported it.
pub(crate) async fn wait_for_hosts(
    hosts: &dyn Hosts,
    subscription: &str,
    is_paused: bool,
) -> Option<UnconfirmedPause> {
    let deadline = Instant::now() + MAX_WAIT;
    // A host that has just started (`is_joining`) doesn't list its subscriptions yet. It may have
    // this subscription, so count it as behind.
    let is_behind = |host: &&HostReport| {
        host.subscriptions.get(subscription).map_or(host.is_joining, |it| it.is_paused != is_paused)
    };

    loop {
        let reports = hosts.reports(false).await;
        let behind = reports.living().into_iter().chain(reports.silent()).filter(is_behind);
        let unconfirmed_hosts: BTreeSet<_> = behind.map(|host| host.name.clone()).collect();
        if !reports.is_store_shared || (unconfirmed_hosts.is_empty() && reports.is_readable()) {
            return None;
        }

        // Stop waiting if all the hosts that are behind have stopped sending heartbeats.
        let are_all_silent = reports.is_complete() && !reports.living().iter().any(is_behind);
        if are_all_silent || Instant::now() >= deadline {
            return Some(UnconfirmedPause { unconfirmed_hosts });
        }
        sleep(POLL_INTERVAL).await;
    }
}

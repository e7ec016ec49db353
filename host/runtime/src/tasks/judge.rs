//! Promotes canaries and rolls them back. Every host does that with the counts of all hosts, and
//! the store accepts the first verdict.

use std::time::Duration;

use pumphouse_admin::{Author, Rollout};
use pumphouse_contract::canary::{CanaryCounts, Verdict, verdict};
use pumphouse_store::versions::{ChangeError, Snapshot, VersionChange};
use tokio::time::sleep;

use crate::report;
use crate::services::Services;
use crate::versions::{check_canary_is_safe, log_change};

const INTERVAL: Duration = Duration::from_secs(1);

/// Stands for the hosts in the history. No token can have this name.
const AUTHOR: &str = "automatic";

/// Never returns. Sends no request to the store while this host runs no canary.
pub(crate) async fn judge_canaries(services: Services) {
    loop {
        sleep(INTERVAL).await;
        if services.followers.has_canary() {
            judge_all(&services).await;
        }
    }
}

/// If the store fails, the next round tries again.
async fn judge_all(services: &Services) {
    let Ok(Snapshot { value: states, .. }) = services.store.versions.list().await else { return };
    let reports = report::of_all_hosts(services).await;

    for (handler, desired) in states.into_iter().filter(|(_, it)| it.canary.is_some()) {
        // Not the age in the store: a restart loses the counts, and the canary may have caused it.
        let age = services.followers.known_for(&handler, desired.number);
        let rollout = Rollout::new(&handler, desired, &reports);

        // `deploy` has checked this, but a reload or a restart can change the answer.
        let safety = check_canary_is_safe(&services.registry.active().config, &handler);
        let change = match safety {
            Ok(()) => judge(&rollout, age),
            Err(why) => {
                Some(VersionChange::RollBackCanary(format!("the configuration has changed: {why}")))
            }
        };
        if let Some(change) = change {
            end_canary(services, &handler, rollout.desired.number, change).await;
        }
    }
}

fn judge(rollout: &Rollout, age: Duration) -> Option<VersionChange> {
    let (canary, counts) = rollout.desired.canary.as_ref().zip(rollout.canary.as_ref())?;

    match verdict(counts, age, canary.plan) {
        Verdict::Continue => None,
        Verdict::RollBack => Some(VersionChange::RollBackCanary(explain(counts))),
        // A missing host may have seen failures, or be unable to run the version.
        Verdict::Promote => rollout.is_finished().then_some(VersionChange::PromoteCanary),
    }
}

/// The error comes first, because tables show only one line.
fn explain(counts: &CanaryCounts) -> String {
    let CanaryCounts { succeeded, failed, first_failure, .. } = counts;
    let failure = first_failure.clone().unwrap_or_default();

    let mut lines = vec![failure.error];
    lines.extend(failure.backtrace.iter().map(|line| format!("    {line}")));
    lines.push(format!(
        "The canary succeeded on {succeeded} messages and failed on {failed}, for example {}. The active version stays.",
        failure.message_id
    ));
    lines.join("\n")
}

async fn end_canary(services: &Services, handler: &str, number: u64, change: VersionChange) {
    let author = Author { token: AUTHOR.to_owned(), description: AUTHOR.to_owned() };

    match services.store.versions.change(None, handler, number, change, &author.token).await {
        Ok(entry) => log_change(handler, &entry, &author),
        Err(ChangeError::Conflict) => {} // another host or a user came first
        Err(error) => tracing::warn!(handler, %error, "canary not ended; trying again"),
    }
}

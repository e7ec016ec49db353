//! Promotes canaries and rolls them back. Every host judges each canary, using the successes and
//! failures that all hosts have counted. The store accepts only the first host's verdict.

use std::collections::BTreeSet;
use std::time::Duration;

use pumphouse_admin::{Author, Reports, Rollout};
use pumphouse_contract::canary::{CanaryCounts, Verdict, verdict};
use pumphouse_contract::names::tenant_of;
use pumphouse_store::versions::{ChangeError, ChangeRequest, HandlerChange};
use tokio::time::sleep;

use crate::handlers::ManagedHandler;
use crate::services::changes::{check_canary_is_safe, store_change};
use crate::services::{Services, report};

const INTERVAL: Duration = Duration::from_secs(1);

/// The author that a handler's history shows when a host has promoted or rolled back a canary. No
/// token can have this name.
const AUTHOR: &str = "automatic";

/// Never returns. Sends no request to the store while this host runs no canary.
pub(crate) async fn judge_canaries(services: Services) {
    loop {
        sleep(INTERVAL).await;
        let tenants = tenants_with_canaries(&services);
        if tenants.is_empty() {
            continue;
        }

        let reports = report::of_all_hosts(&services).await;
        for tenant in tenants {
            judge_all(&services, tenant, &reports).await;
        }
    }
}

fn tenants_with_canaries(services: &Services) -> BTreeSet<String> {
    let all = services.registry.all_active();
    let handlers = all.iter().flat_map(|active| &active.handlers);
    handlers.filter(|(_, it)| it.has_canary()).map(|(name, _)| tenant_of(name).to_owned()).collect()
}

/// If the store fails, the next round tries again.
async fn judge_all(services: &Services, tenant: String, reports: &Reports) {
    let Ok(states) = services.store.versions.list_of(tenant).await else { return };

    for (name, desired) in states.into_iter().filter(|(_, it)| it.canary.is_some()) {
        let Some(handler) = services.handler(&name) else { continue };
        let Some(uploads) = &handler.uploads else { continue };
        // The age is the time for which this host has known the canary, not the time since its
        // deployment. A restart loses the counts, and the canary may have caused the restart. So
        // after a restart, the canary must run for its minimum time again.
        let age = uploads.known_for(desired.number);
        let rollout = Rollout::new(&name, desired, reports);

        // `deploy` has checked that the canary is safe, but a reload or a restart may have changed
        // the configuration since.
        let safety = check_canary_is_safe(&services.active_with(&name).config, &name);
        let change = match safety {
            Ok(()) => judge(&rollout, age),
            Err(why) => {
                Some(HandlerChange::RollBackCanary(format!("the configuration has changed: {why}")))
            }
        };
        if let Some(change) = change {
            end_canary(services, &handler, rollout.desired.revision, change).await;
        }
    }
}

fn judge(rollout: &Rollout, age: Duration) -> Option<HandlerChange> {
    let (canary, counts) = rollout.desired.canary.as_ref().zip(rollout.canary.as_ref())?;

    match verdict(counts, age, canary.plan) {
        Verdict::Continue => None,
        Verdict::RollBack => Some(HandlerChange::RollBackCanary(explain(counts))),
        // Promote only if every living host is known to run the canary. Any other host may have
        // seen failures, or be unable to run the version.
        Verdict::Promote => rollout.is_finished().then_some(HandlerChange::PromoteCanary),
    }
}

/// Explains why a canary is rolled back. The canary's error comes first, because tables show only
/// the first line.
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

async fn end_canary(
    services: &Services,
    handler: &ManagedHandler,
    revision: u64,
    change: HandlerChange,
) {
    let author = Author { token: AUTHOR.to_owned(), description: AUTHOR.to_owned() };
    let permissions = handler.activator.permissions();
    let request = ChangeRequest { change, author: AUTHOR.to_owned(), permissions, quota: None };

    let handler = handler.loaded.name();
    match store_change(services, handler, revision, &request, &author).await {
        // A conflict means that another host or a user has changed the history first.
        Ok(_) | Err(ChangeError::Conflict) => {}
        Err(error) => tracing::warn!(handler, %error, "canary not ended; trying again"),
    }
}

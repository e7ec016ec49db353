//! The report about itself that a host writes to the shared store with each heartbeat. The other
//! hosts read it to show the status of all hosts.
//!
//! Hosts of different versions read each other's reports during an upgrade. So every field is
//! optional, unknown ones are ignored, and a field must never change its type. Don't add a field
//! that changes while the host is idle, such as its uptime. The store would then have to write the
//! whole report again with each heartbeat.

use std::collections::{BTreeMap, BTreeSet};

use pumphouse_contract::concurrency::FoundConcurrency;
use pumphouse_contract::health::Results;
use pumphouse_contract::names::{short_digest, tenant_of};
use pumphouse_contract::ports::{
    Handlers, SubscriptionStatus, Subscriptions, Tenants, UnfinishedMessage,
};
use pumphouse_contract::routing::is_all_handlers;
use serde::{Deserialize, Serialize};

use crate::json::{
    BindingCounts, CanaryStatus, FailedRequest, LastError, WorkerReport, last_error,
};

/// Longer errors are truncated. A handler chooses the text of its errors, so it could otherwise
/// make the report very large.
const MAX_TEXT_BYTES: usize = 500;

/// The status of one host, as the other hosts see it.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HostReport {
    /// The host's name. It must stay the first field, because the store looks for it at the start
    /// of the JSON.
    pub(crate) name: String,
    pub(crate) version: String,
    pub(crate) configuration_digest: String,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) is_configuration_rejected: bool,
    /// Whether this is the host's first report, which doesn't list its subscriptions yet.
    #[serde(skip_serializing_if = "is_default")]
    pub is_joining: bool,
    /// The tenants in its configuration. `None` in a joining host's report, and in a tenant's view.
    #[serde(skip_serializing_if = "is_default")]
    pub tenants: Option<BTreeSet<String>>,
    /// The plans in its configuration.
    #[serde(skip_serializing_if = "is_default")]
    pub plans: BTreeSet<String>,
    /// The tenants on plans that it has loaded.
    #[serde(skip_serializing_if = "is_default")]
    pub awake_tenants: BTreeSet<String>,
    /// By name.
    pub subscriptions: BTreeMap<String, SubscriptionReport>,
    /// By full name.
    pub handlers: BTreeMap<String, HandlerReport>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) workers: WorkerReport,
}

/// A subscription on one host.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SubscriptionReport {
    pub(crate) handler: String,
    pub(crate) condition: String,
    pub(crate) healthy: bool,
    /// Whether the subscription is paused. This can be true while `condition` isn't `paused`,
    /// because the subscription hasn't started yet.
    #[serde(skip_serializing_if = "is_default")]
    pub is_paused: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) problem: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) notices: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) awaits_first_success: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) results: Vec<Results>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) handled: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) deferred: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) failed: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) rejected: u64,
    /// The counts of each handler. A heartbeat omits them if one handler gets all messages, because
    /// they would repeat the counts above. See [`Self::bindings`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) bindings: Vec<BindingCounts>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) unmatched: u64,
    /// The outcomes per second.
    #[serde(skip_serializing_if = "is_default")]
    pub messages_per_second: f64,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) in_flight: usize,
    /// `None` if the configuration fixes its `concurrency`.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) concurrency: Option<FoundConcurrency>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) oldest_in_progress_seconds: Option<f64>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) oldest_unfinished: Option<UnfinishedMessage>,
    /// The number of messages in its source, if that is a queue of the embedded broker. No other
    /// host can count them.
    #[serde(skip_serializing_if = "is_default")]
    pub embedded_depth: Option<u64>,
}

/// A handler on one host.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HandlerReport {
    /// The beginning of the digest. Empty if no version is in use.
    pub(crate) digest: String,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) problem: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) last_error: Option<LastError>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) failed_requests: Vec<FailedRequest>,
    /// The number of the last entry in the handler's history that this host failed to apply, for
    /// example because it couldn't load the version.
    #[serde(skip_serializing_if = "is_default")]
    pub failed_change: Option<u64>,
    /// The number of the latest entry in the handler's history that this host has finished
    /// applying.
    #[serde(skip_serializing_if = "is_default")]
    pub finished_change: u64,
    /// Whether the host runs a file from its configuration, and so ignores the history.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) has_file: bool,
    /// The canary that the host runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub canary: Option<CanaryStatus>,
    /// Why the canary was rolled back, if that rollback is the latest entry in the handler's
    /// history. Heartbeats omit this field, because every host reads the history from the store.
    #[serde(skip)]
    pub canary_error: Option<String>,
}

impl HostReport {
    /// Describes this host from what these traits report. The caller then sets the remaining public
    /// fields, such as `tenants`. If `only` names a tenant, the report omits the others.
    pub fn new(
        name: &str,
        version: &str,
        configuration_digest: &str,
        subscriptions: &dyn Subscriptions,
        sandbox: &(impl Handlers + Tenants),
        only: Option<&str>,
    ) -> Self {
        let (statuses, handlers, tenants) = match only {
            Some(it) => {
                (subscriptions.list_of(it), sandbox.list_of(it), Vec::from_iter(sandbox.get(it)))
            }
            None => (subscriptions.list(), Handlers::list(sandbox), Tenants::list(sandbox)),
        };
        let mut last_errors = last_error::by_handler(&statuses);
        // All subscriptions of a handler report the same failed requests, so keep one list for each
        // handler.
        let bindings = statuses.iter().flat_map(|status| &status.bindings);
        let mut requests: BTreeMap<_, Vec<_>> = bindings
            .filter(|it| !it.activity.failed_requests.is_empty())
            .map(|it| {
                (it.handler.clone(), it.activity.failed_requests.iter().map(Into::into).collect())
            })
            .collect();

        let handlers = handlers.into_iter().map(|status| {
            let digest = short_digest(&status.digest).to_owned();
            let last_error = last_errors.remove(&status.name);
            let failed_requests = requests.remove(&status.name).unwrap_or_default();
            let (problem, has_file) = (status.problem, !status.component.is_empty());
            let report = HandlerReport {
                digest,
                problem,
                last_error,
                failed_requests,
                has_file,
                ..HandlerReport::default()
            };
            (status.name, report)
        });
        let reports = statuses.into_iter().map(|it| (it.name.clone(), SubscriptionReport::new(it)));

        Self {
            name: name.to_owned(),
            version: version.to_owned(),
            configuration_digest: short_digest(configuration_digest).to_owned(),
            is_configuration_rejected: subscriptions.rejected_configuration().is_some(),
            is_joining: false,
            tenants: None,
            plans: BTreeSet::new(),
            awake_tenants: BTreeSet::new(),
            subscriptions: reports.collect(),
            handlers: handlers.collect(),
            workers: WorkerReport::new(tenants, &sandbox.isolation()),
        }
    }

    /// A copy without what concerns other tenants, or only the operator.
    pub(crate) fn for_tenant(&self, tenant: &str) -> Self {
        let subscriptions = self.subscriptions.iter();
        let subscriptions = subscriptions.filter(|(_, it)| tenant_of(&it.handler) == tenant);
        let handlers = self.handlers.iter().filter(|(name, _)| tenant_of(name) == tenant);
        Self {
            name: self.name.clone(),
            version: self.version.clone(),
            is_joining: self.is_joining,
            subscriptions: subscriptions.map(|(name, it)| (name.clone(), it.clone())).collect(),
            handlers: handlers.map(|(name, it)| (name.clone(), it.clone())).collect(),
            workers: self.workers.for_tenant(tenant),
            ..Self::default()
        }
    }

    /// The text for a heartbeat. Long errors are truncated.
    #[must_use]
    pub fn encode(mut self) -> String {
        for subscription in self.subscriptions.values_mut() {
            subscription.problem.iter_mut().for_each(truncate);
            subscription.notices.values_mut().for_each(truncate);
            subscription.results.iter_mut().for_each(|results| truncate(&mut results.cause));
            if !is_all_handlers(&subscription.handler) {
                subscription.bindings.clear();
            }
        }
        for handler in self.handlers.values_mut() {
            handler.problem.iter_mut().for_each(truncate);
            handler.last_error.iter_mut().for_each(|error| truncate(&mut error.detail));
        }

        serde_json::to_string(&self).unwrap_or_default()
    }
}

impl SubscriptionReport {
    fn new(status: SubscriptionStatus) -> Self {
        Self {
            bindings: status.bindings.iter().map(BindingCounts::from).collect(),
            unmatched: status.unmatched,
            healthy: status.is_healthy(),
            handler: status.handler,
            condition: status.condition.label().to_owned(),
            problem: status.problem,
            notices: status.notices,
            awaits_first_success: status.awaits_first_success,
            results: status.results,
            handled: status.activity.counts.handled,
            deferred: status.activity.counts.deferred,
            failed: status.activity.counts.failed,
            rejected: status.activity.counts.rejected,
            in_flight: status.in_flight,
            concurrency: status.concurrency,
            oldest_in_progress_seconds: status.oldest_in_progress.map(|age| age.as_secs_f64()),
            oldest_unfinished: status.oldest_unfinished,
            ..Self::default()
        }
    }

    /// The counts of each handler. If one handler gets all messages, its counts are those of the
    /// subscription.
    pub(crate) fn bindings(&self) -> Vec<BindingCounts> {
        if is_all_handlers(&self.handler) {
            return self.bindings.clone();
        }

        let Self { handled, deferred, failed, rejected, .. } = *self;
        vec![BindingCounts { handler: self.handler.clone(), handled, deferred, failed, rejected }]
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn truncate(text: &mut String) {
    if text.len() > MAX_TEXT_BYTES {
        text.truncate(text.floor_char_boundary(MAX_TEXT_BYTES));
        text.push('…');
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::{FailedWorker, TenantShortage};

    #[test]
    fn a_tenant_sees_only_its_own_failures_in_a_hosts_report() {
        let failure = |name: &str| FailedWorker { tenant: name.into(), ..FailedWorker::default() };
        let failures = vec![failure("a"), failure("b")];
        let workers = WorkerReport { failures, ..WorkerReport::default() };
        let report = HostReport { workers, ..HostReport::default() };
        assert_eq!(report.for_tenant("b").workers.failures, [failure("b")]);
    }

    #[test]
    fn a_tenant_sees_only_its_own_shortages_in_a_hosts_report() {
        let shortage =
            |name: &str| TenantShortage { tenant: name.into(), ..TenantShortage::default() };
        let shortages = vec![shortage("a"), shortage("b")];
        let workers = WorkerReport { shortages, ..WorkerReport::default() };
        let report = HostReport { workers, ..HostReport::default() };
        assert_eq!(report.for_tenant("b").workers.shortages, [shortage("b")]);
    }
}

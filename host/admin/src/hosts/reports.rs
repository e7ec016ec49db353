//! Collects the reports of the hosts that share a store, and finds the problems of each host.
//!
//! A host is *living* if its last heartbeat is at most `HOST_TIMEOUT` old, and *silent* otherwise.

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_contract::health::OtherHosts;
use pumphouse_contract::names::short_digest;
use pumphouse_contract::ports::{BoxFuture, Condition};
use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::cluster::{HOST_TIMEOUT, Heartbeat};
use tokio::time::timeout;

use crate::hosts::report::{HostReport, SubscriptionReport};
use crate::json::{Host, HostProblem};

/// How long to wait for the other hosts' reports. This is shorter than the store's own timeout,
/// because operators need a quick status most of all while the store is down.
const STORE_TIMEOUT: Duration = Duration::from_secs(2);

/// This host and the others that share its store, for the admin API.
pub trait Hosts: Send + Sync {
    /// The current reports of all hosts. With `is_local`, returns only this host's, without asking
    /// the store.
    fn reports(&self, is_local: bool) -> BoxFuture<'_, Reports>;

    /// Like [`Self::reports`], with only what this tenant may see.
    fn reports_about<'a>(&'a self, tenant: &'a str, is_local: bool) -> BoxFuture<'a, Reports> {
        Box::pin(async move {
            let all = self.reports(is_local).await;
            all.for_tenant(tenant, &all.own)
        })
    }
}

/// The reports of this host and the others.
#[derive(Default)]
pub struct Reports {
    pub(crate) own: HostReport,
    pub(crate) is_store_shared: bool,
    /// The other hosts' reports, each with the age of its heartbeat. A report is `None` if it can't
    /// be parsed.
    others: Vec<(Option<HostReport>, Duration)>,
    /// Why the store can't be used. There are no other reports then.
    pub(crate) store_problem: Option<String>,
    /// Whether the store was unavailable a moment ago. The other hosts may not have been able to
    /// write their heartbeats then, so a running host can look silent until its next heartbeat.
    pub had_outage: bool,
}

impl Reports {
    /// For a host that shares no store.
    #[must_use]
    pub fn of_single_host(own: HostReport) -> Self {
        Self { own, ..Self::default() }
    }

    /// For a host that shares its store. Awaits `request`, which reads the other hosts' heartbeats.
    ///
    /// The result has only this host's report if `request` is `None`, or if there is a
    /// `store_error`. That error comes from this host's own last heartbeat.
    pub async fn collect(
        own: impl FnOnce() -> HostReport,
        store_error: Option<StoreError>,
        request: Option<StoreResult<'_, Vec<Heartbeat>>>,
    ) -> Self {
        let heartbeats = match (store_error, request) {
            (Some(error), _) => Err(error.to_string()),
            (None, None) => Ok(Vec::new()),
            (None, Some(request)) => match timeout(STORE_TIMEOUT, request).await {
                Ok(answer) => answer.map_err(|error| error.to_string()),
                Err(_) => Err(format!("store: no answer within {STORE_TIMEOUT:?}")),
            },
        };

        let decode = |it: &Heartbeat| (serde_json::from_str(&it.report).ok(), it.age);
        Self {
            own: own(),
            is_store_shared: true,
            others: heartbeats.iter().flatten().map(decode).collect(),
            store_problem: heartbeats.err(),
            had_outage: false,
        }
    }

    /// A copy with only what the tenant may see, and with `own` as this host's report.
    #[must_use]
    pub fn for_tenant(&self, tenant: &str, own: &HostReport) -> Self {
        let restrict = |report: &HostReport| report.for_tenant(tenant);
        Self {
            own: restrict(own),
            others: self.others.iter().map(|(it, age)| (it.as_ref().map(restrict), *age)).collect(),
            store_problem: self.store_problem.clone(),
            ..*self
        }
    }

    /// The readable reports of the living hosts. This host's comes first.
    pub(crate) fn living(&self) -> Vec<&HostReport> {
        let others = self.others.iter().filter(|(_, age)| *age <= HOST_TIMEOUT);
        [&self.own].into_iter().chain(others.flat_map(|(report, _)| report)).collect()
    }

    /// What the other living hosts report about a subscription's messages.
    #[must_use]
    pub fn other_hosts(&self, subscription: &str) -> OtherHosts {
        let others = self.living().into_iter().skip(1);
        let reports = others.filter_map(|host| host.subscriptions.get(subscription));
        OtherHosts {
            results: reports.clone().flat_map(|it| it.results.clone()).collect(),
            are_busy: reports
                .into_iter()
                .any(|it| it.in_flight > 0 || it.messages_per_second > 0.0),
        }
    }

    /// The name of a living host that has this tenant in its configuration, or has it awake. A
    /// joining host doesn't report its tenants, so it counts as having every tenant.
    #[must_use]
    pub fn host_with_tenant(&self, tenant: &str) -> Option<&str> {
        let has_tenant = |it: &&HostReport| {
            it.awake_tenants.contains(tenant)
                || it.tenants.as_ref().is_none_or(|all| all.contains(tenant))
        };
        self.living().into_iter().find(has_tenant).map(|report| report.name.as_str())
    }

    /// Whether a living host is known to have this tenant in its configuration.
    #[must_use]
    pub fn has_tenant_in_file(&self, tenant: &str) -> bool {
        self.living().iter().flat_map(|it| &it.tenants).any(|all| all.contains(tenant))
    }

    /// The name of another living host whose configuration lacks this plan.
    #[must_use]
    pub fn host_without_plan(&self, plan: &str) -> Option<&str> {
        let mut others = self.living().into_iter().skip(1);
        others.find(|it| !it.plans.contains(plan)).map(|report| report.name.as_str())
    }

    /// Whether a living host has this handler in its configuration.
    #[must_use]
    pub fn has_handler(&self, handler: &str) -> bool {
        self.living().iter().any(|report| report.handlers.contains_key(handler))
    }

    /// Whether these reports certainly include every living host.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.is_readable() && !self.had_outage
    }

    /// Whether the store has answered, and this host understands the reports of all living hosts.
    pub(crate) fn is_readable(&self) -> bool {
        let is_readable = self.others.iter().all(|(it, age)| it.is_some() || *age > HOST_TIMEOUT);
        is_readable && self.store_problem.is_none()
    }

    /// The last reports of the silent hosts. Omits a host if a living host has the same name, which
    /// means that it was restarted.
    #[must_use]
    pub fn silent(&self) -> Vec<&HostReport> {
        let living = self.living();
        let others = self.others.iter().flat_map(|(report, _)| report);
        others.filter(|host| living.iter().all(|it| it.name != host.name)).collect()
    }

    /// All hosts, sorted by name.
    pub(crate) fn hosts(&self) -> Vec<Host> {
        let living = self.living();
        let own = describe_host(Some(&self.own), Duration::ZERO, &living);

        let mut hosts = vec![Host { is_this_host: true, ..own }];
        let others = self.others.iter();
        hosts.extend(others.map(|(report, age)| describe_host(report.as_ref(), *age, &living)));
        hosts.sort_by(|a, b| (&a.name, a.is_silent).cmp(&(&b.name, b.is_silent)));
        hosts
    }
}

fn describe_host(report: Option<&HostReport>, age: Duration, living: &[&HostReport]) -> Host {
    let is_silent = age > HOST_TIMEOUT;
    let problems = match report {
            _ if is_silent => Vec::new(),
            Some(report) => find_problems(report, living),
            None => vec![HostProblem {
                about: None,
                text: "the totals omit this host, because its report can't be read; it may run another version".to_owned(),
            }],
        };

    Host {
        name: report.map_or("unknown", |it| &it.name).to_owned(),
        is_this_host: false,
        is_silent,
        last_seen_seconds: age.as_secs(),
        version: report.map(|it| it.version.clone()).unwrap_or_default(),
        configuration_digest: report.map(|it| it.configuration_digest.clone()).unwrap_or_default(),
        handled: report.iter().flat_map(|it| it.subscriptions.values()).map(|it| it.handled).sum(),
        problems,
    }
}

fn find_problems(host: &HostReport, living: &[&HostReport]) -> Vec<HostProblem> {
    let mut problems = Vec::new();
    let mut add = |about: Option<&String>, text| {
        problems.push(HostProblem { about: about.cloned(), text });
    };

    if let Some((other, _)) = differs(host, living, |it| Some(&it.configuration_digest)) {
        add(None, format!("its configuration differs from that of {other}"));
    }
    if host.is_configuration_rejected {
        let text = "it has rejected its configuration file; `pumphouse status` there says why";
        add(None, text.to_owned());
    }

    for (name, subscription) in &host.subscriptions {
        let SubscriptionReport { condition, healthy, problem, .. } = subscription;
        let mut everywhere = living.iter().filter_map(|it| it.subscriptions.get(name));
        if let Some(problem) = problem {
            add(Some(name), format!("{name} is {condition}: {problem}"));
        } else if !healthy {
            add(Some(name), format!("{name} is {condition}"));
        } else if is_paused(subscription) && !everywhere.all(is_paused) {
            add(Some(name), format!("{name} is paused, but not on all hosts"));
        }
    }

    for (name, handler) in &host.handlers {
        if let Some((other, usual)) =
            differs(host, living, |it| Some(&it.handlers.get(name)?.digest))
        {
            let (digest, usual) = (short_digest(&handler.digest), short_digest(usual));
            add(Some(name), format!("{name} has version {digest}, but {usual} on {other}"));
        }
        if let Some(problem) = &handler.problem {
            add(Some(name), format!("{name} has a problem: {problem}"));
        }
    }
    problems
}

pub(crate) fn is_paused(subscription: &SubscriptionReport) -> bool {
    subscription.condition == Condition::Paused.label()
}

/// Compares a host's digest with the most common one among the living hosts. If they differ,
/// returns the name of a host that has the common digest, and that digest. In a tie, the host that
/// comes first in `living` wins, so this host's digest is preferred. Empty digests are ignored.
fn differs<'a>(
    host: &'a HostReport,
    living: &[&'a HostReport],
    digest_of: impl Fn(&'a HostReport) -> Option<&'a String>,
) -> Option<(&'a String, &'a String)> {
    let digest_of = |host| digest_of(host).filter(|digest| !digest.is_empty());
    let digests = || living.iter().filter_map(|&it| Some((&it.name, digest_of(it)?)));

    let mut counts = BTreeMap::<_, usize>::new();
    digests().for_each(|(_, digest)| *counts.entry(digest).or_default() += 1);

    let (name, usual) = digests().rev().max_by_key(|(_, digest)| counts.get(digest).copied())?;
    (digest_of(host)? != usual).then_some((name, usual))
}

//! The hosts that share a store, with the problems of each.

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_contract::names::short_digest;
use pumphouse_contract::ports::Condition;
use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::cluster::{HOST_TIMEOUT, Heartbeat};
use tokio::time::timeout;

use crate::hosts::report::{HostReport, SubscriptionReport};
use crate::json::{Host, HostProblem};

/// Shorter than the store's own timeout, because operators need the status most during an outage.
const STORE_TIMEOUT: Duration = Duration::from_secs(2);

/// The hosts that share a store, for the admin API.
pub trait Hosts: Send + Sync {
    /// The current status of this host.
    fn own_report(&self) -> HostReport;

    /// Why this host's last heartbeat failed, if it did.
    fn store_error(&self) -> Option<StoreError>;

    /// Whether the store has failed a moment ago. Other hosts then look dead until their next
    /// heartbeat.
    fn had_outage(&self) -> bool;

    /// Asks the store for the last heartbeats of the other hosts.
    fn other_hosts(&self) -> StoreResult<'_, Vec<Heartbeat>>;
}

/// The reports of this host and the others.
pub struct Reports {
    own: HostReport,
    /// With the age of each. `None` if it can't be read.
    others: Vec<(Option<HostReport>, Duration)>,
    /// Why the store can't be used. There are no other reports then.
    pub(crate) store_problem: Option<String>,
    had_outage: bool,
}

impl Reports {
    /// For a host that shares no store.
    #[must_use]
    pub fn of_single_host(own: HostReport) -> Self {
        Self { own, others: Vec::new(), store_problem: None, had_outage: false }
    }

    /// With `is_local`, doesn't ask the store.
    pub async fn collect(hosts: &dyn Hosts, is_local: bool) -> Self {
        let heartbeats = match hosts.store_error() {
            Some(error) => Err(error.to_string()),
            None if is_local => Ok(Vec::new()),
            None => match timeout(STORE_TIMEOUT, hosts.other_hosts()).await {
                Ok(answer) => answer.map_err(|error| error.to_string()),
                Err(_) => Err(format!("store: no answer within {STORE_TIMEOUT:?}")),
            },
        };

        let others = heartbeats.iter().flatten().map(|it| (HostReport::decode(&it.report), it.age));
        Self {
            own: hosts.own_report(),
            others: others.collect(),
            store_problem: heartbeats.err(),
            had_outage: hosts.had_outage(),
        }
    }

    /// The readable reports of the living hosts. This host's comes first.
    pub(crate) fn living(&self) -> Vec<&HostReport> {
        let others = self.others.iter().filter(|(_, age)| *age <= HOST_TIMEOUT);
        [&self.own].into_iter().chain(others.flat_map(|(report, _)| report)).collect()
    }

    /// The name of a living host that has this tenant in its configuration. An older host doesn't
    /// report its tenants, so it may have any.
    #[must_use]
    pub fn host_with_tenant(&self, tenant: &str) -> Option<&str> {
        let has_tenant =
            |it: &&HostReport| it.tenants.as_ref().is_none_or(|all| all.contains(tenant));
        self.living().into_iter().find(has_tenant).map(|report| report.name.as_str())
    }

    /// Whether no living host can be missing from these reports.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.is_readable() && !self.had_outage
    }

    /// Whether the store has answered, and this host understands the reports of all living hosts.
    pub(crate) fn is_readable(&self) -> bool {
        let is_readable = self.others.iter().all(|(it, age)| it.is_some() || *age > HOST_TIMEOUT);
        is_readable && self.store_problem.is_none()
    }

    /// The last reports of the hosts that have become silent, unless they have started again.
    pub(crate) fn silent(&self) -> Vec<&HostReport> {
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

/// If a host's digest isn't the most common one, returns the name of a host that has that one, and
/// the digest. In a tie, the host that answers counts as right. Empty digests are ignored.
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

//! Shows which hosts have applied a handler's latest deployment or rollback.

use std::collections::BTreeSet;

use pumphouse_contract::canary::CanaryCounts;
use pumphouse_store::versions::DesiredState;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::totals::canary_counts;
use crate::hosts::report::HostReport;
use crate::hosts::reports::Reports;

const HAS_FILE: &str =
    "it runs a file instead; the operator must remove `component` from its configuration";

/// What the hosts must run for a handler, and what they do run.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Rollout {
    /// What they must run.
    pub desired: DesiredState,
    /// The results of the canary on all these hosts, if there is one.
    pub canary: Option<CanaryCounts>,
    /// The living hosts that have the handler, sorted by name.
    pub hosts: Vec<HostRollout>,
    /// False if living hosts may be missing, for example just after an outage of the store.
    pub has_all_hosts: bool,
    /// The names of the hosts with the handler that have recently stopped sending heartbeats. They
    /// may be dead, or run an earlier version.
    pub silent_hosts: BTreeSet<String>,
}

/// A handler on one host.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HostRollout {
    /// The machine's name, and the port of the admin API.
    pub name: String,
    /// How far it is.
    pub state: RolloutState,
    /// The beginning of the digest that it runs. Empty if it has no version.
    pub digest: String,
    /// What doesn't work there.
    pub problem: Option<String>,
}

/// Whether a host runs the active version, and the canary if there is one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RolloutState {
    /// It does.
    Running,
    /// Not yet.
    Waiting,
    /// It can't load the version, and keeps the one that it has.
    Failed,
}

impl Rollout {
    /// Compares the reports of the living hosts with what they must run.
    #[must_use]
    pub fn new(handler: &str, desired: DesiredState, reports: &Reports) -> Self {
        let living = reports.living();
        let hosts = living.iter().filter_map(|host| HostRollout::new(handler, &desired, host));
        let mut hosts: Vec<_> = hosts.collect();
        hosts.sort_by(|a, b| a.name.cmp(&b.name));

        let canary =
            desired.canary.as_ref().map(|_| canary_counts(handler, desired.number, &living));
        let silent = reports.silent().into_iter().filter(|it| it.handlers.contains_key(handler));
        let silent_hosts = silent.map(|host| host.name.clone()).collect();
        Self { desired, canary, hosts, has_all_hosts: reports.is_complete(), silent_hosts }
    }

    /// Whether every living host is known to run what it must.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        let is_running = self.hosts.iter().all(|host| host.state == RolloutState::Running);
        is_running && self.has_all_hosts && !self.hosts.is_empty()
    }
}

impl HostRollout {
    fn new(handler: &str, desired: &DesiredState, host: &HostReport) -> Option<Self> {
        let report = host.handlers.get(handler)?;
        let has_version = desired.active.as_ref().is_some_and(|it| it.short() == report.digest);
        let wanted_canary = desired.canary.as_ref().map(|_| desired.number);
        let has_right_canary = report.canary.as_ref().map(|canary| canary.number) == wanted_canary;
        // The right digest isn't enough. Suppose that version B replaces A, and is quickly rolled
        // back. A host that is still loading B reports A's digest, but may be about to switch to B.
        let has_finished = report.finished_change == desired.number;

        let state = if has_version && has_right_canary && has_finished {
            RolloutState::Running
        } else if report.has_file || report.failed_change == Some(desired.number) {
            RolloutState::Failed
        } else {
            RolloutState::Waiting
        };

        let problem =
            if report.has_file { Some(HAS_FILE.to_owned()) } else { report.problem.clone() };
        Some(Self { name: host.name.clone(), state, digest: report.digest.clone(), problem })
    }
}

//! Tracks the dead-letter jobs that a host has started. It limits how many run at a time, and how
//! long the results of ended jobs stay in memory.

use std::collections::HashMap;
use std::sync::Arc;

use pumphouse_store::dead_letters::tenant_of_job;

use crate::progress::Progress;

/// The maximum number of the operator's running jobs.
const MAX_RUNNING: usize = 16;
/// The maximum number of running jobs of each tenant. Each tenant is counted separately, so that
/// one tenant can't keep the others from starting jobs.
const MAX_RUNNING_PER_TENANT: usize = 4;
/// An ended job is forgotten when this many later jobs have ended. [`JobRegistry::finish`] says
/// which jobs count.
const MAX_LATER_JOBS: usize = 100;
/// A job is also forgotten when the results of the later jobs reach this size.
const MAX_LATER_BYTES: usize = 32 << 20;
/// The limit for the results of all ended jobs together. The job that has ended last doesn't count,
/// because its client may still be reading its results.
const MAX_TOTAL_BYTES: usize = 48 << 20;

#[derive(Default)]
pub(crate) struct JobRegistry {
    running: Vec<Arc<Progress>>,
    /// In the order in which they ended.
    ended: Vec<Arc<Progress>>,
}

impl JobRegistry {
    /// Adds a running job. Returns false instead if the job's tenant, or the operator, already has
    /// too many.
    pub(crate) fn try_add(&mut self, job: &Arc<Progress>) -> bool {
        let tenant = tenant_of_job(&job.id);
        let max = if tenant.is_some() { MAX_RUNNING_PER_TENANT } else { MAX_RUNNING };
        let has_room = self.running().filter(|it| tenant_of_job(&it.id) == tenant).count() < max;

        if has_room {
            self.running.push(job.clone());
        }
        has_room
    }

    pub(crate) fn running(&self) -> impl Iterator<Item = &Arc<Progress>> {
        self.running.iter().filter(|job| !job.has_ended())
    }

    pub(crate) fn get(&self, id: &str) -> Option<Arc<Progress>> {
        self.running.iter().chain(&self.ended).find(|job| job.id == id).cloned()
    }

    /// Records a job's end. Forgets older jobs to make room, and returns their ids.
    ///
    /// There are two sorts of jobs. *Actions* really redrive or discard, while dry runs and scans
    /// don't. A job displaces only older jobs of the same tenant and the same sort. So a dry run
    /// never displaces an action, whose results can't be produced again. Only [`MAX_TOTAL_BYTES`]
    /// can displace any job.
    pub(crate) fn finish(&mut self, job: &Arc<Progress>) -> Vec<String> {
        self.running.retain(|other| other.id != job.id);
        self.ended.push(job.clone());

        let is_similar = |other: &&Arc<Progress>| {
            tenant_of_job(&other.id) == tenant_of_job(&job.id)
                && other.is_action() == job.is_action()
        };
        let (mut forgotten, mut later_bytes) = (Vec::new(), 0);
        for (later_jobs, other) in self.ended.iter().rev().filter(is_similar).enumerate() {
            if later_jobs >= MAX_LATER_JOBS || later_bytes >= MAX_LATER_BYTES {
                forgotten.push(other.id.clone());
            }
            later_bytes += other.result_bytes();
        }

        self.ended.retain(|other| !forgotten.contains(&other.id));
        while let Some(id) = self.find_excess(job) {
            self.ended.retain(|other| other.id != id);
            forgotten.push(id);
        }
        forgotten
    }

    /// The id of a job to forget, if all results together are too large. The job belongs to the
    /// tenant whose results use the most memory. It is that tenant's largest dry run or scan, or
    /// else its largest redrive or discard. The job `last` is never chosen.
    fn find_excess(&self, last: &Progress) -> Option<String> {
        let earlier = || self.ended.iter().filter(|it| it.id != last.id && it.result_bytes() > 0);
        let mut by_tenant = HashMap::<_, usize>::new();
        for job in earlier() {
            *by_tenant.entry(tenant_of_job(&job.id)).or_default() += job.result_bytes();
        }
        if by_tenant.values().sum::<usize>() <= MAX_TOTAL_BYTES {
            return None;
        }

        let excess = earlier().rev().max_by_key(|job| {
            (by_tenant.get(&tenant_of_job(&job.id)), !job.is_action(), job.result_bytes())
        });
        excess.map(|job| job.id.clone())
    }
}

#[cfg(test)]
mod tests {
    use pumphouse_contract::DeadLetterResult;
    use pumphouse_store::dead_letters::{DeadLetterReport, Filter, JobRequest, Operation, Owner};

    use super::*;

    fn discard(tenant: Option<&str>, dry_run: bool) -> Arc<Progress> {
        let owner = tenant.map(|name| Owner { tenant: name.into(), destinations: Vec::new() });
        Arc::new(Progress::new(&JobRequest {
            operation: Operation::Discard,
            filter: Filter { owner, ..Filter::default() },
            dry_run,
            started_by: String::new(),
            token: None,
        }))
    }

    #[test]
    fn running_jobs_count_only_against_their_own_tenant() {
        let mut jobs = JobRegistry::default();

        for (tenant, expected) in [(Some("acme"), 4), (Some("globex"), 4), (None, 16)] {
            let mut added = 0;
            for _ in 0..20 {
                if jobs.try_add(&discard(tenant, false)) {
                    added += 1;
                }
            }
            assert_eq!(added, expected, "{tenant:?}");
        }
    }

    #[test]
    fn the_tenant_with_the_most_results_loses_some_if_all_are_too_large() {
        let mut jobs = JobRegistry::default();
        let mut finish = |tenant, dry_run, mib: usize| {
            let job = discard(Some(tenant), dry_run);
            let (result, detail) = (DeadLetterResult::Failed, "x".repeat(mib << 20));
            job.add_result(DeadLetterReport { id: String::new(), result, detail });
            (job.id.clone(), jobs.finish(&job))
        };

        // The first three jobs have 51 MiB of results, 31 of them acme's. That exceeds the limit of
        // 48 MiB once a fourth job ends, because the latest job doesn't count.
        finish("globex", false, 20);
        let (action, _) = finish("acme", false, 16);
        let (preview, _) = finish("acme", true, 15);
        assert_eq!(finish("initech", false, 1).1, [preview]);
        assert!(jobs.get(&action).is_some());
    }

    #[test]
    fn only_later_actions_of_its_tenant_displace_an_action() {
        for (tenant, dry_run, count, bytes, is_kept) in [
            ("acme", false, 99, 0, true),
            ("acme", false, 100, 0, false),
            ("acme", false, 1, 31 << 20, true),
            ("acme", false, 2, 16 << 20, false),
            ("acme", true, 200, 0, true),
            ("globex", false, 200, 0, true),
        ] {
            let (mut jobs, first) = (JobRegistry::default(), discard(Some("acme"), false));
            let mut forgotten = jobs.finish(&first);

            for _ in 0..count {
                let later = discard(Some(tenant), dry_run);
                let (result, detail) = (DeadLetterResult::Failed, "x".repeat(bytes));
                later.add_result(DeadLetterReport { id: String::new(), result, detail });
                forgotten.extend(jobs.finish(&later));
            }

            let actual = (jobs.get(&first.id).is_some(), !forgotten.contains(&first.id));
            assert_eq!(actual, (is_kept, is_kept), "{tenant} {dry_run} {count} {bytes}");
        }
    }
}

//! A fair queue for compilations: takes one job of each tenant in turn, however many each has. A
//! job goes first if messages are waiting for its component.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// A tenant may run two jobs, so that one slow component doesn't delay the tenant's other
/// components.
pub(super) const MAX_RUNNING_PER_TENANT: usize = 2;

/// Decides when a job may start.
#[derive(Debug, Default)]
pub(crate) struct JobInfo {
    /// Identifies the component. Jobs with the same key run one after another, so that later ones
    /// can use the first one's result.
    pub(crate) key: Arc<str>,
    /// The key of the job's interpreter, as long as the cache lacks that interpreter's compiled
    /// functions. Only one job with this key runs at a time, so that the others can reuse them.
    pub(crate) missing_interpreter: Option<Arc<str>>,
    /// Whether the job goes ahead of others. All jobs of a handler share this flag, which may be
    /// set while they wait. Starting a job clears it, so a handler whose components keep failing
    /// can't stay ahead of other tenants.
    pub(crate) has_priority: Arc<AtomicBool>,
}

impl JobInfo {
    fn waits_for(&self, running: &Self) -> bool {
        let misses_same_interpreter = self.missing_interpreter.is_some()
            && self.missing_interpreter == running.missing_interpreter;
        self.key == running.key || misses_same_interpreter
    }
}

#[derive(Debug)]
pub(crate) struct RoundRobin<T> {
    max_per_tenant: usize,
    waiting: HashMap<Arc<str>, VecDeque<(JobInfo, T)>>,
    /// The tenants with waiting jobs, in the order of their turns.
    order: VecDeque<Arc<str>>,
    /// The running jobs and their tenants.
    running: Vec<(Arc<str>, JobInfo)>,
    /// Whether the last job had priority, and skipped the tenant whose turn it was.
    has_skipped_tenant: bool,
}

impl<T> RoundRobin<T> {
    /// Creates an empty queue for at most `max_per_tenant` jobs per tenant.
    pub(crate) fn new(max_per_tenant: usize) -> Self {
        Self {
            max_per_tenant,
            waiting: HashMap::new(),
            order: VecDeque::new(),
            running: Vec::new(),
            has_skipped_tenant: false,
        }
    }

    /// Queues a job. Returns false if too many jobs of the tenant are waiting.
    pub(crate) fn push(&mut self, tenant: &Arc<str>, info: JobInfo, job: T) -> bool {
        let waiting = self.waiting.entry(tenant.clone()).or_default();
        if waiting.len() >= self.max_per_tenant {
            return false;
        }
        if waiting.is_empty() {
            self.order.push_back(tenant.clone());
        }
        waiting.push_back((info, job));
        true
    }

    /// Takes the next job that may start. It counts as running until [`RoundRobin::finish`].
    pub(crate) fn pop(&mut self) -> Option<T> {
        let (turn, index) = self.choose()?;
        let tenant = self.order.remove(turn)?;
        let waiting = self.waiting.get_mut(&tenant)?;
        let (info, job) = waiting.remove(index)?;
        if waiting.is_empty() {
            self.waiting.remove(&tenant);
        } else {
            self.order.push_back(tenant.clone());
        }

        info.has_priority.store(false, Relaxed);
        self.start(tenant, info);
        Some(job)
    }

    pub(super) fn start(&mut self, tenant: Arc<str>, info: JobInfo) {
        self.running.push((tenant, info));
    }

    pub(crate) fn finish(&mut self, key: &str) {
        self.running.retain(|(_, info)| &*info.key != key);
    }

    /// Lets the jobs with this interpreter run concurrently.
    pub(crate) fn mark_interpreter_cached(&mut self, key: &str) {
        for (info, _) in self.waiting.values_mut().flatten() {
            if info.missing_interpreter.as_deref() == Some(key) {
                info.missing_interpreter = None;
            }
        }
    }

    pub(crate) fn is_running(&self, key: &str) -> bool {
        self.running.iter().any(|(_, info)| &*info.key == key)
    }

    /// Chooses the next job, and returns its position as `find_next` does. Jobs with priority go
    /// first, but they can't skip the tenant whose turn it is twice in a row.
    fn choose(&mut self) -> Option<(usize, usize)> {
        let (turn, index) = self.find_next(|_| true)?;
        let chosen = match self.find_next(|info| info.has_priority.load(Relaxed)) {
            Some((its_turn, its_index)) if its_turn == turn || !self.has_skipped_tenant => {
                (its_turn, its_index)
            }
            _ => (turn, index),
        };
        self.has_skipped_tenant = chosen.0 != turn;
        Some(chosen)
    }

    /// Finds the first matching job that may start. Returns the position of its tenant in `order`,
    /// and the job's position in that tenant's queue.
    fn find_next(&self, matches: impl Fn(&JobInfo) -> bool) -> Option<(usize, usize)> {
        for (turn, tenant) in self.order.iter().enumerate() {
            let running = self.running.iter().filter(|(owner, _)| owner == tenant).count();
            if running >= MAX_RUNNING_PER_TENANT {
                continue;
            }

            let mut jobs = self.waiting.get(tenant)?.iter();
            if let Some(index) = jobs.position(|(info, _)| matches(info) && !self.must_wait(info)) {
                return Some((turn, index));
            }
        }
        None
    }

    fn must_wait(&self, info: &JobInfo) -> bool {
        self.running.iter().any(|(_, running)| info.waits_for(running))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(key: &str) -> JobInfo {
        JobInfo { key: key.into(), ..JobInfo::default() }
    }

    /// Creates a queue with these jobs, and room for three per tenant. The first letter of a job is
    /// its tenant.
    fn queue(jobs: &[&'static str]) -> RoundRobin<&'static str> {
        let mut queue = RoundRobin::new(3);
        jobs.iter().for_each(|job| assert!(queue.push(&job[..1].into(), info(job), *job)));
        queue
    }

    fn start_all(queue: &mut RoundRobin<&'static str>) -> Vec<&'static str> {
        std::iter::from_fn(|| queue.pop()).collect()
    }

    #[test]
    fn tenants_take_turns_and_each_has_limits() {
        let mut queue = queue(&["a1", "a2", "a3", "b1"]);
        assert!(!queue.push(&"a".into(), info("a4"), "a4"));
        assert_eq!(start_all(&mut queue), ["a1", "b1", "a2"]);
        queue.finish("a2");
        assert_eq!(start_all(&mut queue), ["a3"]);
        assert!(queue.waiting.is_empty() && queue.order.is_empty());
    }

    #[test]
    fn jobs_with_the_same_interpreter_run_alone_until_it_is_cached() {
        let mut queue = RoundRobin::new(5);
        for job in ["py1", "py2", "py3", "py4", "js1"] {
            let info = JobInfo { missing_interpreter: Some(job[..2].into()), ..info(job) };
            assert!(queue.push(&"a".into(), info, job));
        }
        assert_eq!(start_all(&mut queue), ["py1", "js1"]);

        // The first job fails, so the next one compiles the interpreter.
        queue.finish("py1");
        queue.mark_interpreter_cached("js");
        queue.finish("js1");
        assert_eq!(start_all(&mut queue), ["py2"]);

        queue.mark_interpreter_cached("py");
        queue.finish("py2");
        assert_eq!(start_all(&mut queue), ["py3", "py4"]);
    }

    #[test]
    fn a_handler_with_priority_goes_first_but_only_once() {
        let mut queue = queue(&["a1", "b1"]);
        let has_priority = Arc::new(AtomicBool::new(false));
        for job in ["b2", "b3"] {
            let info = JobInfo { has_priority: has_priority.clone(), ..info(job) };
            assert!(queue.push(&"b".into(), info, job));
        }

        has_priority.store(true, Relaxed);
        assert_eq!(start_all(&mut queue), ["b2", "a1", "b1"]);
    }

    #[test]
    fn many_handlers_with_priority_do_not_stall_another_tenant() {
        let mut queue = queue(&["a1"]);
        for job in ["b1", "b2", "c1", "c2"] {
            let info = JobInfo { has_priority: Arc::new(true.into()), ..info(job) };
            assert!(queue.push(&job[..1].into(), info, job));
        }
        assert_eq!(start_all(&mut queue), ["b1", "a1", "c1", "b2", "c2"]);
    }

    #[test]
    fn a_job_waits_for_one_with_the_same_key_and_lets_others_pass() {
        let mut queue = queue(&["a1", "a1", "a2"]);
        assert_eq!(start_all(&mut queue), ["a1", "a2"]);
        queue.finish("a1");
        assert_eq!(start_all(&mut queue), ["a1"]);
    }
}

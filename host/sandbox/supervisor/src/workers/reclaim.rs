//! Ends processes if memory, threads or open files run short. Each tenant has a worker process, and
//! may also have compilers.
//!
//! If memory is short, the host's memory budget first aborts calls. If that isn't enough, this
//! module ends idle workers, and then the processes of the tenants that use more than an equal
//! share. This must happen before the kernel kills a process for lack of memory, because Kubernetes
//! then ends the whole container.
//!
//! An idle worker whose instances await their last calls isn't simply ended. While memory is short,
//! the pool ends those instances within a moment, and the worker follows.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::isolation::{Shortage, WorkerFailure};

use super::state::MemoryUsage;
use super::worker::Worker;
use crate::budget::Budget;
use crate::settings::MAX_COMPILER_THREADS;

/// The part of the machine's memory that all workers' sockets may use. Linux lets TCP use about 9%,
/// and above that, all connections stall.
const MAX_SOCKET_PERCENT: u64 = 8;
/// While there are too few threads or files for all tenants' workers, the tenants take turns. At
/// this interval, the oldest worker is retired.
const ROTATION_INTERVAL: Duration = Duration::from_secs(5);
/// How fast one thread can fill memory.
const BYTES_PER_MILLISECOND: u64 = 2 << 20;

pub(super) struct Reclaimer {
    budget: Arc<Budget>,
    cores: usize,
    rotated_at: Instant,
}

impl Reclaimer {
    pub(super) fn new(budget: Arc<Budget>, cores: usize) -> Self {
        Self { budget, cores, rotated_at: Instant::now() }
    }

    /// Ends the processes that must go. Returns how soon the remaining memory could run out, so
    /// that the caller can check again in time.
    pub(super) fn run(&mut self, workers: &[Arc<Worker>]) -> Duration {
        self.limit_sockets(workers);
        let headroom = self.limit_memory(workers);
        if self.budget.is_short_of(Shortage::Memory) {
            end_largest_dispensable(workers, MemoryUsage::total);
        }
        self.rotate(workers);

        let calls: usize = workers.iter().map(|worker| worker.max_computing()).sum();
        let compiling = self.budget.running_compilers() * MAX_COMPILER_THREADS;
        let threads = (calls + compiling + 1).min(self.cores);
        Duration::from_millis(headroom / BYTES_PER_MILLISECOND / threads as u64)
    }

    fn limit_sockets(&self, workers: &[Arc<Worker>]) {
        let sockets = |usage: MemoryUsage| usage.sockets;
        let max = self.budget.machine_memory / 100 * MAX_SOCKET_PERCENT;
        while workers.iter().map(|worker| worker.memory().sockets).sum::<u64>() > max {
            if !end_largest_dispensable(workers, sockets) {
                kill_largest(workers, sockets);
            }
        }
    }

    /// Ends processes until the measured memory is within its limit. Returns how many more bytes
    /// may then be used.
    fn limit_memory(&self, workers: &[Arc<Worker>]) -> u64 {
        loop {
            let mut by_tenant = HashMap::new();
            for worker in workers {
                *by_tenant.entry(worker.tenant.id).or_default() += worker.memory().total();
            }
            if let Some(headroom) = self.budget.measure(by_tenant) {
                return headroom;
            }

            let kill_for = |tenant| {
                let own = workers.iter().filter(|worker| worker.tenant.id == tenant);
                self.budget.kill_compiler(tenant)
                    || kill_largest(&Vec::from_iter(own.cloned()), MemoryUsage::total)
            };
            let has_freed_memory = end_largest_dispensable(workers, MemoryUsage::total)
                || self.budget.tenants_above_share().into_iter().any(kill_for)
                || workers.iter().any(|worker| worker.end_if_idle());
            if !has_freed_memory {
                return 0;
            }
        }
    }

    /// If threads or files are short, frees some without interrupting a call. Ends a dispensable
    /// worker, or else retires an idle one, or else the oldest one.
    fn rotate(&mut self, workers: &[Arc<Worker>]) {
        let is_short = self.budget.is_short_of(Shortage::Threads)
            || self.budget.is_short_of(Shortage::OpenFiles);
        if !is_short || workers.iter().any(|it| it.is_dispensable() && it.end_if_idle()) {
            self.rotated_at = Instant::now();
            return;
        }

        let active = workers.iter().filter(|worker| !worker.is_retired());
        let Some(next) = active.min_by_key(|it| (it.is_busy(), it.started_at)) else { return };
        if !next.is_busy() || self.rotated_at.elapsed() >= ROTATION_INTERVAL {
            self.rotated_at = Instant::now();
            next.retire();
        }
    }
}

/// Ends the dispensable worker with the largest `size`. Returns whether there was one.
fn end_largest_dispensable(workers: &[Arc<Worker>], size: fn(MemoryUsage) -> u64) -> bool {
    let dispensable = workers.iter().filter(|worker| worker.is_dispensable());
    largest(dispensable, size).is_some_and(|worker| worker.end_if_idle())
}

/// Kills the worker with the largest `size`, even if it is busy. Returns whether there was one.
fn kill_largest(workers: &[Arc<Worker>], size: fn(MemoryUsage) -> u64) -> bool {
    let Some(worker) = largest(workers.iter(), size) else { return false };
    if !worker.end_if_idle() {
        worker.end(Some(WorkerFailure::OutOfMemory));
    }
    true
}

fn largest<'a>(
    workers: impl Iterator<Item = &'a Arc<Worker>>,
    size: fn(MemoryUsage) -> u64,
) -> Option<&'a Arc<Worker>> {
    workers.filter(|it| size(it.memory()) > 0).max_by_key(|it| size(it.memory()))
}

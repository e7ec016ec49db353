//! Shares the processors among the tenants' worker processes, by each tenant's weight.
//!
//! The kernel gives every thread the same share, whatever its tenant's weight. So the host pauses a
//! tenant that has used more than others, as long as the others can keep all processors busy. It
//! pauses the process with a signal, which a worker can't ignore.

use std::collections::HashMap;
use std::time::Duration;

/// A tenant is busy if it uses more than a twentieth of a processor. Only busy tenants are paused.
const BUSY_DIVISOR: u32 = 20;
/// How long a tenant still counts as busy after it was last seen busy. On a crowded machine, it may
/// get no processor for several measurements in a row.
const BUSY_TIME: Duration = Duration::from_millis(300);

/// For a tenant with this weight, its usage equals its processor time. With twice the weight, its
/// usage is half of its processor time.
const DEFAULT_WEIGHT: u32 = 100;
/// How far a tenant's usage can fall behind `Sharing::fair_usage`. So an idle tenant can't save up
/// time.
const MAX_CREDIT: Duration = Duration::from_millis(20);
/// How far a tenant's usage can be ahead of `Sharing::fair_usage` before it is paused. So tenants
/// with about the same usage run at the same time, instead of taking turns.
const MAX_LEAD: Duration = Duration::from_millis(30);
/// How long the usage of a tenant without workers is remembered.
const MAX_ABSENCE: Duration = Duration::from_secs(10);

/// A tenant that has workers.
pub(super) trait Contender {
    fn id(&self) -> usize;

    fn weight(&self) -> u32;

    /// How many processors it could use now. Costs some system calls.
    fn demand(&self) -> usize;

    fn set_paused(&self, is_paused: bool);
}

pub(super) struct Sharing {
    cores: usize,
    /// The usage that the tenants are compared with. `update` assigns the processors to the busy
    /// tenants, starting with the lowest usage, until none is left. This is the highest usage that
    /// a tenant had when it was assigned a processor.
    fair_usage: Duration,
    tenants: HashMap<usize, Share>,
}

#[derive(Default)]
struct Share {
    /// Processor time, divided by the weight.
    usage: Duration,
    /// If the tenant is paused, the number of processors that it could use before the pause.
    paused_demand: Option<usize>,
    /// How much longer the tenant counts as busy.
    busy_for: Duration,
    /// The time since the tenant last had a worker.
    absent_for: Duration,
}

impl Sharing {
    pub(super) fn new(cores: usize) -> Self {
        Self { cores, fair_usage: Duration::ZERO, tenants: HashMap::new() }
    }

    /// Pauses or resumes each tenant. `samples` has the processor time that each has used during
    /// `elapsed`. Returns whether several tenants are busy.
    pub(super) fn update(
        &mut self,
        samples: &[(&impl Contender, Duration)],
        elapsed: Duration,
    ) -> bool {
        // Compare first, so that a long pause of the host doesn't make it forget a paused tenant.
        self.tenants.retain(|_, share| {
            let is_recent = share.absent_for <= MAX_ABSENCE;
            share.absent_for += elapsed;
            is_recent
        });

        let mut busy = Vec::new();
        for &(tenant, used) in samples {
            let share = self.tenants.entry(tenant.id()).or_default();
            share.absent_for = Duration::ZERO;
            share.usage = share.usage.max(self.fair_usage.saturating_sub(MAX_CREDIT));
            share.usage += used * DEFAULT_WEIGHT / tenant.weight().max(1);
            let is_busy = share.paused_demand.is_some() || used > elapsed / BUSY_DIVISOR;
            share.busy_for =
                if is_busy { BUSY_TIME } else { share.busy_for.saturating_sub(elapsed) };
            if !share.busy_for.is_zero() {
                busy.push((share.usage, tenant));
            }
        }
        busy.sort_by_key(|(usage, _)| *usage);

        let is_shared = busy.len() > 1;
        // `Contender::demand` is expensive, and needless if no tenant is far enough ahead to be
        // paused.
        let limit = self.fair_usage + MAX_LEAD;
        if busy.iter().all(|(usage, _)| *usage <= limit) {
            return is_shared;
        }

        let mut free_cores = self.cores;
        for (usage, tenant) in busy {
            let share = self.tenants.entry(tenant.id()).or_default();
            let paused_demand = share.paused_demand.take();
            let demand = || paused_demand.unwrap_or_else(|| tenant.demand());

            if free_cores > 0 {
                self.fair_usage = self.fair_usage.max(usage);
                free_cores = free_cores.saturating_sub(if is_shared { demand() } else { 0 });
            } else if usage > self.fair_usage + MAX_LEAD {
                share.paused_demand = Some(demand());
            }
            tenant.set_paused(share.paused_demand.is_some());
        }
        is_shared
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    const CORES: u32 = 4;
    const STEP: Duration = Duration::from_millis(20);
    const STEPS: u32 = 2_000;

    struct BusyTenant {
        id: usize,
        weight: u32,
        threads: u32,
        is_paused: Cell<bool>,
    }

    impl Contender for BusyTenant {
        fn id(&self) -> usize {
            self.id
        }

        fn weight(&self) -> u32 {
            self.weight
        }

        fn demand(&self) -> usize {
            if self.is_paused.get() { 0 } else { self.threads as usize }
        }

        fn set_paused(&self, is_paused: bool) {
            self.is_paused.set(is_paused);
        }
    }

    /// Simulates tenants with these weights and numbers of threads, on a kernel that treats all
    /// threads alike. Returns the percentage of the machine that each tenant gets.
    fn shares(tenants: &[(u32, u32)]) -> Vec<u32> {
        let new =
            |(id, &(weight, threads))| BusyTenant { id, weight, threads, is_paused: false.into() };
        let tenants: Vec<_> = tenants.iter().enumerate().map(new).collect();
        let mut sharing = Sharing::new(CORES as usize);
        let mut totals = vec![Duration::ZERO; tenants.len()];

        for _ in 0..STEPS {
            let threads = tenants.iter().map(|it| it.demand() as u32).sum::<u32>().max(CORES);
            let used = |it: &BusyTenant| STEP * CORES * it.demand() as u32 / threads;
            let samples: Vec<_> = tenants.iter().map(|it| (it, used(it))).collect();
            samples.iter().for_each(|(tenant, used)| totals[tenant.id] += *used);
            sharing.update(&samples, STEP);
        }

        let percent = STEP * CORES * STEPS / 100;
        totals.iter().map(|total| total.div_duration_f64(percent).round() as u32).collect()
    }

    #[test]
    fn busy_tenants_share_by_weight() {
        assert_eq!(shares(&[(100, 4), (300, 4)]), [25, 75]);
        assert_eq!(shares(&[(100, 4), (100, 4), (800, 4)]), [10, 10, 80]);
    }

    #[test]
    fn more_threads_do_not_give_a_larger_share() {
        assert_eq!(shares(&[(100, 4), (100, 2), (100, 2)]), [33, 33, 33]);
    }

    #[test]
    fn a_tenant_without_workers_is_forgotten() {
        let new = |id| BusyTenant { id, weight: 100, threads: 1, is_paused: false.into() };
        let (mut sharing, tenants) = (Sharing::new(1), [new(0), new(1)]);
        sharing.update(&[(&tenants[0], STEP), (&tenants[1], STEP)], STEP);
        for _ in 0..2 {
            sharing.update(&[(&tenants[1], STEP)], MAX_ABSENCE * 2);
        }
        assert_eq!(Vec::from_iter(sharing.tenants.keys()), [&1]);
    }

    #[test]
    fn no_processor_is_left_idle() {
        assert_eq!(shares(&[(1, 3), (1_000, 1)]), [75, 25]);
    }
}

//! Decides which jobs run at the same time. A job is one test program or other check.
//!
//! Many tests mostly wait, for example for a message's lease to expire, so they should overlap. But
//! brokers fail on a machine that is overloaded: leases expire, RocketMQ doesn't start in time, and
//! the Pub/Sub emulator never catches up with its redeliveries. The summary shows how busy the
//! machine was during each job.

use std::thread;

use crate::job::Job;
use crate::run::{at_low_priority, join, map_concurrently};

/// The empty text matches all remaining jobs.
const REMAINING: &str = "";

pub(crate) struct Schedule {
    /// They run one after another.
    stages: &'static [Stage],
    /// These jobs only compute, and have no time limits. They run next to all stages at low
    /// priority, so they get the processor time that the others leave.
    background: &'static [&'static str],
}

struct Stage {
    concurrency: usize,
    /// Parts of the jobs' names. The jobs start in this order.
    jobs: &'static [&'static str],
}

pub(crate) const QUICK: Schedule = Schedule {
    stages: &[
        // These run alone, because they measure how handlers share the processors.
        Stage { concurrency: 1, jobs: &["sandbox/sandbox", "sandbox/isolation", "hostile/"] },
        // `conformance` and `e2e/embedded` each keep two cores busy, so they have separate stages.
        Stage { concurrency: 2, jobs: &["e2e/random", "conformance/"] },
        Stage { concurrency: 2, jobs: &["e2e/embedded", REMAINING] },
    ],
    background: &[],
};

pub(crate) const OTHERS: Schedule = Schedule {
    stages: &[
        // Each of these runs enough tests concurrently to keep two cores busy.
        Stage { concurrency: 1, jobs: &["conformance", "e2e/embedded"] },
        // These mostly wait.
        Stage { concurrency: 2, jobs: &["e2e/cloud", "test-store/", "pubsub/"] },
        Stage { concurrency: 2, jobs: &["e2e/random", "sqs/", "embedded/"] },
        // These run alone: Kafka's tests start four servers, and the other two measure time.
        Stage { concurrency: 1, jobs: &["kafka/", "sandbox/", "hostile/"] },
        Stage {
            concurrency: 2,
            jobs: &[
                "rocketmq/",
                "bench/",
                "e2e/libraries",
                "e2e/runtimes",
                "rabbitmq/",
                "pgmq/",
                REMAINING,
            ],
        },
    ],
    // The lint is last, because it can use both cores when the stages have ended.
    background: &["guests", "documentation", "test-config/", "lint"],
};

impl Schedule {
    /// Runs every job once.
    pub(crate) fn run<T: Send>(&self, mut jobs: Vec<Job>, run: impl Fn(Job) -> T + Sync) -> Vec<T> {
        let mut background = take(&mut jobs, self.background);
        for job in &mut background {
            job.command = at_low_priority(&job.command);
        }

        thread::scope(|scope| {
            let background = scope.spawn(|| Vec::from_iter(background.into_iter().map(&run)));
            let mut results = Vec::new();
            for stage in self.stages {
                let jobs = take(&mut jobs, stage.jobs);
                results.extend(map_concurrently(stage.concurrency, jobs, &run));
            }
            results.extend(join(background));
            results
        })
    }
}

/// Removes the jobs whose names contain these parts, and returns them in the order of the parts.
fn take(jobs: &mut Vec<Job>, parts: &[&str]) -> Vec<Job> {
    let mut taken = Vec::new();
    for part in parts {
        taken.extend(jobs.extract_if(.., |job| job.name.contains(part)));
    }
    taken
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::sync::{Mutex, mpsc};
    use std::time::Duration;

    use super::*;

    fn jobs(names: &[&str]) -> Vec<Job> {
        names.iter().map(|name| Job::new(name, Command::new("true"))).collect()
    }

    #[test]
    fn every_job_runs_once() {
        let names = ["a/a", "conformance/conformance", "guests", "sandbox/sandbox", "sqs/a"];
        for schedule in [QUICK, OTHERS] {
            let mut ran = schedule.run(jobs(&names), |job| job.name);
            ran.sort_unstable();
            assert_eq!(ran, names);
        }
    }

    #[test]
    fn jobs_that_mostly_wait_run_concurrently() {
        let (sender, receiver) = mpsc::channel();
        let receiver = Mutex::new(receiver);

        OTHERS.run(jobs(&["e2e/cloud", "pubsub/a"]), |job| {
            if job.name == "pubsub/a" {
                sender.send(()).unwrap();
            } else {
                receiver.lock().unwrap().recv_timeout(Duration::from_secs(60)).unwrap();
            }
        });
    }
}

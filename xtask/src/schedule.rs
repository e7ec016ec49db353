//! Decides which test programs run at the same time.
//!
//! The lists contain the beginnings of the programs' names, in the order in which they run.

use std::thread;

use crate::programs::Program;
use crate::run::join;

/// These run first and alone, because they depend on leases, delays and deadlines.
const ALONE: &[&str] = &[
    "pumphouse-conformance/conformance",
    "pumphouse-e2e/cloud",
    "pumphouse-e2e/embedded",
    "pumphouse-e2e/random",
    "pumphouse-sandbox/",
    "pumphouse-hostile/",
];

/// These mostly wait for servers, so they run next to the remaining programs.
const WAITING: &[&str] =
    &["pumphouse-rocketmq/", "pumphouse-pubsub/", "pumphouse-sqs/", "pumphouse-test-store/"];

/// Runs every program once.
pub(crate) fn run_all<T: Send>(
    mut programs: Vec<Program>,
    run: impl Fn(Program) -> T + Sync,
) -> Vec<T> {
    let mut results: Vec<T> = take(&mut programs, ALONE).into_iter().map(&run).collect();
    let waiting = take(&mut programs, WAITING);

    thread::scope(|scope| {
        let waiting = scope.spawn(|| waiting.into_iter().map(&run).collect::<Vec<T>>());
        results.extend(programs.into_iter().map(&run));
        results.extend(join(waiting));
    });
    results
}

/// Removes the programs of a list, and returns them in its order.
fn take(programs: &mut Vec<Program>, list: &[&str]) -> Vec<Program> {
    let mut taken = Vec::new();
    for prefix in list {
        taken.extend(programs.extract_if(.., |program| program.name.starts_with(prefix)));
    }
    taken
}

#[cfg(test)]
mod tests {
    use std::sync::{Mutex, mpsc};
    use std::time::Duration;

    use super::*;

    fn programs(names: &[&str]) -> Vec<Program> {
        names.iter().map(|name| Program::cargo(name, ".", &[])).collect()
    }

    #[test]
    fn every_program_runs_once_and_the_conformance_suite_first() {
        let mut names =
            ["a/a", "pumphouse-sqs/a", "pumphouse-conformance/conformance", "pumphouse-sandbox/a"];
        let mut ran = run_all(programs(&names), |program| program.name);
        assert_eq!(ran[0], "pumphouse-conformance/conformance");

        names.sort_unstable();
        ran.sort_unstable();
        assert_eq!(ran, names);
    }

    #[test]
    fn a_waiting_program_runs_next_to_a_short_one() {
        let (sender, receiver) = mpsc::sync_channel(0);
        let receiver = Mutex::new(receiver);

        run_all(programs(&["a/a", "pumphouse-sqs/a"]), |program| {
            if program.name == "pumphouse-sqs/a" {
                sender.send(()).unwrap();
            } else {
                receiver.lock().unwrap().recv_timeout(Duration::from_secs(60)).unwrap();
            }
        });
    }
}

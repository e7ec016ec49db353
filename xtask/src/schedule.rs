//! Decides which test programs run at the same time.
//!
//! Many tests mostly wait for leases, so they should overlap. But they fail on a machine that is
//! overloaded: leases expire, RocketMQ doesn't start in time, and the Pub/Sub emulator never catches
//! up with its redeliveries. The summary shows how busy the machine was during each program.

use std::thread;

use crate::programs::Program;
use crate::run::join;

/// Programs that run one after another. Each text is the beginning of their names.
type Sequence = &'static [&'static str];

/// Stands for the programs that no earlier sequence names, so it comes last.
const ALL_OTHERS: &str = "";

/// The stages run one after another. The sequences of one stage run concurrently.
const STAGES: &[&[Sequence]] = &[
    // Each of these runs enough tests concurrently to keep two cores busy.
    &[&["pumphouse-conformance/conformance", "pumphouse-e2e/embedded"]],
    // These mostly wait.
    &[
        &["pumphouse-e2e/cloud", "pumphouse-e2e/random"],
        &[
            "pumphouse-test-store/",
            "pumphouse-conformance/",
            "pumphouse-pubsub/",
            "pumphouse-sqs/",
            "pumphouse-embedded/",
            "pumphouse-dead-letters/",
        ],
    ],
    // It starts four servers.
    &[&["pumphouse-kafka/"]],
    // These measure how handlers share the processors.
    &[&["pumphouse-sandbox/", "pumphouse-hostile/"]],
    // The browser comes last, because it needs both cores.
    &[
        &["pumphouse-bench/", "pumphouse-e2e/libraries", "pumphouse-e2e/browser"],
        &["pumphouse-rocketmq/", ALL_OTHERS],
    ],
];

/// These only compute, and have no time limits. They run next to all stages at the lowest priority,
/// so they get the processor time that the others leave.
const BACKGROUND: Sequence = &[
    "pumphouse-contract/",
    "pumphouse-pump/",
    "pumphouse-config/",
    "pumphouse-test-config/",
    "pumphouse-e2e/repository",
    "guests/",
    "documentation/",
    "without-features/",
];

/// Runs every program once.
pub(crate) fn run_all<T: Send>(
    mut programs: Vec<Program>,
    run: impl Fn(Program) -> T + Sync,
) -> Vec<T> {
    let run = &run;
    thread::scope(|scope| {
        let start = |sequence: Vec<Program>| {
            scope.spawn(move || sequence.into_iter().map(run).collect::<Vec<T>>())
        };

        let background = take(&mut programs, BACKGROUND);
        let background = start(background.into_iter().map(Program::at_lowest_priority).collect());

        let mut results = Vec::new();
        for stage in STAGES {
            let running: Vec<_> =
                stage.iter().map(|sequence| start(take(&mut programs, sequence))).collect();
            results.extend(running.into_iter().flat_map(join));
        }
        results.extend(join(background));
        results
    })
}

/// Removes the programs of a sequence, and returns them in its order.
fn take(programs: &mut Vec<Program>, sequence: Sequence) -> Vec<Program> {
    let mut taken = Vec::new();
    for prefix in sequence {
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
        let mut names = [
            "a/a",
            "pumphouse-sqs/a",
            "pumphouse-conformance/conformance",
            "pumphouse-sandbox/a",
            "guests/a",
        ];
        let mut ran = run_all(programs(&names), |program| program.name);
        assert_eq!(ran[0], "pumphouse-conformance/conformance");

        names.sort_unstable();
        ran.sort_unstable();
        assert_eq!(ran, names);
    }

    #[test]
    fn programs_that_mostly_wait_run_concurrently() {
        let (sender, receiver) = mpsc::sync_channel(0);
        let receiver = Mutex::new(receiver);

        run_all(programs(&["pumphouse-e2e/cloud", "pumphouse-sqs/a"]), |program| {
            if program.name == "pumphouse-sqs/a" {
                sender.send(()).unwrap();
            } else {
                receiver.lock().unwrap().recv_timeout(Duration::from_secs(60)).unwrap();
            }
        });
    }
}

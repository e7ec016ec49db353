//! Checks that a busy host doesn't use more and more memory or files.

use std::time::Duration;

use pumphouse_e2e::{Host, TestEnv, get};
use serde_json::{Value, json};

use crate::support::common::work;

pumphouse_e2e::tests! {
    on_linux_a_busy_host_leaks_neither_memory_nor_files,
}

/// Messages of each kind between two measurements. To find smaller leaks, set a higher number in
/// `PUMPHOUSE_LEAK_MESSAGES`.
const MESSAGES: usize = 20;
const MAX_DRAIN: Duration = Duration::from_secs(120);
/// How many measurements are ignored at the start, while caches, pools and buffers fill.
const WARM_UP: usize = 4;
const SAMPLES: usize = 3;
/// How many bytes the memory may grow without counting as a leak, because the allocator keeps some
/// freed memory.
const MAX_GROWTH: u64 = 10 << 20;

/// Each round sends messages with each outcome and with faults, and restarts the subscription with
/// a reload. The test compares the lowest measurement of the last three rounds with the lowest of
/// the three before them.
fn on_linux_a_busy_host_leaks_neither_memory_nor_files() {
    let env = TestEnv::new(&configuration(1));
    let host = env.start();
    let samples: Vec<_> =
        (1..=WARM_UP + 2 * SAMPLES).map(|round| handle(&env, &host, round)).collect();
    let min_from = |from: usize| {
        let samples = &samples[from..from + SAMPLES];
        (
            samples.iter().map(|sample| sample.0).min().unwrap(),
            samples.iter().map(|sample| sample.1).min().unwrap(),
        )
    };
    let (before, after) = (min_from(WARM_UP), min_from(WARM_UP + SAMPLES));
    assert!(after.0 < before.0 + MAX_GROWTH && after.1 <= before.1, "bytes and files: {samples:?}");
    assert_eq!(host.stop(), 0);
}

fn configuration(concurrency: usize) -> String {
    work(&format!("max_deliveries = 2\nretry.backoff = \"0s\"\nconcurrency = {concurrency}"))
}

/// Publishes messages and waits until they are handled. Returns the memory and the open files of
/// the host.
fn handle(env: &TestEnv, host: &Host, round: usize) -> (u64, usize) {
    env.configure(&configuration(4 + round));
    let kinds = ["ack", "defer", "reject", "trap", "memory"].map(|kind| json!({ "do": kind }));
    let messages =
        std::env::var("PUMPHOUSE_LEAK_MESSAGES").map_or(MESSAGES, |text| text.parse().unwrap());
    let bodies: Vec<Value> = kinds.iter().cycle().take(kinds.len() * messages).cloned().collect();
    env.publish_all("work", &[], &bodies);
    let url = format!("{}/v1/queues/work/messages", env.admin());
    host.wait_until(MAX_DRAIN, "an empty queue", || {
        get(&url).unwrap().json()["messages"] == json!([])
    });
    (host.memory_with_workers(), lasting_files(host))
}

/// The number of the host's open files. Takes the lowest of several counts, because the host may
/// not have closed the test's last connection yet.
fn lasting_files(host: &Host) -> usize {
    let count = |_| {
        std::thread::sleep(Duration::from_millis(20));
        std::fs::read_dir(format!("/proc/{}/fd", host.id())).unwrap().count()
    };
    (0..10).map(count).min().unwrap()
}

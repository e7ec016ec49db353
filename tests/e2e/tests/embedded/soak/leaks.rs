//! Checks that a busy host doesn't use more and more memory or files.

use std::time::Duration;

use pumphouse_e2e::{Host, Scene, resident};
use serde_json::{Value, json};

use crate::common::WORK;
use crate::soak::{LENGTH, waiting};

/// Messages of each kind between two measurements. A long run finds smaller leaks.
const MESSAGES: usize = 20;
const MESSAGES_OF_A_LONG_RUN: usize = 200;
const MAX_DRAIN: Duration = Duration::from_secs(120);
/// Measurements until caches, pools and buffers are filled.
const WARM_UP: usize = 4;
const LOOKS: usize = 3;
/// Memory that the allocator may keep.
const MAX_GROWTH: u64 = 10 << 20;

/// The messages end in different ways. Each measurement also restarts the subscription.
pub(crate) fn a_busy_host_leaks_neither_memory_nor_files() {
    let scene = Scene::new(&configuration(1));
    let host = scene.start();
    let looks: Vec<_> = (1..=WARM_UP + 2 * LOOKS).map(|look| handle(&scene, &host, look)).collect();
    let least = |from: usize| {
        let looks = &looks[from..from + LOOKS];
        (looks.iter().map(|one| one.0).min().unwrap(), looks.iter().map(|one| one.1).min().unwrap())
    };
    let (before, after) = (least(WARM_UP), least(WARM_UP + LOOKS));
    assert!(after.0 < before.0 + MAX_GROWTH && after.1 <= before.1, "bytes and files: {looks:?}");
    assert_eq!(host.stop(), 0);
}

fn configuration(concurrency: usize) -> String {
    format!(
        "{WORK}\n[subscriptions.work]\nsource.embedded.queue = \"work\"\nhandler = \"acme/work\"\n\
         max_deliveries = 2\nretry.backoff = \"0s\"\nconcurrency = {concurrency}\n"
    )
}

/// Publishes messages and waits until they are handled. Returns the memory and the open files of the host.
fn handle(scene: &Scene, host: &Host, look: usize) -> (u64, usize) {
    scene.configure(&configuration(4 + look));
    let kinds = ["ack", "defer", "reject", "trap", "memory"].map(|kind| json!({ "do": kind }));
    let is_long = std::env::var_os(LENGTH).is_some();
    let messages = if is_long { MESSAGES_OF_A_LONG_RUN } else { MESSAGES };
    let bodies: Vec<Value> = kinds.iter().cycle().take(kinds.len() * messages).cloned().collect();
    scene.publish_all("work", &[], &bodies);
    host.until(MAX_DRAIN, "an empty queue", || waiting(scene, "work").is_empty());
    let files = std::fs::read_dir(format!("/proc/{}/fd", host.id())).unwrap().count();
    (resident(host.id()), files)
}

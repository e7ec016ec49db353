//! Notices when the user saves a file.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use pumphouse_build::{Snapshot, Sources};
use tokio::time::{Instant, sleep_until};

const MIN_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_millis(250);
/// A large project is scanned less often: the pause is this many times as long as the scan.
const PAUSE_FACTOR: u32 = 20;

pub(super) struct Watcher {
    sources: Sources,
    /// The files before the last build, so that a change during the build causes another one.
    built: Snapshot,
    last_seen: Snapshot,
    next_scan: Instant,
}

impl Watcher {
    pub(super) fn new(sources: Sources) -> Self {
        let built = sources.scan();
        Self { sources, last_seen: built.clone(), built, next_scan: Instant::now() }
    }

    /// Waits until files were changed, added or removed, and returns them. Cancel-safe.
    pub(super) async fn changed(&mut self) -> BTreeSet<PathBuf> {
        loop {
            sleep_until(self.next_scan).await;
            let started = Instant::now();
            let now = self.sources.scan();
            let pause = (started.elapsed() * PAUSE_FACTOR).clamp(MIN_PAUSE, MAX_PAUSE);
            self.next_scan = Instant::now() + pause;

            // An editor saves in several steps, so wait until two scans agree.
            if now != self.last_seen {
                self.last_seen = now;
            } else if now != self.built {
                let changes = now.symmetric_difference(&self.built);
                let paths = changes.map(|file| file.path.clone()).collect();
                self.built = now;
                return paths;
            }
        }
    }
}

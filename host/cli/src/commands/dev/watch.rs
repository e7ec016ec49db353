//! Notices when the user saves a file.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use pumphouse_build::{Snapshot, Sources};
use pumphouse_runtime::watch::{Scanner, Watch};

const MIN_DELAY: Duration = Duration::from_millis(50);
const MAX_DELAY: Duration = Duration::from_millis(250);
/// Makes the watcher scan a large project less often. For example, if a scan of the project's files
/// takes 10 ms, the next one starts after 200 ms.
const DELAY_FACTOR: u32 = 20;

pub(super) struct Watcher {
    /// The state of the files when the last build started. Comparing with it also catches a change
    /// during that build.
    built: Snapshot,
    watch: Watch<Snapshot>,
    _scanner: Scanner,
}

impl Watcher {
    pub(super) fn new(sources: Sources) -> Self {
        let built = sources.scan();
        let scanner = Scanner::start(|took| (took * DELAY_FACTOR).clamp(MIN_DELAY, MAX_DELAY));
        let watch = scanner.watch(built.clone(), move || Some(sources.scan()));
        Self { built, watch, _scanner: scanner }
    }

    /// Waits until files were changed, added or removed, and returns them. Cancel-safe.
    pub(super) async fn changed(&mut self) -> Option<BTreeSet<PathBuf>> {
        loop {
            let now = self.watch.written(|_| async { None }).await?;
            let changes = &now ^ &self.built;
            self.built = now;
            if !changes.is_empty() {
                return Some(changes.into_iter().map(|file| file.path).collect());
            }
        }
    }
}

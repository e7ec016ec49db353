//! Watches the configuration file. `ConfigWatcher` tells the program when to reload the file, and
//! `ConfigFile` lets a handler's new code wait for that reload.

use std::future::{pending, ready};
use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_sandbox::Fingerprint;
use tokio::time::{Instant, sleep};

use super::{SCAN_INTERVAL, Scan, Scanner, Watch};

/// A file above this size can't be a configuration, so the watcher doesn't read it to compare its
/// content between scans.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// How long a replaced component waits for the reload of a changed configuration file. On some
/// network file systems, a file's metadata never stops changing. The file then always looks
/// changed, and without this limit the component could wait forever.
const MAX_RELOAD_WAIT: Duration = Duration::from_secs(15);
const RELOAD_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Knows whether the configuration file has changed since the host last read it.
pub(crate) struct ConfigFile {
    path: PathBuf,
    last_read: Mutex<Fingerprint>,
}

impl ConfigFile {
    pub(crate) fn new(path: &Path) -> Self {
        Self { path: path.to_owned(), last_read: Mutex::new(Fingerprint::read(path)) }
    }

    /// Runs a reload. Afterwards the file counts as read, even if it was rejected.
    pub(crate) async fn while_reloading<T>(&self, reload: impl Future<Output = T>) -> T {
        let fingerprint = Fingerprint::read(&self.path);
        let result = reload.await;
        *self.last_read.lock() = fingerprint;
        result
    }

    /// If the file has changed, waits until a reload has applied or rejected it.
    pub(crate) async fn wait_for_reload(&self) {
        let deadline = Instant::now() + MAX_RELOAD_WAIT;
        while self.has_changed() && Instant::now() < deadline {
            sleep(RELOAD_POLL_INTERVAL).await;
        }
    }

    /// Removing the file isn't a change.
    fn has_changed(&self) -> bool {
        let now = Fingerprint::read(&self.path);
        now != *self.last_read.lock() && now != Fingerprint::default()
    }
}

/// Watches the configuration file.
pub struct ConfigWatcher {
    path: PathBuf,
    loaded: Fingerprint,
    watch: Watch<Fingerprint>,
    _scanner: Scanner,
}

impl ConfigWatcher {
    /// Start it before reading the file, so that no change is missed. Needs a Tokio runtime.
    pub fn start(path: &Path) -> Self {
        let (file, loaded) = (path.to_owned(), Fingerprint::read(path));
        let scanner = Scanner::start(|_| SCAN_INTERVAL);
        let watch = scanner.watch(loaded, move || Some(Fingerprint::read(&file)));
        Self { path: path.to_owned(), loaded, watch, _scanner: scanner }
    }

    /// Waits for the next change of the file. Removing the file doesn't count as a change.
    /// Cancel-safe.
    pub async fn changed(&mut self) {
        let read = |scan: &Scan<Fingerprint>| match scan.now.size {
            1..=MAX_FILE_BYTES => ready(std::fs::read(&self.path).ok()),
            _ => ready(None),
        };

        while let Some(now) = self.watch.written(read).await {
            if now != self.loaded && now != Fingerprint::default() {
                self.loaded = now;
                return;
            }
        }
        pending().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns halfway between two scans, so that each later call of `has_changed` covers exactly
    /// one scan.
    async fn start(path: &Path) -> ConfigWatcher {
        let watcher = ConfigWatcher::start(path);
        tokio::time::sleep(SCAN_INTERVAL / 2).await;
        watcher
    }

    async fn has_changed(watcher: &mut ConfigWatcher) -> bool {
        tokio::time::sleep(SCAN_INTERVAL).await;
        futures_util::FutureExt::now_or_never(watcher.changed()).is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_is_reported_once_although_the_metadata_keeps_changing() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let mut watch = start(file.path()).await;
        std::fs::write(&file, "new").expect("written");
        let mut reports = Vec::new();
        for seconds in 1..=4 {
            let time = std::time::UNIX_EPOCH + Duration::from_secs(seconds);
            file.as_file().set_modified(time).expect("a new time");
            reports.push(has_changed(&mut watch).await);
        }
        assert_eq!(reports, [false, true, false, false]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_is_reported_once_the_file_is_no_longer_written() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("c.toml");
        std::fs::write(&path, "a").expect("written");
        let mut watch = start(&path).await;
        assert!(!has_changed(&mut watch).await);
        std::fs::write(&path, "ab").expect("written");
        assert!(!has_changed(&mut watch).await, "it may still be written");
        assert!(has_changed(&mut watch).await);
        assert!(!has_changed(&mut watch).await, "reported only once");
        std::fs::remove_file(&path).expect("removed");
        assert!(
            !has_changed(&mut watch).await && !has_changed(&mut watch).await,
            "a file that is gone changes nothing"
        );
        std::fs::write(&path, "abc").expect("written");
        assert!(!has_changed(&mut watch).await);
        assert!(has_changed(&mut watch).await);
    }
}

//! Notices changes to the configuration file.

use std::path::PathBuf;
use std::time::Duration;

use pumphouse_sandbox::Fingerprint;

/// How often to check a file.
pub(crate) const SCAN_INTERVAL: Duration = Duration::from_secs(1);

/// Larger files can't be configurations, so they aren't read for a comparison.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// Detects when a file has changed and is no longer being written.
pub struct FileWatcher {
    path: PathBuf,
    loaded: Fingerprint,
    last_seen: Fingerprint,
    /// The content after the last change of metadata.
    content: RepeatCounter<Vec<u8>>,
}

impl FileWatcher {
    /// Create it before reading the file, so that no change is missed.
    pub fn new(path: PathBuf) -> Self {
        let loaded = Fingerprint::read(&path);
        Self { path, loaded, last_seen: loaded, content: RepeatCounter::default() }
    }

    /// Waits for the next change.
    pub async fn changed(&mut self) {
        loop {
            tokio::time::sleep(SCAN_INTERVAL).await;
            if self.has_changed() {
                return;
            }
        }
    }

    /// Whether the file has changed since it was last loaded, but not since the last check.
    fn has_changed(&mut self) -> bool {
        let now = Fingerprint::read(&self.path);
        let is_stable = std::mem::replace(&mut self.last_seen, now) == now;
        let is_new = now != self.loaded && now != Fingerprint::default();
        let has_changed = is_new
            && (is_stable || self.read().is_some_and(|bytes| self.content.record(bytes) == 2));
        if has_changed {
            self.loaded = now;
        }
        has_changed
    }

    fn read(&self) -> Option<Vec<u8>> {
        let is_readable = (1..=MAX_FILE_BYTES).contains(&self.last_seen.size);
        is_readable.then(|| std::fs::read(&self.path))?.ok()
    }
}

/// Detects that a file is no longer being written although its [`Fingerprint`] keeps changing, as
/// it does on some network file systems.
#[derive(Debug, Clone, Default)]
pub(crate) struct RepeatCounter<T> {
    content: T,
    scans: u32,
}

impl<T: PartialEq> RepeatCounter<T> {
    /// Returns how many scans in a row have found this content, including this one.
    pub(crate) fn record(&mut self, content: T) -> u32 {
        self.scans = if content == self.content { self.scans.saturating_add(1) } else { 1 };
        self.content = content;
        self.scans
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_reported_once_although_the_metadata_keeps_changing() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let mut watch = FileWatcher::new(file.path().into());
        std::fs::write(&file, "new").expect("written");
        let reports = [1, 2, 3, 4].map(|seconds| {
            let time = std::time::UNIX_EPOCH + Duration::from_secs(seconds);
            file.as_file().set_modified(time).expect("a new time");
            watch.has_changed()
        });
        assert_eq!(reports, [false, true, false, false]);
    }

    #[test]
    fn a_change_is_reported_once_the_file_is_no_longer_written() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("c.toml");
        std::fs::write(&path, "a").expect("written");
        let mut watch = FileWatcher::new(path.clone());
        assert!(!watch.has_changed());
        std::fs::write(&path, "ab").expect("written");
        assert!(!watch.has_changed(), "it may still be written");
        assert!(watch.has_changed());
        assert!(!watch.has_changed(), "reported only once");
        std::fs::remove_file(&path).expect("removed");
        assert!(
            !watch.has_changed() && !watch.has_changed(),
            "a file that is gone changes nothing"
        );
        std::fs::write(&path, "abc").expect("written");
        assert!(!watch.has_changed());
        assert!(watch.has_changed());
    }
}

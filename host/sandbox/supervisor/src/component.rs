//! Reads components' files, without looking at their content.

use std::fs::{self, File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use ring::digest::{Context, SHA256};

use crate::errors::ComponentError;
use crate::settings::SandboxSettings;

/// Metadata that changes whenever a file is written or replaced. All zeros if the file can't be
/// accessed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Fingerprint {
    device: u64,
    inode: u64,
    /// The size in bytes.
    pub size: u64,
    modified: (i64, i64),
    changed: (i64, i64),
}

impl Fingerprint {
    /// Reads a file's fingerprint. Follows links, so that replacing a link counts as a change.
    #[must_use]
    pub fn read(path: &Path) -> Self {
        fs::metadata(path).as_ref().map(Self::new).unwrap_or_default()
    }

    fn new(metadata: &Metadata) -> Self {
        Self {
            device: metadata.dev(),
            inode: metadata.ino(),
            size: metadata.size(),
            modified: (metadata.mtime(), metadata.mtime_nsec()),
            changed: (metadata.ctime(), metadata.ctime_nsec()),
        }
    }
}

/// Reads a component's file, and hashes what it has read.
pub(crate) struct ComponentReader {
    file: io::Take<File>,
    size: u64,
    /// The file's fingerprint just before the first read. It is compared with the fingerprint right
    /// after the last read. Comparing from `open` to `finish` would also report harmless changes
    /// while the compiler starts or works, which can take long.
    fingerprint: Option<Fingerprint>,
    has_changed: bool,
    hasher: Context,
}

impl ComponentReader {
    /// Opens a file, or fails if it has more than `limit` bytes.
    pub(crate) fn open(path: &Path, limit: u64) -> Result<Self, ComponentError> {
        // Checked before opening, because opening a pipe blocks until its other end is opened.
        check_is_file(fs::metadata(path))?;
        let file = File::open(path).map_err(ComponentError::Read)?;
        let size = check_is_file(file.metadata())?.size;
        if size > limit {
            return Err(ComponentError::TooLarge { size, limit });
        }
        let (file, hasher) = (file.take(size), Context::new(&SHA256));
        Ok(Self { file, size, fingerprint: None, has_changed: false, hasher })
    }

    /// Stops after this many bytes.
    pub(crate) fn truncate(&mut self, bytes: u64) {
        self.file.set_limit(bytes.min(self.remaining()));
    }

    pub(crate) fn remaining(&self) -> u64 {
        self.file.limit()
    }

    /// Reads the rest, and returns the digest of all that was read. Fails if the file has changed
    /// meanwhile.
    pub(crate) fn finish(mut self) -> Result<String, ComponentError> {
        io::copy(&mut self, &mut io::sink()).map_err(ComponentError::Read)?;
        if self.has_changed || self.remaining() > 0 {
            return Err(ComponentError::FileChanged);
        }
        Ok(hex::encode(self.hasher.finish()))
    }
}

impl Read for ComponentReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.remaining() == 0 {
            return Ok(0);
        }
        let current = |file: &File| file.metadata().map(|it| Fingerprint::new(&it));
        if self.fingerprint.is_none() {
            self.fingerprint = Some(current(self.file.get_ref())?);
        }

        let length = self.file.read(buffer)?;
        if self.remaining() == 0 {
            // The time of the last change of metadata doesn't count. It also moves if another file
            // is renamed to this one's name, which leaves the open file as it was.
            let now = current(self.file.get_ref())?;
            let modified = self.fingerprint.map(|before| before.modified);
            self.has_changed = modified != Some(now.modified) || now.size != self.size;
        }
        self.hasher.update(buffer.get(..length).unwrap_or_default());
        Ok(length)
    }
}

fn check_is_file(metadata: io::Result<Metadata>) -> Result<Fingerprint, ComponentError> {
    match metadata {
        Ok(metadata) if metadata.is_file() => Ok(Fingerprint::new(&metadata)),
        Ok(_) => Err(ComponentError::Read(io::Error::other("it is not a file"))),
        Err(error) => Err(ComponentError::Read(error)),
    }
}

/// Reads a whole file, for a command that checks it on the user's machine. Blocks.
///
/// # Errors
/// The file can't be read, or is too large for a host.
pub fn read_component(path: &Path) -> Result<Vec<u8>, ComponentError> {
    let mut reader = ComponentReader::open(path, SandboxSettings::default().max_component_bytes)?;
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes).map_err(ComponentError::Read)?;
    reader.finish().map(|_digest| bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_way_to_replace_a_file_changes_its_fingerprint() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a");
        let mut fingerprints = vec![Fingerprint::read(&path)];
        fs::write(&path, "1").unwrap();
        fingerprints.push(Fingerprint::read(&path));
        fs::write(dir.path().join("b"), "2").unwrap();
        fs::rename(dir.path().join("b"), &path).unwrap();
        fingerprints.push(Fingerprint::read(&path));
        fs::write(&path, "three").unwrap();
        fingerprints.push(Fingerprint::read(&path));
        assert_eq!(fingerprints[0], Fingerprint::default());
        assert!(fingerprints.windows(2).all(|pair| pair[0] != pair[1]), "{fingerprints:?}");
        assert_eq!(fingerprints[3], Fingerprint::read(&path));
    }

    #[test]
    fn a_file_that_is_replaced_during_a_read_is_read_whole_but_an_overwritten_one_fails() {
        let dir = tempfile::tempdir().unwrap();
        let (path, other) = (dir.path().join("a"), dir.path().join("b"));
        let read_during = |change: &dyn Fn()| {
            fs::write(&path, "12345").unwrap();
            let mut reader = ComponentReader::open(&path, 5).unwrap();
            reader.read_exact(&mut [0]).unwrap();
            // Files' times move in steps of a few milliseconds.
            std::thread::sleep(std::time::Duration::from_millis(20));
            change();
            reader.finish()
        };

        fs::write(&other, "67890").unwrap();
        let replaced = read_during(&|| fs::rename(&other, &path).unwrap());
        assert_eq!(replaced.unwrap(), crate::digest::sha256("12345"));
        let overwritten = read_during(&|| fs::write(&path, "67890").unwrap());
        assert!(matches!(overwritten, Err(ComponentError::FileChanged)));
    }

    #[test]
    fn large_files_and_folders_are_not_read() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a");
        fs::write(&path, "12345").unwrap();
        let read = |path, limit| ComponentReader::open(path, limit)?.finish();
        assert!(matches!(read(&path, 4), Err(ComponentError::TooLarge { size: 5, limit: 4, .. })));
        assert_eq!(read(&path, 5).unwrap(), crate::digest::sha256("12345"));
        assert!(matches!(read(dir.path(), 5), Err(ComponentError::Read(_))));
    }
}

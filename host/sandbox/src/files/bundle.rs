//! The files that come with a component.
//!
//! They are a tar archive in the component's last section. It isn't compressed, because the host
//! would have to unpack it in calls that no tick can interrupt.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, LazyLock};

use serde::{Deserialize, Serialize};
use wasmparser::BinaryReader;

use super::content::{BundledFile, Storage};
use super::tree::{Entry, MAX_PATH_BYTES, Tree, resolve};
use super::{ErrorCode, File, is_temporary};
use crate::errors::ComponentError;
use crate::os;
use crate::text::escape;

/// The name of the custom section with a handler's files. It must be the component's last section,
/// and hold a tar archive of regular files.
pub const FILES_SECTION: &str = "pumphouse:files";

// Limits for the list of files, which stays in the host's memory.
const MAX_ENTRIES: usize = 50_000;
const MAX_TOTAL_PATH_BYTES: usize = 4 * 1024 * 1024;

const HEADER_BYTES: usize = 8;
const CUSTOM_SECTION: u8 = 0;
const MAX_SHOWN_BYTES: usize = 200;

/// Splits a component into its code, which is still a component, and the archive of its files.
pub(crate) fn split(component: &[u8]) -> (&[u8], Option<&[u8]>) {
    match find_archive(component) {
        Some((code, archive)) => (code, Some(archive)),
        None => (component, None),
    }
}

fn find_archive(component: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut reader = BinaryReader::new(component, 0);
    reader.read_bytes(HEADER_BYTES).ok()?;
    loop {
        let start = reader.current_position();
        let id = reader.read_u8().ok()?;
        let mut section = reader.read_reader().ok()?;
        if !reader.eof() {
            continue;
        }

        if id != CUSTOM_SECTION || section.read_string().ok()? != FILES_SECTION {
            return None;
        }
        return Some((
            component.get(..start)?,
            section.read_bytes(section.bytes_remaining()).ok()?,
        ));
    }
}

/// The bundled files of one version of a handler.
#[derive(Debug)]
pub(crate) struct Bundle {
    pub(super) tree: Tree,
    pub(crate) archive_bytes: u64,
    storage: Option<Arc<Storage>>,
}

/// A bundle's paths, for a worker. A folder comes before its entries. A file has its place in the
/// archive.
#[derive(Debug, Serialize, Deserialize)]
pub struct BundleIndex(Vec<(String, Option<Range<u64>>)>);

impl Bundle {
    /// The bundle of all components without files.
    pub(crate) fn empty() -> Arc<Self> {
        static EMPTY: LazyLock<Arc<Bundle>> = LazyLock::new(|| {
            Arc::new(Bundle { tree: Tree::new(), archive_bytes: 0, storage: None })
        });
        EMPTY.clone()
    }

    /// Lists the files of an archive, and keeps a copy of it in `folder` if that is possible.
    /// Blocks.
    ///
    /// # Errors
    /// The archive is invalid or too large.
    pub(crate) fn read(archive: &[u8], folder: Option<&Path>) -> Result<Self, ComponentError> {
        let storage = Arc::new(Storage::new(archive, folder));
        let tree = list(archive, &storage).map_err(|error| {
            let problem = escape(&error.to_string(), MAX_SHOWN_BYTES);
            ComponentError::Invalid(format!("can't read its bundled files: {problem}"))
        })?;
        Ok(Self { tree, archive_bytes: archive.len() as u64, storage: Some(storage) })
    }

    /// Returns what [`Self::import`] needs, or `None` if there are no files.
    pub(crate) fn export(&self) -> io::Result<Option<(BundleIndex, std::fs::File)>> {
        let archive = match self.storage.as_deref() {
            None => return Ok(None),
            Some(Storage::Disk(file)) => os::reopen_read_only(file)?,
            Some(Storage::Memory(bytes)) => os::reopen_read_only(&os::memory_file(bytes)?)?,
        };

        let entries = self.tree.iter().map(|(path, entry)| match entry {
            Entry::File(File::Bundled(file)) => (path, Some(file.offset..file.offset + file.size)),
            _ => (path, None),
        });
        Ok(Some((BundleIndex(entries.collect()), archive)))
    }

    /// Creates a worker's copy of the host's bundle.
    pub(crate) fn import(BundleIndex(entries): BundleIndex, archive: std::fs::File) -> Self {
        let storage = Arc::new(Storage::Disk(archive));
        let mut tree = Tree::new();
        for (path, place) in entries {
            let entry = place.map_or(Entry::Folder, |Range { start, end }| {
                let file =
                    BundledFile { storage: storage.clone(), offset: start, size: end - start };
                Entry::File(File::Bundled(file))
            });
            // Fails only for the temporary folder, which every tree has.
            let _ = tree.insert(&path, entry);
        }
        Self { tree, archive_bytes: 0, storage: Some(storage) }
    }
}

fn list(archive: &[u8], storage: &Arc<Storage>) -> io::Result<Tree> {
    let mut tree = Tree::new();
    let mut path_bytes = 0;
    for entry in tar::Archive::new(io::Cursor::new(archive)).entries_with_seek()? {
        let entry = entry?;
        // A name can fill the whole archive, and each copy of it may be three times as large.
        let bytes = entry.path_bytes();
        let name = String::from_utf8_lossy(bytes.get(..=MAX_PATH_BYTES).unwrap_or(&bytes));
        let refuse = |problem: &str| io::Error::other(format!("{problem}: {name}"));

        let file = BundledFile {
            storage: storage.clone(),
            offset: entry.raw_file_position(),
            size: entry.size(),
        };
        let kind = entry.header().entry_type();
        if kind.is_dir() {
            continue;
        }
        if !kind.is_file() || file.offset.saturating_add(file.size) > archive.len() as u64 {
            return Err(refuse("not a complete, regular file"));
        }

        let path = resolve("", &name).map_err(|_| refuse("the path is too long"))?;
        if path.is_empty() || is_temporary(&path) {
            return Err(refuse("the path is reserved"));
        }

        for (end, _) in path.match_indices('/') {
            let folder = path.get(..end).unwrap_or_default();
            if tree.insert(folder, Entry::Folder).is_ok() {
                path_bytes += folder.len();
            }
        }
        tree.insert(&path, Entry::File(File::Bundled(file))).map_err(|error| match error {
            ErrorCode::Exist => refuse("the path occurs twice"),
            _ => refuse("a folder of the path is a file"),
        })?;

        path_bytes += path.len();
        if tree.len() > MAX_ENTRIES || path_bytes > MAX_TOTAL_PATH_BYTES {
            return Err(io::Error::other(format!(
                "there are more than {MAX_ENTRIES}, or their paths are too long"
            )));
        }
    }

    Ok(tree)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn archive(files: &[(&str, &str)]) -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        for (path, text) in files {
            let mut header = tar::Header::new_gnu();
            header.set_size(text.len() as u64);
            archive.append_data(&mut header, path, text.as_bytes()).unwrap();
        }
        archive.into_inner().unwrap()
    }

    #[test]
    fn only_the_last_section_holds_files() {
        let parse = |text: &str| wat::parse_str(format!("(component {text})")).unwrap();
        let files = r#"(@custom "pumphouse:files" "archive")"#;
        let code = parse("(core module)");

        let with_files = parse(&format!("(core module) {files}"));
        assert_eq!(split(&with_files), (&code[..], Some(&b"archive"[..])));
        for other in [code, parse(&format!("{files} (core module)")), b"\0asm".to_vec()] {
            assert_eq!(split(&other), (&other[..], None));
        }
    }

    #[test]
    fn a_read_ends_with_its_file() {
        let folder = tempfile::tempdir().unwrap();
        let long_path = "folder/".repeat(30) + "b";
        let archive = archive(&[("a", "first"), (&long_path, "second")]);

        for folder in [Some(folder.path()), Some(Path::new("/missing")), None] {
            let bundle = Bundle::read(&archive, folder).unwrap();
            let read = |path, offset| match bundle.tree.get(path) {
                Ok(Entry::File(file)) => file.read(offset, u64::MAX).unwrap(),
                other => panic!("{other:?}"),
            };
            assert_eq!(read("a", 2), b"rst");
            assert_eq!(read("a", u64::MAX), b"");
            assert_eq!(read(&long_path, 0), b"second");
        }
    }

    #[test]
    fn an_invalid_archive_is_refused_with_the_path() {
        let mut link = tar::Builder::new(Vec::new());
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Symlink);
        header.set_size(0);
        link.append_link(&mut header, "key", "/etc/passwd").unwrap();

        for (archive, expected) in [
            (link.into_inner().unwrap(), "regular file: key"),
            (archive(&[("a", "text")])[..514].to_vec(), "regular file: a"),
            (archive(&[("tmp/a", "")]), "reserved: tmp/a"),
            (archive(&[("a", ""), ("a", "")]), "twice: a"),
            (archive(&[("a", ""), ("a/b", "")]), "is a file: a/b"),
        ] {
            let error = Bundle::read(&archive, None).unwrap_err().to_string();
            assert!(error.ends_with(expected), "{error}");
        }
    }

    #[test]
    fn folders_count_towards_the_limits() {
        let paths: Vec<_> = (0..30).map(|n| format!("{n}/{}f", "a/".repeat(500))).collect();
        let files: Vec<_> = paths.iter().map(|path| (path.as_str(), "")).collect();
        assert!(Bundle::read(&archive(&files), None).unwrap_err().to_string().contains("too long"));
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_worker_gets_the_archive_read_only() {
        let folder = tempfile::tempdir().unwrap();
        for folder in [Some(folder.path()), None] {
            let bundle = Bundle::read(&archive(&[("a", "text")]), folder).unwrap();
            let (_, file) = bundle.export().unwrap().unwrap();
            assert!(rustix::io::write(&file, b"x").is_err(), "{folder:?}");
        }
    }
}

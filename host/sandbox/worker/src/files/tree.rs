//! The tree of files and folders that a handler sees. A path has no slash at either end, and the
//! root's path is empty.

use std::collections::BTreeMap;
use std::ops::Bound;

use pumphouse_protocol::bundle::{self, TEMPORARY};

use super::{ErrorCode, File, Result};

// Inode numbers have three ranges: bundled files have their offsets, then come the bundle's
// folders, and then everything in the temporary folder. All fit into a number of JavaScript.
pub(super) const ROOT_INODE: u64 = 1 << 51;
pub(super) const TMP_INODE: u64 = ROOT_INODE + 1;
pub(super) const FIRST_TEMPORARY_INODE: u64 = 1 << 52;

#[derive(Debug, Clone)]
pub(crate) enum Entry {
    /// Has the folder's inode number.
    Folder(u64),
    File(File),
}

impl Entry {
    pub(crate) const ROOT: Self = Self::Folder(ROOT_INODE);

    /// A number that differs from that of every other file and folder that the instance can reach.
    /// A rename doesn't change it.
    pub(crate) fn inode(&self) -> u64 {
        match self {
            Self::Folder(inode) => *inode,
            Self::File(file) => file.inode(),
        }
    }
}

/// Entries by the path of their folder and by their name. It is flat, because dropping nested
/// folders would need a recursion whose depth the guest chooses.
#[derive(Debug)]
pub(super) struct Tree {
    folders: BTreeMap<String, BTreeMap<String, Entry>>,
    len: usize,
}

impl Tree {
    /// Creates a tree that has only the temporary folder.
    pub(super) fn new() -> Self {
        let root = BTreeMap::from([(TEMPORARY.to_owned(), Entry::Folder(TMP_INODE))]);
        let folders = [(String::new(), root), (TEMPORARY.to_owned(), BTreeMap::new())];
        Self { folders: folders.into(), len: 0 }
    }

    /// The number of files and folders that were inserted and not removed.
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn get(&self, path: &str) -> Result<&Entry> {
        if path.is_empty() {
            return Ok(&Entry::Folder(ROOT_INODE));
        }
        let (folder, name) = split(path);
        self.entries(folder)?.get(name).ok_or(ErrorCode::NoEntry)
    }

    pub(super) fn next_entry(&self, folder: &str, previous: &str) -> Option<(&str, &Entry)> {
        let rest = (Bound::Excluded(previous), Bound::Unbounded);
        let (name, entry) = self.folders.get(folder)?.range::<str, _>(rest).next()?;
        Some((name, entry))
    }

    /// Adds a file or an empty folder to a folder that exists.
    pub(super) fn insert(&mut self, path: &str, entry: Entry) -> Result<()> {
        let (folder, name) = split(path);
        if self.entries(folder)?.contains_key(name) {
            return Err(ErrorCode::Exist);
        }

        if matches!(entry, Entry::Folder(_)) {
            self.folders.insert(path.to_owned(), BTreeMap::new());
        }
        self.folders.entry(folder.to_owned()).or_default().insert(name.to_owned(), entry);
        self.len += 1;
        Ok(())
    }

    /// Removes a file or an empty folder.
    pub(super) fn remove(&mut self, path: &str) -> Result<Entry> {
        if self.folders.get(path).is_some_and(|entries| !entries.is_empty()) {
            return Err(ErrorCode::NotEmpty);
        }

        let (folder, name) = split(path);
        let entry = self.folders.get_mut(folder).and_then(|entries| entries.remove(name));
        let entry = entry.ok_or(ErrorCode::NoEntry)?;
        self.folders.remove(path);
        self.len -= 1;
        Ok(entry)
    }

    /// Lists a path and everything below it. A folder comes before its entries.
    pub(super) fn walk(&self, path: &str) -> Result<Vec<(String, Entry)>> {
        let mut found = vec![(path.to_owned(), self.get(path)?.clone())];
        let mut next = 0;
        while let Some((folder, _)) = found.get(next) {
            let entries = self.folders.get(folder).into_iter().flatten();
            let entries = entries.map(|(name, entry)| (format!("{folder}/{name}"), entry.clone()));
            let entries: Vec<_> = entries.collect();
            found.extend(entries);
            next += 1;
        }
        Ok(found)
    }

    pub(super) fn entries(&self, folder: &str) -> Result<&BTreeMap<String, Entry>> {
        self.folders.get(folder).ok_or_else(|| {
            let (parent, name) = split(folder);
            let is_file = self.folders.get(parent).is_some_and(|it| it.contains_key(name));
            if is_file { ErrorCode::NotDirectory } else { ErrorCode::NoEntry }
        })
    }
}

/// Returns the path of the folder, and the name in it.
pub(super) fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}

/// Applies a relative path to the path of a folder.
pub(crate) fn resolve(folder: &str, relative: &str) -> Result<String> {
    bundle::resolve(folder, relative).ok_or(ErrorCode::NameTooLong)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_path_leaves_the_root() {
        for (folder, relative, expected) in [
            ("", "a//b/./c/", "a/b/c"),
            ("tmp", "../a", "a"),
            ("tmp/a", "../../../../etc/passwd", "etc/passwd"),
            ("", "..", ""),
        ] {
            assert_eq!(resolve(folder, relative).as_deref(), Ok(expected));
        }
        assert_eq!(
            resolve("tmp", &"a".repeat(bundle::MAX_PATH_BYTES)),
            Err(ErrorCode::NameTooLong)
        );
    }
}

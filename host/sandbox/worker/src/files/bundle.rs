//! The read-only files that come with a component. The compiler has checked them, and stored them
//! in one file: an index, followed by a tar archive.

use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::sync::{Arc, LazyLock};

use pumphouse_protocol::bundle::BundleIndex;
use pumphouse_protocol::read_frame;

use super::content::{BundledFile, File};
use super::tree::{Entry, TMP_INODE, Tree};

/// The bundled files of one version of a handler.
#[derive(Debug)]
pub(crate) struct Bundle {
    pub(super) tree: Tree,
}

impl Bundle {
    /// The bundle of all components without files.
    pub(crate) fn empty() -> Arc<Self> {
        static EMPTY: LazyLock<Arc<Bundle>> =
            LazyLock::new(|| Arc::new(Bundle { tree: Tree::new() }));
        EMPTY.clone()
    }

    /// Reads a file that starts with a [`BundleIndex`]. Reads at explicit offsets, because all the
    /// tenant's worker processes have copies of the same descriptor, and so share its position.
    pub(crate) fn read(file: std::fs::File) -> io::Result<Arc<Self>> {
        let mut length = [0; size_of::<u32>()];
        file.read_exact_at(&mut length, 0)?;
        let mut frame = vec![0; length.len() + u32::from_le_bytes(length) as usize];
        file.read_exact_at(&mut frame, 0)?;
        let index: BundleIndex = read_frame(&mut frame.as_slice())?;

        let (archive, archive_start) = (Arc::new(file), frame.len() as u64);
        let mut tree = Tree::new();
        for (path, bytes) in index {
            let entry = match bytes {
                Some(Range { start, end }) => {
                    let file = BundledFile {
                        archive: archive.clone(),
                        offset: archive_start + start,
                        size: end - start,
                    };
                    Entry::File(File::Bundled(file))
                }
                None => Entry::Folder(TMP_INODE + 1 + tree.len() as u64),
            };
            // This can't fail, because a folder comes before its entries.
            let _ = tree.insert(&path, entry);
        }
        Ok(Arc::new(Self { tree }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    #[test]
    fn a_read_ends_with_its_file() {
        let mut archive = tempfile::tempfile().unwrap();
        let index = BundleIndex::from([("a".to_owned(), Some(0..5))]);
        archive.write_all(&pumphouse_protocol::encode(&index)).unwrap();
        archive.write_all(b"first second").unwrap();
        let bundle = Bundle::read(archive).unwrap();

        let Ok(Entry::File(file)) = bundle.tree.get("a") else { panic!("no file") };
        assert_eq!(file.read(2, u64::MAX).unwrap(), b"rst");
        assert_eq!(file.read(u64::MAX, u64::MAX).unwrap(), b"");
    }
}

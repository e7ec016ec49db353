//! Describes a bundle, which is the set of read-only files that come with a component. Also has the
//! rules for the paths that a guest sees.
//!
//! A path has no slash at either end, and the root's path is empty.

use std::collections::BTreeMap;
use std::ops::Range;

/// The name of the custom section with a handler's files. It holds a tar archive of regular files.
/// If the component is composed of several components, the section may be inside one of those.
pub const FILES_SECTION: &str = "pumphouse:files";

/// About the largest size of an encoded [`BundleIndex`].
pub const MAX_INDEX_BYTES: u64 = 5 << 20;

/// The only folder that a guest can write to.
pub const TEMPORARY: &str = "tmp";

/// Maximum length of a path.
pub const MAX_PATH_BYTES: usize = 1_024;

/// Lists a bundle's paths. A file maps to the range of its bytes in the tar archive, and a folder
/// maps to `None`.
///
/// The compiler stores a bundle as one file: first this index, as a [frame](crate::encode), and
/// then the archive.
pub type BundleIndex = BTreeMap<String, Option<Range<u64>>>;

/// Applies a relative path to the path of a folder. As on Unix, the parent of the root is the root.
/// Returns `None` if the path is too long.
pub fn resolve(folder: &str, relative: &str) -> Option<String> {
    if relative.len() > MAX_PATH_BYTES {
        return None;
    }

    let mut names = Vec::new();
    for name in folder.split('/').chain(relative.split('/')) {
        match name {
            "" | "." => {}
            ".." => drop(names.pop()),
            name => names.push(name),
        }
    }

    let path = names.join("/");
    if path.len() > MAX_PATH_BYTES { None } else { Some(path) }
}

/// Whether this is the temporary folder, or something in it.
pub fn is_temporary(path: &str) -> bool {
    path.split('/').next() == Some(TEMPORARY)
}

//! Lists a project's source files, so that `pumphouse dev` can build again when one of them
//! changes.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::Result;
use ignore::DirEntry;

use crate::project::{Project, should_bundle, walk};

/// Endings of editors' temporary files, and of logs. Most temporary files are hidden anyway.
const TEMPORARY_ENDINGS: [&str; 9] =
    ["~", "#", ".swp", ".crswap", ".tmp", ".bak", "___jb_tmp___", "___jb_old___", ".log"];

/// Vim creates this file to test whether it can write to a folder.
const VIM_PROBE: &str = "4913";

/// Endings of the files that package managers write during a build. If they counted as sources,
/// each build could trigger another.
const BUILD_ENDINGS: [&str; 3] = ["Cargo.lock", "package-lock.json", ".egg-info"];

/// The source files of a project, and its `pumphouse.toml`.
pub struct Sources(Project);

/// The state of all source files at one moment. Two snapshots differ if a file has changed.
pub type Snapshot = BTreeSet<SourceFile>;

/// A file, with the metadata that changes when it is saved.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SourceFile {
    /// Relative to the project's folder, or in Go to the module's.
    pub path: PathBuf,
    modified: SystemTime,
    size: u64,
}

impl Sources {
    /// Fails if the folder has no project.
    pub fn open(folder: &Path) -> Result<Self> {
        Project::open(folder, None).map(Self)
    }

    /// Takes a snapshot. Skips files that can't be read, because files come and go while an editor
    /// saves.
    pub fn scan(&self) -> Snapshot {
        let entries = walk(self.0.source_folder()).filter_entry(is_source).build().flatten();
        // Add the configuration explicitly, because the walk skips it if Git ignores it.
        let paths = entries.map(DirEntry::into_path).chain([self.0.folder.join("pumphouse.toml")]);
        paths.filter_map(|path| self.describe(&path)).collect()
    }

    fn describe(&self, path: &Path) -> Option<SourceFile> {
        let metadata = path.metadata().ok().filter(std::fs::Metadata::is_file)?;
        Some(SourceFile {
            path: path.strip_prefix(self.0.source_folder()).ok()?.to_owned(),
            modified: metadata.modified().ok()?,
            size: metadata.len(),
        })
    }
}

fn is_source(entry: &DirEntry) -> bool {
    let name = entry.file_name().to_string_lossy();
    let has_ending = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));

    let is_temporary = has_ending(&TEMPORARY_ENDINGS) || name == VIM_PROBE;
    let is_cargo_output = name == "target" && entry.path().with_file_name("Cargo.toml").exists();
    should_bundle(entry) && !is_temporary && !is_cargo_output && !has_ending(&BUILD_ENDINGS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sources_of_a_go_program_are_those_of_its_module() {
        let module = tempfile::tempdir().unwrap();
        let program = module.path().join("cmd/orders");
        std::fs::create_dir_all(&program).unwrap();
        let files = ["cmd/orders/main.go", "go.mod", "store.go"].map(PathBuf::from);
        files.iter().for_each(|path| std::fs::write(module.path().join(path), "").unwrap());

        let found = Sources::open(&program).unwrap().scan();
        assert_eq!(Vec::from_iter(found.into_iter().map(|file| file.path)), files);
    }
}

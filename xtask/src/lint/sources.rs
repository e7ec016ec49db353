//! Lists the files to check.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use crate::run::{output, root};

/// Git's patterns for the files that no tool checks.
const EXCLUDED: [&str; 4] = [
    // Fixtures that imitate other people's packages. Patches match their exact text.
    ":!*/node_modules/*",
    // The web UI's generated bundle.
    ":!host/admin/ui/public",
    // Tests apply the diffs in docs/guides/consumers.md to these two.
    ":!tests/consumers/javascript",
    ":!tests/consumers/python",
];

/// The files that Git tracks or would add, relative to the root of the repository.
#[derive(Debug)]
pub(super) struct Sources(Vec<PathBuf>);

impl Sources {
    pub(super) fn list() -> Result<Self> {
        let mut git = Command::new("git");
        git.args(["ls-files", "-z", "--cached", "--others", "--exclude-standard", "--"]);
        let paths = output(git.args(EXCLUDED).current_dir(root()))?;
        // Git also lists deleted files, and links to folders.
        let files = paths.split('\0').map(PathBuf::from).filter(|path| root().join(path).is_file());
        Ok(Self(files.collect()))
    }

    /// The files below this folder that have one of these extensions.
    pub(super) fn find(&self, folder: &str, extensions: &[&str]) -> Vec<&Path> {
        let is_wanted = |path: &&Path| {
            let extension = path.extension().unwrap_or_default();
            path.starts_with(folder) && extensions.iter().any(|wanted| extension == *wanted)
        };
        self.0.iter().map(PathBuf::as_path).filter(is_wanted).collect()
    }
}

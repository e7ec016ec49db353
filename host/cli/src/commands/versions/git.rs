//! Finds the Git commit that a project is built from.

use std::path::Path;
use std::process::Command;

use pumphouse_store::versions::GitCommit;

/// Runs `build`, and returns its result with the commit of the project in `folder`. There is no
/// commit if Git fails, if it doesn't track the project, or if the commit changes meanwhile.
pub(super) fn with_commit<T>(folder: &Path, build: impl FnOnce() -> T) -> (T, Option<GitCommit>) {
    let before = read_checkout(folder);
    let result = build();

    let commit = match (before, read_checkout(folder)) {
        (Some(before), Some(after)) if before.hash == after.hash => {
            GitCommit::new(&after.hash, before.is_dirty || after.is_dirty)
        }
        _ => None,
    };
    (result, commit)
}

struct Checkout {
    hash: String,
    is_dirty: bool,
}

fn read_checkout(folder: &Path) -> Option<Checkout> {
    // The project may be inside an unrelated repository, such as a home folder.
    if git(folder, &["ls-tree", "HEAD"])?.is_empty() {
        return None;
    }
    let hash = git(folder, &["rev-parse", "HEAD"])?.trim().to_owned();

    // This covers the whole repository, because a project can import code from other folders.
    let changes = git(folder, &["status", "--porcelain", "-z", "--untracked-files=normal"])?;
    let is_build_output = |change: &str| change.starts_with("??") && change.ends_with(".wasm");
    let is_dirty = !changes.split_terminator('\0').all(is_build_output);
    Some(Checkout { hash, is_dirty })
}

fn git(folder: &Path, arguments: &[&str]) -> Option<String> {
    let mut command = Command::new("git");
    command.arg("--no-optional-locks").args(arguments).current_dir(folder);
    // In a Git hook, these may name another repository.
    command.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");

    let output = command.output().ok()?;
    if !output.status.success() {
        return None;
    }
    Some(String::from_utf8_lossy(&output.stdout).into_owned())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// Returns the hash of the new commit.
    fn commit_file(folder: &Path, name: &str, text: &str) -> String {
        fs::write(folder.join(name), text).unwrap();
        let commit = "-c user.name=Ana -c user.email=ana@example.com commit --no-gpg-sign -m test";
        for command in ["init", "add .", commit] {
            git(folder, &Vec::from_iter(command.split(' '))).unwrap();
        }
        git(folder, &["rev-parse", "HEAD"]).unwrap().trim().to_owned()
    }

    #[test]
    fn changes_before_or_during_the_build_make_the_commit_dirty() {
        let repository = tempfile::tempdir().unwrap();
        let folder = repository.path();
        let hash = commit_file(folder, "handler.py", "one");
        let build_that_writes = |name: &str, text: &str| {
            let build = || fs::write(folder.join(name), text).unwrap();
            with_commit(folder, build).1.unwrap().to_string()
        };

        let dirty = format!("{hash}-dirty");
        assert_eq!(build_that_writes("handler.py", "two"), dirty);
        assert_eq!(build_that_writes("handler.py", "one"), dirty);
        assert_eq!(build_that_writes("orders.wasm", ""), hash);
        assert_eq!(build_that_writes("untracked.py", ""), dirty);
    }

    #[test]
    fn a_commit_that_may_be_wrong_is_left_out() {
        let repository = tempfile::tempdir().unwrap();
        let (folder, ignored) = (repository.path(), repository.path().join("ignored"));
        assert_eq!(with_commit(folder, || ()).1, None);

        fs::create_dir(&ignored).unwrap();
        commit_file(folder, ".gitignore", "ignored");
        assert_eq!(with_commit(&ignored, || ()).1, None);
        assert_eq!(with_commit(folder, || commit_file(folder, "handler.py", "")).1, None);
    }
}

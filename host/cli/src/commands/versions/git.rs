//! Finds the Git commit that a project is built from.

use std::io::ErrorKind;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, bail};
use pumphouse_store::versions::GitCommit;

/// A part of Git's error for a folder outside any repository. We match the text, because Git has no
/// separate exit code for this case. The error for a broken repository is similar, but lacks "(or
/// any".
const NO_REPOSITORY: &str = "not a git repository (or any";

/// Runs `build`, and returns its result with the commit of the project in `folder`. There is no
/// commit if Git doesn't track the project, or if the commit changes meanwhile.
pub(super) fn with_commit<T>(
    folder: &Path,
    build: impl FnOnce() -> T,
) -> (T, Result<Option<GitCommit>>) {
    let before = read_checkout(folder);
    let result = build();

    let commit = match (before, read_checkout(folder)) {
        (Ok(Some(before)), Ok(Some(after))) if before.hash == after.hash => {
            Ok(GitCommit::new(&after.hash, before.is_dirty || after.is_dirty))
        }
        (Err(error), _) | (_, Err(error)) => Err(error),
        _ => Ok(None),
    };
    (result, commit)
}

struct Checkout {
    hash: String,
    is_dirty: bool,
}

fn read_checkout(folder: &Path) -> Result<Option<Checkout>> {
    // Check that Git tracks files in this folder. The project may merely be inside an unrelated
    // repository, such as one for a home folder.
    if git(folder, &["ls-tree", "HEAD"])?.is_empty() {
        return Ok(None);
    }
    let hash = git(folder, &["rev-parse", "HEAD"])?.trim().to_owned();

    // This covers the whole repository, because a project can import code from other folders.
    let changes = git(folder, &["status", "--porcelain", "-z", "--untracked-files=normal"])?;
    let is_build_output = |change: &str| change.starts_with("??") && change.ends_with(".wasm");
    let is_dirty = !changes.split_terminator('\0').all(is_build_output);
    Ok(Some(Checkout { hash, is_dirty }))
}

/// Runs Git, and returns its output. The output is empty if Git isn't installed, or if there is no
/// repository.
fn git(folder: &Path, arguments: &[&str]) -> Result<String> {
    let mut command = Command::new("git");
    command.arg("--no-optional-locks").args(arguments).current_dir(folder);
    // In a Git hook, these may name another repository.
    command.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");
    // Keep Git's errors in English, so that `NO_REPOSITORY` matches.
    command.env("LC_ALL", "C");

    let output = match command.output() {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(String::new()),
        result => result?,
    };
    let errors = String::from_utf8_lossy(&output.stderr);
    if !output.status.success() && !errors.contains(NO_REPOSITORY) {
        match errors.lines().next() {
            Some(line) => bail!("{line}"),
            None => bail!("{}", output.status),
        }
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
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
            with_commit(folder, build).1.unwrap().unwrap().to_string()
        };

        let dirty = format!("{hash}-dirty");
        assert_eq!(build_that_writes("handler.py", "two"), dirty);
        assert_eq!(build_that_writes("handler.py", "one"), dirty);
        assert_eq!(build_that_writes("orders.wasm", ""), hash);
        assert_eq!(build_that_writes("untracked.py", ""), dirty);
    }

    #[test]
    fn a_repository_that_git_refuses_is_reported() {
        let repository = tempfile::tempdir().unwrap();
        let folder = repository.path();
        commit_file(folder, "handler.py", "");
        fs::write(folder.join(".git/config"), "[").unwrap();

        let error = with_commit(folder, || ()).1.unwrap_err().to_string();
        assert!(error.contains("bad config") && !error.contains('\n'), "{error}");
    }

    #[test]
    fn a_commit_that_may_be_wrong_is_left_out() {
        let repository = tempfile::tempdir().unwrap();
        let (folder, ignored) = (repository.path(), repository.path().join("ignored"));
        assert_eq!(with_commit(folder, || ()).1.unwrap(), None);

        fs::create_dir(&ignored).unwrap();
        commit_file(folder, ".gitignore", "ignored");
        assert_eq!(with_commit(&ignored, || ()).1.unwrap(), None);
        assert_eq!(with_commit(folder, || commit_file(folder, "handler.py", "")).1.unwrap(), None);
    }
}

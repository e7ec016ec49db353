//! Keeps saved dead letters, and the secrets that our guides create, out of components and Git.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use ignore::WalkBuilder;
use pumphouse_contract::text;

/// The files in which our guides put a host's secrets.
pub const SECRET_FILES: [&str; 3] = ["admin-token", "database-url", "secrets-key"];

/// Enough lines to reach the id of a dead letter in JSON that somebody has indented.
const MAX_FIRST_LINES: usize = 8;

/// Whether a component must not include this file, even if nothing else excludes it.
pub(crate) fn is_private(file: &Path) -> bool {
    SECRET_FILES.iter().any(|name| file.ends_with(name)) || has_dead_letters(file)
}

/// Whether the file is from `dead-letters export`, `discard --save` or the web UI. Users choose the
/// names of those files, so only the content tells.
fn has_dead_letters(file: &Path) -> bool {
    let Ok(file) = File::open(file) else { return false };
    let lines = text::decode(BufReader::new(file)).lines().map_while(Result::ok);
    let start: String = lines.take(MAX_FIRST_LINES).collect();
    start.starts_with(['{', '['])
        && start.contains(r#""dead_letter_id":"#)
        && start.contains(r#""delivery_count":"#)
}

/// Fails if a folder's `.gitignore` has UTF-16, which PowerShell writes. Git silently skips such
/// lines, and the build would bundle the files that they name.
pub(crate) fn check_gitignore(folder: &Path) -> Result<()> {
    let file = folder.join(".gitignore");
    let is_utf_16 = file.is_file() && fs::read(&file).is_ok_and(|bytes| bytes.contains(&0));
    ensure!(
        !is_utf_16,
        "Git can't read {}, because it has UTF-16; save it as UTF-8",
        file.display()
    );
    Ok(())
}

/// Adds an existing file to the `.gitignore` next to it, if Git could otherwise commit the file.
/// Returns whether it did.
///
/// # Errors
/// That `.gitignore` can't be written.
pub fn keep_out_of_git(file: &Path) -> Result<bool> {
    let file = file.canonicalize()?;
    let (Some(folder), Some(name)) = (file.parent(), file.file_name()) else { return Ok(false) };

    // A new project has a `.gitignore` before it has a repository.
    let has_git = |folder: &&Path| [".git", ".gitignore"].iter().any(|it| folder.join(it).exists());
    let Some(root) = folder.ancestors().find(has_git) else { return Ok(false) };
    let wanted = file.clone();
    let mut walk = WalkBuilder::new(root);
    walk.standard_filters(false).git_ignore(true).require_git(false);
    walk.filter_entry(move |entry| wanted.starts_with(entry.path()));
    if !walk.build().flatten().any(|entry| entry.path() == file) {
        return Ok(false);
    }

    let mut pattern = String::from("/");
    for c in name.to_string_lossy().chars() {
        pattern.extend(r"\*?[]{} ".contains(c).then_some('\\'));
        pattern.push(c);
    }
    let gitignore = folder.join(".gitignore");
    append_line(&gitignore, &pattern)
        .with_context(|| format!("can't add it to {}", gitignore.display()))?;
    Ok(true)
}

fn append_line(path: &Path, line: &str) -> Result<()> {
    // An untrusted project could link to one of the user's own files.
    ensure!(!path.is_symlink(), "it is a symbolic link");
    let mut file = File::options().append(true).create(true).open(path)?;
    let has_open_line = fs::read(path)?.last().is_some_and(|last| *last != b'\n');
    Ok(writeln!(file, "{}{line}", if has_open_line { "\n" } else { "" })?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_added_to_gitignore_once() {
        let project = tempfile::tempdir().unwrap();
        let [file, gitignore] = ["saved [1].json", ".gitignore"].map(|it| project.path().join(it));
        fs::write(&file, "").unwrap();
        fs::write(&gitignore, "/state").unwrap();

        assert!(keep_out_of_git(&file).unwrap());
        assert!(!keep_out_of_git(&file).unwrap());
        assert_eq!(fs::read_to_string(gitignore).unwrap(), "/state\n/saved\\ \\[1\\].json\n");
    }

    #[test]
    fn a_gitignore_that_git_cannot_read_is_refused() {
        let project = tempfile::tempdir().unwrap();
        fs::write(project.path().join(".gitignore"), b"\xff\xfek\0e\0y\0\n\0").unwrap();
        assert!(check_gitignore(project.path()).is_err());
    }
}

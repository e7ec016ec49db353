//! Keeps a project's entry point in its configuration, as `build.entry`.
//!
//! Reads the file as plain TOML, and doesn't validate it as a configuration. Validation could fail
//! on a broker that this program was compiled without.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use pumphouse_contract::text;

use crate::file::{NEW_FILE_MODE, replace};

const POINTER: &str = "/build/entry";

/// Reads `build.entry` from a configuration file, which needn't exist.
pub fn read_entry(path: &Path) -> Result<Option<String>> {
    let entry = read_text(path).and_then(|text| parse(&text));
    entry.with_context(|| format!("can't read {}; `pumphouse check` shows where", path.display()))
}

/// Sets `build.entry`. Changes nothing else in the file.
pub fn save_entry(path: &Path, entry: &str) -> Result<()> {
    let mut text = read_text(path)?;
    if parse(&text)?.as_deref() == Some(entry) {
        return Ok(());
    }
    // If the file is a symbolic link, saving would replace it with a copy of its target. An
    // untrusted project could link to one of the user's private files, and so get it copied into
    // the project's folder.
    ensure!(!path.is_symlink(), "it is a symbolic link");

    let old = toml_span::parse(&text)?.pointer(POINTER).map(|value| value.span);
    if let Some(span) = old {
        text.replace_range(span.start..span.end, entry);
    } else {
        let gap = if text.is_empty() { "" } else { "\n" };
        text = format!("{text}{gap}[build]\nentry = \"{entry}\"\n");
    }
    ensure!(parse(&text)?.as_deref() == Some(entry), "the entry point needs escaping");

    let mode = path.metadata().map_or(NEW_FILE_MODE, |file| file.mode() & 0o777);
    Ok(replace(path, text.as_bytes(), mode)?)
}

fn read_text(path: &Path) -> Result<String> {
    match text::read_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(String::new()),
        result => Ok(result?),
    }
}

/// Returns the value of `build.entry`, if there is one. Fails if `[build]` has only other keys.
/// They are probably misspelled, and the build would silently choose another function.
fn parse(text: &str) -> Result<Option<String>> {
    let toml = toml_span::parse(text)?;
    let Some(build) = toml.pointer("/build") else { return Ok(None) };
    if build.as_table().is_some_and(|table| table.is_empty()) {
        return Ok(None);
    }
    let entry = toml.pointer(POINTER).and_then(|entry| entry.as_str());
    let entry = entry.context(
        "[build] needs `entry = \"MODULE.FUNCTION\"`, or `\"FUNCTION\"` for a Cloud Run function",
    )?;
    Ok(Some(entry.to_owned()))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn saving_changes_only_the_entry_point() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (before, after) in [
            ("", "[build]\nentry = \"app.main\"\n"),
            ("[host] # ours\n", "[host] # ours\n\n[build]\nentry = \"app.main\"\n"),
            ("build.entry = 'ä.b' # why\n[host]", "build.entry = 'app.main' # why\n[host]"),
            ("[build]\nentry = \"a.b\"", "[build]\nentry = \"app.main\""),
        ] {
            fs::write(file.path(), before).unwrap();
            save_entry(file.path(), "app.main").unwrap();
            assert_eq!(fs::read_to_string(file.path()).unwrap(), after);
            assert_eq!(file.path().metadata().unwrap().mode() & 0o777, 0o600);
        }
    }

    #[test]
    fn a_link_and_a_misspelled_key_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        let link = folder.path().join("link");
        std::os::unix::fs::symlink("target", &link).unwrap();
        assert!(save_entry(&link, "app.main").is_err());
        assert!(parse("build.entyr = 'app.main'").is_err());
    }
}

//! Reads and checks what the user gives to a command.

use std::borrow::Cow;
use std::io::{Read, stdin};
use std::path::Path;

use anyhow::{Context, Result};
use pumphouse_contract::text;

/// Checks a name before it becomes part of a URL.
pub(crate) fn check_name(what: &str, name: &str) -> Result<()> {
    let is_valid = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | '@');
    anyhow::ensure!(
        !name.is_empty() && name.chars().all(is_valid),
        "invalid {what} name {name:?}; use letters, digits, `-`, `_` and `.`"
    );
    Ok(())
}

/// Splits `NAME=VALUE`.
pub(crate) fn split_pair(text: &str) -> Result<(String, String)> {
    let (name, value) =
        text.split_once('=').with_context(|| format!("{text:?} is not NAME=VALUE"))?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Reads the text of a file, or of standard input for `-`.
pub(crate) fn read_text(path: &Path) -> Result<String> {
    text::read(&*read(path)?).with_context(|| format!("can't read {}", name_of(path)))
}

/// Reads the exact bytes of a file, or of standard input for `-`.
pub(crate) fn read(path: &Path) -> Result<Vec<u8>> {
    let bytes = if path.as_os_str() == "-" {
        let mut bytes = Vec::new();
        stdin().read_to_end(&mut bytes).map(|_| bytes)
    } else {
        std::fs::read(path)
    };
    bytes.with_context(|| format!("can't read {}", name_of(path)))
}

/// How errors name a path that may be `-`.
pub(crate) fn name_of(path: &Path) -> Cow<'_, str> {
    if path.as_os_str() == "-" { "standard input".into() } else { path.to_string_lossy() }
}

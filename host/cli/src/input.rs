//! Reads and checks what the user gives to a command.

use anyhow::{Context, Result};

/// Checks a name before it becomes part of a URL.
pub(crate) fn check_name(what: &str, name: &str) -> Result<()> {
    let is_valid = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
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

/// Reads a file, or standard input for `-`.
pub(crate) fn read(path: &std::path::Path) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if path.as_os_str() == "-" {
        std::io::Read::read_to_end(&mut std::io::stdin().lock(), &mut bytes)
            .context("can't read standard input")?;
    } else {
        bytes = std::fs::read(path).with_context(|| format!("can't read {}", path.display()))?;
    }
    Ok(bytes)
}

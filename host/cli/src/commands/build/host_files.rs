//! Finds the host's files in a project's folder, so that its secrets stay out of the component.

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use toml_span::Value;

/// Whether a file has the usual name of a host's configuration.
pub(super) fn is_configuration(name: &str) -> bool {
    name.starts_with("pumphouse") && name.ends_with(".toml")
}

/// Returns the real paths of the files and folders that the configurations in a folder name.
pub(super) fn named_in(folder: &Path) -> Result<HashSet<PathBuf>> {
    let mut paths = HashSet::new();
    for file in fs::read_dir(folder)? {
        let file = file?;
        if !is_configuration(&file.file_name().to_string_lossy()) {
            continue;
        }

        let context = || format!("can't read {}, which may name secrets", file.path().display());
        let text = fs::read_to_string(file.path()).with_context(context)?;
        let configuration = toml_span::parse(&text).with_context(context)?;
        let named = find_paths(&configuration).into_iter();
        paths.extend(named.filter_map(|path| folder.join(path).canonicalize().ok()));
    }
    Ok(paths)
}

/// Reads any TOML instead of a valid configuration, because this build may lack its brokers.
fn find_paths<'a>(table: &'a Value<'_>) -> Vec<&'a str> {
    let mut paths = Vec::new();
    for (key, value) in table.as_table().into_iter().flatten() {
        let is_path = matches!(&*key.name, "file" | "state") || key.name.ends_with("_file");
        match value.as_str() {
            Some(path) if is_path => paths.push(path),
            _ => paths.extend(find_paths(value)),
        }
    }
    paths
}

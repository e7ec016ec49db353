//! Finds the files in a project's folder that belong to a Pumphouse host, such as its configuration
//! and its secrets. The build must not bundle them into the component.

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use ignore::Walk;
use pumphouse_contract::text;
use toml_span::Value;

/// Looks for host configurations among `files`. Returns the canonical paths of those
/// configurations, of their default state folders, and of the files and folders that they refer to.
pub(crate) fn find(files: Walk) -> Result<HashSet<PathBuf>> {
    let mut paths = Vec::new();
    for file in files.flatten() {
        let is_toml = file.path().extension().is_some_and(|extension| extension == "toml");
        if is_toml && file.path().is_file() {
            paths.extend(list_host_paths(file.path())?);
        }
    }
    Ok(paths.iter().filter_map(|path| path.canonicalize().ok()).collect())
}

/// Lists a configuration file, its default state folder, and the paths that it refers to. The list
/// is empty if the file isn't a host configuration.
fn list_host_paths(file: &Path) -> Result<Vec<PathBuf>> {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let has_host_name = name.starts_with("pumphouse");
    let bytes = fs::read(file).with_context(|| format!("can't read {}", file.display()))?;
    let unreadable = || format!("can't read {}, which may name secrets", file.display());

    // Other programs' files needn't be valid. But if this one looks like a host's, it must be.
    let text = match text::read(&*bytes) {
        Err(error) if has_host_name || String::from_utf8_lossy(&bytes).contains("tenants.") => {
            return Err(error).with_context(unreadable);
        }
        result => result.unwrap_or_default(),
    };
    let configuration = match toml_span::parse(&text) {
        Ok(toml) if has_host_name || has_handlers(&toml) => toml,
        Err(error) if has_host_name || text.contains("tenants.") => {
            return Err(error).with_context(unreadable);
        }
        Ok(_) | Err(_) => return Ok(Vec::new()),
    };

    let mut named = find_paths(&configuration);
    // `state` is the host's default state folder, unless it is a Python package.
    if !file.with_file_name("state/__init__.py").exists() {
        named.push("state");
    }
    Ok(named.into_iter().map(|path| file.with_file_name(path)).chain([file.to_owned()]).collect())
}

/// Whether some tenant in the file has handlers, which marks a host configuration. The key
/// `tenants` alone isn't enough, because an application's own settings may use it too.
fn has_handlers(toml: &Value<'_>) -> bool {
    let tenants = toml.pointer("/tenants").and_then(Value::as_table);
    tenants.is_some_and(|tenants| tenants.values().any(|tenant| tenant.has_key("handlers")))
}

/// Returns the values of all keys named `file`, `state` or `*_file`, at any depth. Doesn't use the
/// parser for configurations, which would refuse a file that uses a broker that this program was
/// compiled without.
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

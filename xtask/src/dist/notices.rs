//! Collects the licences of the third-party code in the program. `deny.toml` says which we accept.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde_json::Value;

use super::contents::FEATURES;
use crate::run::{cargo, output, root};

const INTRODUCTION: &str = "Pumphouse contains, or is built with, these crates from crates.io.
Their licence files follow the list. If a crate has none, its licence's standard text applies.
Some files are alternatives that we don't choose, or cover parts that the program doesn't contain.
";

const FILE_PREFIXES: [&str; 5] = ["COPYING", "COPYRIGHT", "LICEN", "NOTICE", "UNLICENSE"];

pub(super) fn collect() -> Result<String> {
    let mut lines = vec![INTRODUCTION.to_owned()];
    let mut sources_by_text: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for package in dependencies()? {
        let name = string(&package, "name")?;
        let (version, license) = (string(&package, "version")?, string(&package, "license")?);
        lines.push(format!("{name} {version}: {license}"));

        let folder = Path::new(string(&package, "manifest_path")?).with_file_name("");
        for file in license_files(&folder)? {
            let source = format!("{name}/{}", file.strip_prefix(&folder)?.display());
            sources_by_text.entry(read(&file)?).or_default().insert(source);
        }
    }

    let web_ui = read(&root().join("host/admin/ui/public/licenses.txt"))?;
    sources_by_text.entry(web_ui).or_default().insert("The web UI".to_owned());

    for (text, sources) in sources_by_text {
        lines.push(format!("\n{}", "=".repeat(80)));
        lines.extend(sources);
        lines.push(format!("\n{text}"));
    }
    Ok(lines.join("\n"))
}

/// Cargo's metadata of each third-party crate in the program. Build dependencies count, because
/// OpenSSL's source is one.
fn dependencies() -> Result<Vec<Value>> {
    let program = ["--locked", "--manifest-path=host/cli/Cargo.toml", "--features", FEATURES];
    let mut tree = cargo(&["tree", "--edges=no-dev", "--prefix=none", "--target=host-tuple"]);
    let tree = output(tree.args(program))?;
    // The metadata also lists crates that only tests use, so keep only those in the tree above.
    let mut metadata = cargo(&["metadata", "--format-version=1", "--filter-platform=host-tuple"]);
    let metadata: Value = serde_json::from_str(&output(metadata.args(program))?)?;

    let packages = metadata.get("packages").and_then(Value::as_array);
    let mut dependencies = Vec::new();
    for package in packages.context("cargo's metadata has no packages")? {
        let line = format!("\n{} v{}", string(package, "name")?, string(package, "version")?);
        let is_third_party = package.get("source").is_some_and(Value::is_string);
        if is_third_party && tree.contains(&line) {
            dependencies.push(package.clone());
        }
    }
    Ok(dependencies)
}

/// The licence files of a crate. Also searches its subfolders, where it may have a C library with
/// another licence.
fn license_files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let (path, name) = (entry.path(), entry.file_name().to_string_lossy().to_uppercase());
        let is_code = path.extension().is_some_and(|it| it == "rs" || it == "pm");
        if entry.file_type()?.is_dir() {
            files.extend(license_files(&path)?);
        } else if !is_code && FILE_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) {
            files.push(path);
        }
    }
    Ok(files)
}

fn read(path: &Path) -> Result<String> {
    let bytes = fs::read(path).with_context(|| format!("can't read {}", path.display()))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn string<'a>(package: &'a Value, key: &str) -> Result<&'a str> {
    package.get(key).and_then(Value::as_str).with_context(|| {
        format!("the crate {} has no {key}", package.get("name").unwrap_or(package))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn licences_are_found_in_subfolders_and_code_is_left_out() {
        let files = license_files(&root().join("host/admin")).unwrap();
        assert!(files.contains(&root().join("host/admin/ui/public/licenses.txt")), "{files:?}");
        // `notices.rs` starts like `NOTICE`, but must not count as a licence.
        assert!(license_files(&root().join("xtask/src")).unwrap().is_empty());
    }
}

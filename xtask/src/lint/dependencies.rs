//! Finds dependencies that the code of their package never names.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};
use serde_json::Value;

use crate::run::{cargo, output};

/// The package whose dependencies only enable features.
const FEATURES: &str = "pumphouse-features";

/// Fails if a package of this workspace has an unused dependency.
pub(super) fn check(workspace: &Path) -> Result<()> {
    let mut metadata = cargo(&["metadata", "--format-version=1", "--no-deps"]);
    let metadata: Value = serde_json::from_str(&output(metadata.current_dir(workspace))?)?;

    let mut unused = Vec::new();
    for package in list(&metadata, "packages") {
        if text(package, "name") == Some(FEATURES) {
            continue;
        }

        let manifest = Path::new(text(package, "manifest_path").context("a package has no path")?);
        let code = read_code(&manifest.with_file_name(""))?;
        for dependency in list(package, "dependencies") {
            let name = text(dependency, "rename").or(text(dependency, "name"));
            let name = name.context("a dependency has no name")?;
            if !is_used(name, &code) {
                unused.push(format!("{}: {name}", manifest.display()));
            }
        }
    }

    if !unused.is_empty() {
        bail!(
            "unused dependencies; remove them, or write `use NAME as _;` and say why:\n  {}",
            unused.join("\n  ")
        );
    }
    Ok(())
}

fn list<'a>(object: &'a Value, key: &str) -> impl Iterator<Item = &'a Value> {
    object.get(key).and_then(Value::as_array).into_iter().flatten()
}

fn text<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    object.get(key)?.as_str()
}

/// Joins all Rust files in and below the folder, and those that they include with `#[path]`.
fn read_code(folder: &Path) -> Result<String> {
    let context = || format!("can't read the code in {}", folder.display());

    let mut code = String::new();
    for entry in fs::read_dir(folder).with_context(context)? {
        let path = entry.with_context(context)?.path();
        if path.is_dir() {
            code += &read_code(&path)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).with_context(context)?;
            code += &read_included(folder, &text)?;
            code += &text;
        }
    }
    Ok(code)
}

/// The code of the modules that a file in this folder includes with `#[path]`.
fn read_included(folder: &Path, text: &str) -> Result<String> {
    let mut code = String::new();
    for path in text.lines().filter_map(|it| it.strip_prefix("#[path = \"")?.strip_suffix("\"]")) {
        code += &match path.strip_suffix("/mod.rs") {
            Some(module) => read_code(&folder.join(module))?,
            None => fs::read_to_string(folder.join(path)).context(path.to_owned())?,
        };
    }
    Ok(code)
}

/// Whether a path in the code starts with the dependency's name, or a `use` imports the whole
/// crate.
fn is_used(dependency: &str, code: &str) -> bool {
    let name = dependency.replace('-', "_");
    let is_word = |character: char| character.is_alphanumeric() || character == '_';

    code.match_indices(&name).any(|(start, _)| {
        let (before, after) = (&code[..start], &code[start + name.len()..]);
        let is_first = !before.trim_end_matches("::").ends_with(is_word);
        let is_import = before.ends_with("use ") && !after.starts_with(is_word);
        is_import || (is_first && after.starts_with("::"))
    })
}

#[cfg(test)]
mod tests {
    use super::is_used;

    #[test]
    fn a_path_or_an_import_uses_a_dependency() {
        for code in ["http_body::Frame", "f(::http_body::Frame)", "use http_body as _;"] {
            assert!(is_used("http-body", code), "{code}");
        }
    }

    #[test]
    fn a_similar_name_does_not_use_a_dependency() {
        for code in ["use http_body::Frame;", "my_http::get()", "crate::http::get()", "let http;"] {
            assert!(!is_used("http", code), "{code}");
        }
    }
}

//! Builds projects in JavaScript and TypeScript. The script `guests/javascript/build.js` does the work.

use std::fs;

use anyhow::Result;

use crate::bundle::Built;
use crate::guests::JAVASCRIPT_BUILDER;
use crate::project::Project;
use crate::script;

pub(crate) fn build(project: &Project) -> Result<Built> {
    let files: Vec<_> =
        JAVASCRIPT_BUILDER.iter().map(|&(path, text)| (installed_path(path), text)).collect();
    let mut built = script::build(project, "node", "build.js", &files)?;

    let sizes = fs::read(project.work_folder()?.join("package-sizes.json"))?;
    built.package_sizes = serde_json::from_slice(&sizes)?;
    Ok(built)
}

/// Returns where a file of the builder goes inside `.pumphouse/sdk`. Two files move up a level,
/// because users' projects refer to them there.
fn installed_path(path: &str) -> &str {
    match path {
        "sdk/pumphouse.d.ts" => "pumphouse.d.ts",
        "sdk/testing.js" => "testing.js",
        _ => path,
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// Without this test, a file that `build.rs` misses would be noticed only when a user builds.
    #[test]
    fn every_file_of_the_runtime_is_embedded() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../guests/javascript");
        for folder in ["build", "engine", "libraries", "platform", "sdk", "triggers", "wit"] {
            let entries = ignore::Walk::new(root.join(folder)).map(Result::unwrap);
            let files = entries.filter(|entry| entry.path().is_file());
            for entry in files.filter(|entry| entry.file_name() != "README.md") {
                let path = entry.path().strip_prefix(&root).unwrap();
                assert!(
                    JAVASCRIPT_BUILDER.iter().any(|(name, _)| Path::new(name) == path),
                    "{path:?}"
                );
            }
        }
    }
}

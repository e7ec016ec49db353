//! Makes the release's two npm packages. Both are named `pumphouse`, and contain the SDK's types.
//!
//! One has a version such as `0.1.0-linux-x64`. It contains the program for that platform, and
//! works alone. The other has the plain version, and is the one that users install from the
//! registry. It has each platform's package as an optional dependency, and starts the program that
//! npm has installed.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::{Map, Value, json};

use super::contents::{Contents, LICENSE, README, SUMMARY, VERSION, copy, copy_tracked, write};
use crate::run::{root, run};

/// The platforms of the release workflow, in Node's names.
const PLATFORMS: [&str; 3] = ["darwin-arm64", "linux-arm64", "linux-x64"];

pub(super) fn pack(contents: &Contents, staging: &Path, dist: &Path) -> Result<()> {
    let folder = staging.join("npm-program");
    contents.add_program(&folder.join("bin"))?;
    contents.add_licenses(&folder)?;
    let (os, cpu) = (contents.platform.node_os, contents.platform.node_cpu);
    let version = format!("{VERSION}-{os}-{cpu}");
    let mut fields = vec![("version", json!(version)), ("os", json!([os])), ("cpu", json!([cpu]))];
    if os == "linux" {
        fields.push(("libc", json!(["glibc"])));
    }
    pack_folder(&folder, fields, dist)?;

    let folder = staging.join("npm-launcher");
    copy(&root().join("xtask/dist/launcher.sh"), &folder.join("bin/pumphouse"))?;
    copy_tracked("", &["LICENSE-*"], &folder)?;
    let mut programs = Map::new();
    for platform in PLATFORMS {
        let package = format!("npm:pumphouse@{VERSION}-{platform}");
        programs.insert(format!("pumphouse-{platform}"), json!(package));
    }
    let mut fields = vec![("version", json!(VERSION)), ("optionalDependencies", json!(programs))];

    // This package has the name that handlers import, so it is their SDK in unit tests too.
    copy_tracked("guests/javascript/sdk", &["*.js", "node"], &folder)?;
    let sdk: Value =
        serde_json::from_str(include_str!("../../../guests/javascript/sdk/package.json"))?;
    fields.extend(["type", "exports", "imports"].map(|name| (name, json!(sdk.get(name)))));
    pack_folder(&folder, fields, dist)
}

fn pack_folder(folder: &Path, mut fields: Vec<(&str, Value)>, dist: &Path) -> Result<()> {
    fields.extend([
        ("name", json!("pumphouse")),
        ("description", json!(SUMMARY)),
        ("license", json!(LICENSE)),
        ("bin", json!({ "pumphouse": "bin/pumphouse" })),
        ("types", json!("index.d.ts")),
    ]);
    write(&folder.join("package.json"), &format!("{:#}\n", Value::from_iter(fields)))?;
    write(&folder.join("index.d.ts"), types()?)?;
    write(&folder.join("README.md"), README)?;

    let mut npm = Command::new("npm");
    run(npm.args(["pack", "--loglevel=warn", "--pack-destination"]).arg(dist).current_dir(folder))
}

/// The SDK's types, without the `declare module` around them. Projects have their own copy of that
/// declaration, and a second one would conflict with it.
fn types() -> Result<&'static str> {
    include_str!("../../../guests/javascript/sdk/pumphouse.d.ts")
        .strip_prefix("declare module \"pumphouse\" {\n")
        .and_then(|text| text.strip_suffix("}\n"))
        .context("pumphouse.d.ts must consist of one `declare module`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_types_are_a_module() {
        let types = types().unwrap();
        assert!(types.contains("export function ack()"));
        assert!(!types.contains("\n}"), "something follows the `declare module`");
    }
}

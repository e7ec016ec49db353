//! Reads the versions of a project's dependencies.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::list::Language;

/// The version of each package.
pub(crate) type Versions = BTreeMap<String, String>;

/// The pinned versions of a project's direct dependencies. For Rust, it also includes the indirect
/// ones.
pub(crate) fn pinned(language: &Language, project: &Path) -> Versions {
    let read = |name| fs::read_to_string(project.join(name)).expect("a list of dependencies");
    match language.folder {
        "python" => in_requirements(&read("requirements.txt")),
        "javascript" => in_package_lock(&read("package-lock.json")),
        "go" => in_go_mod(&read("go.mod")),
        _ => in_cargo_lock(&read("Cargo.lock")),
    }
}

fn in_requirements(text: &str) -> Versions {
    let pins = text.lines().filter_map(|line| line.split_once("=="));
    pins.map(|(name, version)| (name.to_owned(), version.to_owned())).collect()
}

fn in_package_lock(text: &str) -> Versions {
    let lock: Value = serde_json::from_str(text).expect("JSON");
    let packages = &lock["packages"];
    let pin = |name: &String| {
        let version = packages[format!("node_modules/{name}")]["version"].as_str();
        (name.clone(), version.expect("a version").to_owned())
    };
    packages[""]["dependencies"].as_object().expect("dependencies").keys().map(pin).collect()
}

/// Leaves out the modules of this repository, which have the version `v0.0.0`.
fn in_go_mod(text: &str) -> Versions {
    let pin = |line: &str| {
        let line = line.trim().trim_start_matches("require ");
        let (module, version) = line.split_once(' ')?;
        let is_pin = version.starts_with('v') && version != "v0.0.0" && !line.ends_with("indirect");
        is_pin.then(|| (module.to_owned(), version.to_owned()))
    };
    text.lines().filter_map(pin).collect()
}

fn in_cargo_lock(text: &str) -> Versions {
    let pin = |package: &str| {
        let mut values = package.split('"').skip(1).step_by(2).map(str::to_owned);
        values.next().zip(values.next())
    };
    text.split("[[package]]").skip(1).filter_map(pin).collect()
}

//! Copies pgmq's SQL and license from its crate, so that `src/provision.rs` can include them. The
//! crate offers the SQL only through its installer, which needs a second PostgreSQL client, sqlx.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::{env, fs};

/// The same as in `Cargo.toml`.
const VERSION: &str = "0.34.0-alpha.7";

/// Names the crate's folder, for builds that keep it in an unusual place.
const FOLDER_VARIABLE: &str = "PGMQ_CRATE_FOLDER";

const FILES: [(&str, &str); 3] = [
    ("src/install/embedded/sql", "pgmq.sql"),
    ("src/install/embedded", "pgmq.control"),
    (".", "LICENSE"),
];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=Cargo.toml");
    println!("cargo::rerun-if-env-changed={FOLDER_VARIABLE}");
    if !fs::read_to_string("Cargo.toml")?.contains(&format!("\"={VERSION}\"")) {
        return Err("build.rs and Cargo.toml name different versions of pgmq".into());
    }

    let folder =
        list_candidates(&env::current_dir()?).into_iter().find(|folder| has_crate(folder)).ok_or(
            format!("can't find the crate pgmq {VERSION}; set {FOLDER_VARIABLE} to its folder"),
        )?;

    // With copies, a cached build doesn't depend on where the crate was.
    let output = PathBuf::from(env::var("OUT_DIR")?);
    for (parent, name) in FILES {
        fs::write(output.join(name), fs::read(folder.join(parent).join(name))?)?;
    }
    Ok(())
}

/// Cargo doesn't tell a build script where a dependency is. `cargo metadata` would, but it ignores
/// the build's `--offline` and `--config`, and downloads every crate of the workspace.
fn list_candidates(own_folder: &Path) -> Vec<PathBuf> {
    let vendored = own_folder.ancestors().map(|folder| folder.join("vendor"));
    let siblings = own_folder.parent().map(Path::to_owned);

    let home = env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = home.or_else(|| Some(env::home_dir()?.join(".cargo")));
    let registries = home.and_then(|home| fs::read_dir(home.join("registry/src")).ok());
    let registries = registries.into_iter().flatten().filter_map(|entry| Some(entry.ok()?.path()));

    let parents = registries.chain(siblings).chain(vendored);
    let folders = parents.flat_map(|it| [it.join(format!("pgmq-{VERSION}")), it.join("pgmq")]);
    env::var_os(FOLDER_VARIABLE).map(PathBuf::from).into_iter().chain(folders).collect()
}

fn has_crate(folder: &Path) -> bool {
    let manifest = fs::read_to_string(folder.join("Cargo.toml")).unwrap_or_default();
    manifest.lines().any(|line| line == format!("version = \"{VERSION}\""))
}

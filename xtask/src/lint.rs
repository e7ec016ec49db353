//! Checks formatting, dependencies, lints, types and documentation, in all our languages.

mod c;
mod check;
mod dependencies;
mod go;
mod javascript;
mod python;
mod sources;
mod tools;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::thread;

use anyhow::{Result, ensure};

use self::check::{Check, report_failure, run_all};
use self::sources::Sources;
use crate::guests;
use crate::run::{cargo, join, root, run};

/// The commands that together check all of our Rust code: the folder, and cargo's arguments. They
/// select whole workspaces, because a single package would need its dependencies checked again,
/// with fewer features.
const CLIPPY: [(&str, &[&str]); 4] = [
    ("", &["--workspace", "--all-targets"]),
    ("", &["--workspace", "--no-default-features"]),
    ("guests", &["--target", guests::TARGET]),
    ("guests", &["--tests"]),
];
const DOC: [(&str, &[&str]); 2] =
    [("", &["--workspace"]), ("guests", &["--target", guests::TARGET])];
const DENY_WARNINGS: &str = "-Dwarnings";

/// Runs all checks. Every warning is an error.
pub(crate) fn lint() -> Result<()> {
    quick()?;

    guests::ensure_target()?;
    for (folder, arguments) in CLIPPY {
        let mut clippy = cargo(&["clippy"]);
        clippy.args(arguments).args(["--", DENY_WARNINGS]);
        run(clippy.current_dir(root().join(folder)))?;
    }
    for (folder, arguments) in DOC {
        let mut doc = cargo(&["doc", "--no-deps"]);
        doc.args(arguments).env("RUSTDOCFLAGS", DENY_WARNINGS).envs(clippy_variables());
        run(doc.current_dir(root().join(folder)))?;
    }
    Ok(())
}

/// The variables that `cargo clippy` sets. With them, `cargo doc` reuses our crates as Clippy has
/// checked them. If they are out of date, it only takes longer.
fn clippy_variables() -> [(&'static str, OsString); 2] {
    [
        (
            "RUSTC_WORKSPACE_WRAPPER",
            Path::new(env!("CARGO")).with_file_name("clippy-driver").into(),
        ),
        ("CLIPPY_ARGS", format!("{DENY_WARNINGS}__CLIPPY_HACKERY__").into()),
    ]
}

/// Runs the checks that compile no Rust, and reports the findings of all of them.
pub(crate) fn quick() -> Result<()> {
    let mut failed = install_tools();
    for workspace in workspaces() {
        failed.extend(report_failure("unused dependencies", dependencies::check(&workspace)));
    }

    let sources = Sources::list()?;
    let mut checks = formatters(&sources, false);
    checks.extend(javascript::linters(&sources)?);
    checks.extend(python::linters(&sources));
    checks.push(c::linter(&sources));
    failed.extend(run_all(checks));
    // Run the `go vet` checks one after another. Concurrent runs would each compile Go's standard
    // library.
    failed.extend(go::linters()?.into_iter().flat_map(|vet| run_all(vec![vet])));

    let advice = "`cargo xtask lint --fix` corrects the formatting";
    ensure!(failed.is_empty(), "these checks failed: {}; {advice}", failed.join(", "));
    Ok(())
}

/// Formats the code in all languages.
pub(crate) fn fix() -> Result<()> {
    let mut failed = install_tools();
    let sources = Sources::list()?;
    failed.extend(run_all(vec![python::import_sorter(&sources)]));
    failed.extend(run_all(formatters(&sources, true)));
    ensure!(failed.is_empty(), "these steps failed: {}", failed.join(", "));
    Ok(())
}

/// Installs the linters from npm and PyPI, and returns the names of the installers that failed. A
/// failure doesn't end the command, because the other languages can still be checked.
fn install_tools() -> Vec<&'static str> {
    thread::scope(|scope| {
        let npm = scope.spawn(|| report_failure("npm", tools::install_from_npm()));
        let pip = report_failure("pip", tools::install_from_pypi());
        join(npm).into_iter().chain(pip).collect()
    })
}

fn workspaces() -> [PathBuf; 2] {
    [root(), root().join("guests")]
}

/// Unless `writes` is set, the formatters only check.
fn formatters(sources: &Sources, writes: bool) -> Vec<Check> {
    let rust = workspaces().map(|workspace| {
        let mut format = cargo(&["fmt", "--all"]);
        format.args((!writes).then_some("--check")).current_dir(workspace);
        Check::from_command("cargo fmt", format)
    });
    let others = [javascript::formatter, python::formatter, go::formatter, c::formatter];
    rust.into_iter().chain(others.map(|formatter| formatter(sources, writes))).collect()
}

//! Checks formatting, dependencies, lints and documentation.

mod dependencies;

use anyhow::Result;

use crate::guests;
use crate::run::{cargo, root, run};

/// The commands that together check all of our code: the folder, and cargo's arguments.
const CLIPPY: [(&str, &[&str]); 4] = [
    ("", &["--workspace", "--all-targets"]),
    ("", &["--package", "pumphouse", "--no-default-features"]),
    ("guests", &["--target", guests::TARGET]),
    ("guests", &["--tests"]),
];
const DOC: [(&str, &[&str]); 2] =
    [("", &["--workspace"]), ("guests", &["--target", guests::TARGET])];

/// Runs all checks. Every warning is an error.
pub(crate) fn lint() -> Result<()> {
    quick()?;

    guests::ensure_target()?;
    for (folder, arguments) in CLIPPY {
        let mut clippy = cargo(&["clippy"]);
        clippy.args(arguments).args(["--", "-D", "warnings"]);
        run(clippy.current_dir(root().join(folder)))?;
    }
    for (folder, arguments) in DOC {
        let mut doc = cargo(&["doc", "--no-deps"]);
        doc.args(arguments).env("RUSTDOCFLAGS", "-D warnings");
        run(doc.current_dir(root().join(folder)))?;
    }
    Ok(())
}

/// Runs the checks that compile nothing.
pub(crate) fn quick() -> Result<()> {
    for workspace in [root(), root().join("guests")] {
        run(cargo(&["fmt", "--all", "--check"]).current_dir(&workspace))?;
        dependencies::check(&workspace)?;
    }
    Ok(())
}

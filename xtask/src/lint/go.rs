//! gofmt and `go vet`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use anyhow::Result;

use super::check::Check;
use super::sources::Sources;
use crate::cache::cache;
use crate::run::{recreate_folder, root};

pub(super) fn formatter(sources: &Sources, writes: bool) -> Check {
    Check::new("gofmt", "gofmt", &[if writes { "-w" } else { "-l" }])
        .args(sources.find("", &["go"]))
        .failing_on_output()
}

/// Leaves out `platform/`, the trigger for Lambda and the entry files. They compile only with the
/// standard library that `pumphouse build` makes.
pub(super) fn linters() -> Result<Vec<Check>> {
    // The trigger imports its packages by the paths that `pumphouse build` gives them.
    let module = recreate_folder("lint/go")?;
    fs::write(module.join("go.mod"), "module 0pumphouse\n\ngo 1.25\n")?;
    symlink(root().join("guests/go/triggers/cloud-run"), module.join("google"))?;
    let packages = ["./google", "./google/environment"];
    let vet_trigger = vet("go vet for Cloud Run", &module).args(packages);

    let tests = root().join("guests/go/tests");
    // This module imports the example, which links to the SDK.
    let sdk = [".", "orders", "orders/pumphouse", "orders/pumphouse/sqldriver"];
    let vet_sdk = vet("go vet for the SDK", &tests.join("sql")).args(sdk);
    let vet_probes = vet("go vet for the probes", &tests.join("probes")).args(["./..."]);
    Ok(vec![vet_sdk, vet_trigger, vet_probes])
}

fn vet(name: &'static str, module: &Path) -> Check {
    let mut vet = Check::new(name, "go", &["vet"])
        // The host passes addresses as numbers.
        .args(["-unsafeptr=false"])
        // The first run compiles the standard library, but needs only its types.
        .args(["-gcflags=all=-N -l -dwarf=false"]);
    vet.command.current_dir(module).env("GOOS", "wasip1").env("GOARCH", "wasm");
    vet.command.env("GOCACHE", cache().join("lint/go"));
    vet
}

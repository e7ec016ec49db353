//! Formats and lints our Go code, with gofmt and `go vet`.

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

/// The `go vet` checks for `guests/go`. They leave out `platform/`, the trigger for Lambda and the
/// entry files, because those compile only with the modified standard library that
/// `pumphouse build` makes.
pub(super) fn linters() -> Result<Vec<Check>> {
    // The trigger for Cloud Run imports its packages by the paths that `pumphouse build` gives
    // them. So vet it in a temporary module that has the same paths.
    let module = recreate_folder("lint/go")?;
    fs::write(module.join("go.mod"), "module 0pumphouse\n\ngo 1.25\n")?;
    symlink(root().join("guests/go/triggers/cloud-run"), module.join("google"))?;
    let packages = ["./google", "./google/environment"];
    let vet_trigger = vet("go vet for Cloud Run", &module).args(packages);

    let tests = root().join("guests/go/tests");
    // Vet the SDK from the module `tests/sql`. That module imports the example `orders`, whose
    // folder has a link to the SDK.
    let sdk = [".", "orders", "orders/pumphouse", "orders/pumphouse/sqldriver"];
    let vet_sdk = vet("go vet for the SDK", &tests.join("sql")).args(sdk);
    let vet_probes = vet("go vet for the probes", &tests.join("probes")).args(["./..."]);
    Ok(vec![vet_sdk, vet_trigger, vet_probes])
}

fn vet(name: &'static str, module: &Path) -> Check {
    let mut vet = Check::new(name, "go", &["vet"])
        // The host passes memory addresses as numbers, so our code must convert numbers to
        // pointers.
        .args(["-unsafeptr=false"])
        // Turn off optimizations and debug information. The first run compiles the standard
        // library, but needs only its types.
        .args(["-gcflags=all=-N -l -dwarf=false"]);
    vet.command.current_dir(module).env("GOOS", "wasip1").env("GOARCH", "wasm");
    vet.command.env("GOCACHE", cache().join("lint/go"));
    vet
}

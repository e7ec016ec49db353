//! Tests the host as a library.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test fails by panicking"
)]

#[allow(dead_code, reason = "shared with the tests of the sandbox")]
#[path = "../../../sandbox/tests/sandbox/common.rs"]
mod common;

mod components;
mod databases;
mod dropping;
mod readiness;
mod start;
mod tenant_costs;

/// A fake compiler that never finishes a compilation. The host also runs a compiler only to
/// *inspect* a component, and then passes 1 as the seventh argument. For that task, the script
/// prints a fixed answer that describes a small component.
fn endless_compiler() -> pumphouse_runtime::WorkerProgram {
    let no_bundle = r"A\0\0\0\0\0\0\0\0";
    let summary = r"A\013\0\0\0\0\0\0\0\0\0\0\0\001\377\377\377\177\0\0";
    let line =
        format!("[ $7 = 0 ] && exec sleep 600; cat > /dev/null; printf '{no_bundle}{summary}'");
    let arguments = ["-c", &line, "worker"].map(Into::into).into();
    pumphouse_runtime::WorkerProgram { path: "/bin/sh".into(), arguments }
}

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
mod readiness;
mod start;

/// Answers each inspection with the summary of a small component, but never finishes a compilation.
fn endless_compiler() -> pumphouse_runtime::WorkerProgram {
    let no_bundle = r"A\0\0\0\0\0\0\0\0";
    let summary = r"A\012\0\0\0\0\0\0\0\0\0\0\001\377\377\377\177\0\0";
    let line =
        format!("[ $7 = 0 ] && exec sleep 600; cat > /dev/null; printf '{no_bundle}{summary}'");
    let arguments = ["-c", &line, "worker"].map(Into::into).into();
    pumphouse_runtime::WorkerProgram { path: "/bin/sh".into(), arguments }
}

//! Formats and lints our C code, with clang-format and clang-tidy.

use super::check::Check;
use super::sources::Sources;
use super::tools::pip_program;

pub(super) fn formatter(sources: &Sources, writes: bool) -> Check {
    let options: &[&str] = if writes { &["-i"] } else { &["--dry-run", "-Werror"] };
    Check::new("clang-format", pip_program("clang-format"), options)
        .args(sources.find("", &["c", "h"]))
}

/// Lints the SDK and the examples, but not the test handlers, which have faults on purpose.
/// clang-tidy has no headers for WASI, so it doesn't see the code after `#ifdef __wasm__`.
pub(super) fn linter(sources: &Sources) -> Check {
    Check::new("clang-tidy", pip_program("clang-tidy"), &["--quiet"])
        .args(sources.find("guests/c/sdk", &["c"]))
        .args(sources.find("guests/c/examples", &["c"]))
        .args(["--", "-std=gnu11", "-Wall", "-Wextra", "-Iguests/c/sdk"])
        // The default mode takes several times as long.
        .args(["-Xclang", "-analyzer-config", "-Xclang", "mode=shallow"])
}

//! Attacks the host from inside real workers. This test program is both the host and its workers,
//! so the released program needs no switch for these tests.
//!
//! In most tests, the attacker has *escaped* from WebAssembly and controls its worker. The body of
//! each message then names an attack in `linux/escaped.rs`.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a panic in a helper fails the test"
)]
#![allow(unsafe_code, reason = "an escaped tenant makes raw system calls")]

#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod linux;

/// Other systems have no workers.
#[cfg(not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))))]
mod linux {
    pub(crate) fn main() -> std::process::ExitCode {
        libtest_mimic::run(&libtest_mimic::Arguments::from_args(), Vec::new()).exit_code()
    }
}

fn main() -> std::process::ExitCode {
    linux::main()
}

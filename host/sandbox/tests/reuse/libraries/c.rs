//! Tests what is specific to handlers in C.

use pumphouse_contract::{FaultKind, Outcome};

use super::Probe;

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn memory_errors_in_c_are_explained() {
    let probe = Probe::of("c").await;
    for (id, kind, text) in [
        ("buffer", FaultKind::Trap, "buffer overflow"),
        ("stack", FaultKind::Stack, "stack overflow"),
        ("pointer", FaultKind::Trap, "invalid pointer"),
    ] {
        let fault = probe.fault(id, "too long").await;
        assert!(fault.kind == kind && fault.detail.contains(text), "{fault:?}");
    }
}

/// The WASI adapter, which translates the C library's system calls, allocates its state at the
/// first `printf`. Later messages must not overwrite that state.
#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_reused_c_instance_keeps_printing() {
    let probe = Probe::of("c").await;
    for size in [1, 300_000, 1] {
        assert_eq!(probe.call("echo", &"x".repeat(size)).await.result, Ok(Outcome::Ack));
    }
}

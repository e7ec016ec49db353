//! Unique names, for tests that share a server.

use std::sync::atomic::{AtomicU64, Ordering};

/// A name that no other test of this process uses. Keeps the suffix `.fifo`, which SQS requires.
#[must_use]
pub fn unique(stem: &str) -> String {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let number = NEXT.fetch_add(1, Ordering::Relaxed);
    match stem.strip_suffix(".fifo") {
        Some(stem) => format!("{stem}-{number}.fifo"),
        None => format!("{stem}-{number}"),
    }
}

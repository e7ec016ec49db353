//! Attacks that use the clocks: reading them very often, and measuring how precise they are.

use std::time::{Instant, SystemTime, UNIX_EPOCH};

use crate::bindings::wasi::clocks::monotonic_clock::{now, resolution};
use crate::bindings::wasi::random::random::get_random_bytes;

pub(crate) fn ask(times: usize) {
    for _ in 0..times {
        std::hint::black_box((SystemTime::now(), Instant::now(), get_random_bytes(8)));
    }
}

/// The smallest steps of both clocks, and the resolution that the host claims, in nanoseconds. With
/// precise clocks, a handler could time its memory accesses, and so learn what other code has left
/// in the processor's caches.
pub(crate) fn steps() -> String {
    let (monotonic, wall) = (smallest_step(now), smallest_step(wall));
    format!("monotonic={monotonic} wall={wall} claimed={}", resolution())
}

fn wall() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    since.as_secs() * 1_000_000_000 + u64::from(since.subsec_nanos())
}

fn smallest_step(clock: impl Fn() -> u64) -> u64 {
    let mut smallest = u64::MAX;
    let mut before = clock();
    for _ in 0..20 {
        let mut after = clock();
        while after == before {
            after = clock();
        }
        smallest = smallest.min(after.abs_diff(before));
        before = after;
    }
    smallest
}

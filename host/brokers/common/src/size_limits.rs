//! The destinations' limits on the size of a message, which their operators can change.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

/// The limit of each destination of a connection. A running host checks its destinations again from
/// time to time. The open sinks share these values, so they see a changed limit.
#[derive(Debug, Default)]
pub struct SizeLimits(Mutex<HashMap<String, Arc<AtomicUsize>>>);

impl SizeLimits {
    /// Returns the destination's limit, which later updates change too.
    pub fn update(&self, destination: &str, max_bytes: usize) -> Arc<AtomicUsize> {
        let mut limits = self.0.lock();
        let limit = limits.entry(destination.to_owned()).or_default();
        limit.store(max_bytes, Ordering::Relaxed);
        limit.clone()
    }
}

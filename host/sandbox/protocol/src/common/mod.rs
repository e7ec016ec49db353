//! Helpers that both the supervisor and the workers use. They aren't part of the protocol.

mod clock;
mod os;
mod text;
mod token_cache;

pub use clock::{Stopwatch, as_nanos, monotonic_time, thread_cpu_time, truncate_to_millis};
pub use os::{OPEN_FILES, ThreadError, lower_thread_priority, set_batch_scheduling, spawn_thread};
pub use text::{escape, format_size};
pub use token_cache::TokenCache;

//! The runtime of the pumps and the plain consumers.

use std::future::Future;

use anyhow::Result;
use tokio::runtime::Builder;

/// Runs a future to its end, without waiting for the tasks that it spawned.
pub(crate) fn run<T>(measure: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = Builder::new_multi_thread().thread_name("bench-io").enable_all().build()?;
    let measured = runtime.block_on(measure);
    runtime.shutdown_background();
    measured
}

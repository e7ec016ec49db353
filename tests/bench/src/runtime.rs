//! The runtime and the clock of the hosts and the plain consumers.

use std::sync::Arc;

use anyhow::Result;
use pumphouse_contract::Clock;
use pumphouse_pump::SystemClock;
use tokio::runtime::{Builder, Runtime};

pub(crate) fn build() -> Result<Runtime> {
    Ok(Builder::new_multi_thread().thread_name("bench-io").enable_all().build()?)
}

/// Runs a future to its end, without waiting for the tasks that it spawned.
pub(crate) fn block_on<T>(future: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = build()?;
    let result = runtime.block_on(future);
    runtime.shutdown_background();
    result
}

pub(crate) fn clock() -> Arc<dyn Clock> {
    Arc::new(SystemClock::new())
}

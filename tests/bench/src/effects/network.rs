//! Simulates a server on another machine.

use std::time::Duration;

use anyhow::Result;
use pumphouse_test_brokers::DelayProxy;

/// Returns an address at which the server replies with this delay, until the runtime stops. Both
/// addresses are `HOST:PORT`.
pub(super) async fn add_delay(server: &str, delay: Duration) -> Result<String> {
    if delay.is_zero() {
        return Ok(server.to_owned());
    }
    Ok(DelayProxy::start(server, delay).await?.address.to_string())
}

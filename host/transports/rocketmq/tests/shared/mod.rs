//! Helpers for all tests with real servers.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_pump::SystemClock;
use pumphouse_rocketmq::RocketmqSettings;
pub(crate) use pumphouse_test_brokers::unique;
use pumphouse_test_brokers::{RocketMq, Setup};

/// Starts a server for a single test.
pub(crate) async fn own(setup: Setup) -> RocketMq {
    RocketMq::start(setup).await.expect("the server starts")
}

pub(crate) fn settings(namesrv: &str) -> RocketmqSettings {
    let mut settings =
        RocketmqSettings::new(vec![namesrv.to_owned()], Arc::new(SystemClock::new()));
    // The test machine is small and busy, so calls may take longer.
    settings.timeouts.admin = Duration::from_secs(30);
    settings
}

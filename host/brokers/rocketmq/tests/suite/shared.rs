//! Helpers for all tests with real servers.

use pumphouse_contract::{Delivery, ports::Source};
use pumphouse_rocketmq::Rocketmq;
use pumphouse_test_brokers::remoting::{call, code};
use pumphouse_test_support::request;
use std::sync::Arc;
use std::time::Duration;
use std::time::Instant;

use pumphouse_pump::SystemClock;
use pumphouse_rocketmq::RocketmqSettings;
pub(crate) use pumphouse_test_brokers::unique;
use pumphouse_test_brokers::{RocketMq, Setup};
use tokio::sync::OnceCell;

/// Starts a server for a single test.
pub(crate) async fn start_server(setup: Setup) -> RocketMq {
    RocketMq::start(setup).await.expect("the server starts")
}

/// A server with one broker. Tests that don't stop it share it.
pub(crate) async fn one_broker() -> &'static RocketMq {
    static SERVER: OnceCell<RocketMq> = OnceCell::const_new();
    SERVER.get_or_init(|| start_server(Setup::default())).await
}

/// A server with two brokers. Tests that don't stop it share it.
pub(crate) async fn two_brokers() -> &'static RocketMq {
    static SERVER: OnceCell<RocketMq> = OnceCell::const_new();
    SERVER.get_or_init(|| start_server(Setup::default().two_brokers())).await
}

pub(crate) fn settings(namesrv: &str) -> RocketmqSettings {
    let mut settings = RocketmqSettings::new(vec![namesrv.to_owned()]);
    // Brokers may be slow while other tests run.
    settings.timeouts.admin = Duration::from_secs(30);
    settings
}

/// Time limit for a message to arrive. Includes the broker's delay for redeliveries.
pub(crate) const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(60);

/// A lease that doesn't end during a test.
pub(crate) const LONG_LEASE: Duration = Duration::from_secs(60);

pub(crate) const WAIT: Duration = Duration::from_secs(2);

/// The next message. Fails if none arrives in time.
pub(crate) async fn receive_with_lease(source: &dyn Source, lease: Duration) -> Delivery {
    let until = Instant::now() + ARRIVAL_TIMEOUT;
    while Instant::now() < until {
        if let Some(got) = source.receive(request(1, WAIT, lease)).await.expect("a receive").pop() {
            return got;
        }
    }
    panic!("no message arrived");
}

pub(crate) async fn connect(namesrv: &str) -> Rocketmq {
    Rocketmq::connect(settings(namesrv), Arc::new(SystemClock::new())).await.expect("a connection")
}

/// Waits until the topic's route has this number of brokers.
pub(crate) async fn wait_for_route(server: &RocketMq, name: &str, brokers: usize) {
    let until = Instant::now() + ARRIVAL_TIMEOUT;
    loop {
        let fields = [("topic", name)];
        let response = call(&server.namesrv(), code::GET_ROUTEINFO_BY_TOPIC, &fields, &[]).await;
        let body = response.expect("an answer").body;
        let text = String::from_utf8_lossy(&body);
        if server.brokers().iter().filter(|broker| text.contains(*broker)).count() == brokers {
            return;
        }
        assert!(Instant::now() < until, "no route: {text}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

pub(crate) async fn receive_one(source: &dyn Source) -> Delivery {
    receive_with_lease(source, LONG_LEASE).await
}

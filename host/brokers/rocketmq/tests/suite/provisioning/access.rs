use std::sync::Arc;

use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::PublishError;
use pumphouse_pump::SystemClock;
use pumphouse_rocketmq::{Access, Kind, Provision, ProvisionError, Rocketmq};
use pumphouse_test_brokers::{RocketMq, Setup};

use super::common::*;

const KEY: &str = "pumphouse";
const SECRET: &str = "a secret of 16 or more";

async fn signed(server: &RocketMq, secret: &str) -> Rocketmq {
    let mut settings = settings(&server.namesrv());
    settings.access = Some(Access { key: KEY.into(), secret: secret.into() });
    Rocketmq::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection")
}

/// The correct key can create, publish and read. A missing or wrong key is denied, which isn't
/// retryable.
#[tokio::test]
async fn requests_are_signed() {
    let server = start_server(Setup::default().login(KEY, SECRET)).await;
    let name = unique("signed");
    let config = spec(&name, Kind::Normal, Provision::Create);
    for unauthorized in [connect(&server.namesrv()).await, signed(&server, "another secret").await]
    {
        let error = failure(&unauthorized, config.clone()).await;
        assert!(matches!(error, ProvisionError::Denied { .. }), "{error}");
        assert!(!error.to_string().contains(SECRET), "{error}");
        unauthorized.close().await;
    }
    // A client whose secret is replaced uses the new one.
    let rocketmq = signed(&server, "an old secret").await;
    failure(&rocketmq, config.clone()).await;
    rocketmq.set_access(&Access { key: format!("{KEY}\n"), secret: format!("{SECRET}\r\n") });
    let source = rocketmq.source(config).await.expect("created");
    let sink = rocketmq.sink(destination(&name, Kind::Normal, Provision::Validate)).await;
    let body = || Outgoing { body: "body ü".into(), ..Outgoing::default() };
    sink.expect("it fits").publish(body()).await.expect("published");
    let delivery = receive_one(source.as_ref()).await;
    assert_eq!(delivery.message.body, body().body);
    ack(source.as_ref(), &delivery).await;
    rocketmq.close().await;
    // Even without a key, the name server returns the topic's route.
    let unauthorized = connect(&server.namesrv()).await;
    let sink = unauthorized.sink(destination(&name, Kind::Normal, Provision::Assume)).await;
    let error = sink.expect("a sink").publish(body()).await.expect_err("denied");
    assert!(matches!(error, PublishError::Unavailable(..)), "{error}");
    unauthorized.close().await;
}

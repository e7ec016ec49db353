//! Tests acknowledging and releasing messages.

use std::time::{Duration, Instant};

use pumphouse_contract::ports::{Action, SettleFailure, Settlement};
use pumphouse_contract::{Count, Receipt};
use pumphouse_rocketmq::Kind;
use pumphouse_test_brokers::remoting::{RemotingProxy, code};
use pumphouse_test_support::within_a_minute;

use super::common::{
    ARRIVAL_TIMEOUT, Fixture, LONG_LEASE, count, receive_with_lease, request, server, settings,
    settle,
};

#[tokio::test]
async fn a_settlement_does_not_wait_for_a_poll() {
    let server = server().await;
    let proxy = RemotingProxy::start(&server).await.expect("a proxy");
    let mut settings = settings(&proxy.namesrv());
    settings.timeouts.poll_margin = Duration::from_secs(3_600);
    let fixture = Fixture::with(&server, settings, Kind::Normal, 2).await;
    drop(server);
    fixture.send("body").await;
    let got = fixture.receive_one().await;

    let poll = || fixture.source.receive(request(1, Duration::from_secs(3), LONG_LEASE));
    let start = Instant::now();
    assert!(poll().await.expect("a receive").is_empty());
    assert!(start.elapsed() >= Duration::from_secs(3), "{:?}", start.elapsed());

    proxy.reset();
    proxy.on(code::POP_MESSAGE).drop_before();
    let ack = async {
        assert!(proxy.wait_for(code::POP_MESSAGE, 1, ARRIVAL_TIMEOUT).await, "a pop");
        within_a_minute(fixture.ack(&got)).await;
    };
    tokio::select! {
        polled = poll() => panic!("the unanswered poll ended: {polled:?}"),
        () = ack => {}
    }
}

/// RocketMQ confirms an acknowledgement even if the receipt is old or the message was already
/// removed. Such an acknowledgement has no effect.
#[tokio::test]
async fn a_stale_acknowledgement_harms_nothing() {
    for kind in [Kind::Normal, Kind::Fifo] {
        let fixture = Fixture::open(kind).await;
        fixture.send("body").await;
        let stale = receive_with_lease(fixture.source.as_ref(), Duration::from_secs(1)).await;
        let got = receive_with_lease(fixture.source.as_ref(), Duration::from_secs(3)).await;
        fixture.ack(&stale).await;
        let again = fixture.receive_one().await;
        assert_eq!(count(&again), Count(2), "{kind:?}");
        for _ in 0..2 {
            fixture.ack(&again).await;
        }
        fixture.ack(&got).await;
        assert!(fixture.is_empty_for(Duration::from_secs(4)).await, "{kind:?}");
    }
}

/// On a normal topic, a release with an old receipt would create a second copy of the message.
#[tokio::test]
async fn a_release_after_the_lease_is_not_sent() {
    for kind in [Kind::Normal, Kind::Fifo] {
        let fixture = Fixture::open(kind).await;
        fixture.send("body").await;
        let lease = Duration::from_secs(1);
        let stale = receive_with_lease(fixture.source.as_ref(), lease).await;
        // Wait until the lease has ended for the source too. The source starts the lease when the
        // response arrives, which is later than the broker does. So the broker can redeliver the
        // message while the source still thinks that the lease is valid.
        tokio::time::sleep(lease).await;
        let got = fixture.receive_one().await;
        let release = Action::Release(Duration::ZERO);
        let error = settle(fixture.source.as_ref(), &stale, release).await.expect_err("stale");
        assert_eq!(error.failure, SettleFailure::Gone, "{kind:?}: {}", error.text);
        assert!(fixture.is_empty_for(Duration::from_secs(4)).await, "{kind:?}");
        fixture.ack(&got).await;
        assert!(fixture.is_empty_for(Duration::from_secs(4)).await, "{kind:?}");
    }
}

#[tokio::test]
async fn an_invalid_receipt_is_refused() {
    let fixture = Fixture::open(Kind::Normal).await;
    let settlement = Settlement { receipt: Receipt::from("x".to_owned()), action: Action::Remove };
    let response = fixture.source.settle(vec![settlement.clone()]).await.pop().expect("an answer");
    let error = response.expect_err("no receipt");
    assert_eq!((error.failure, error.settlement), (SettleFailure::Refused, settlement));
    assert!(fixture.source.settle(Vec::new()).await.is_empty());
}

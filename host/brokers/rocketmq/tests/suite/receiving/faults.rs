//! Tests receiving while requests or servers fail.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use pumphouse_contract::Count;
use pumphouse_contract::ports::{Action, ReceiveError, SettleFailure};
use pumphouse_rocketmq::Kind;
use pumphouse_test_brokers::remoting::{RemotingProxy, code};
use pumphouse_test_brokers::{RocketMq, Setup};
use pumphouse_test_support::within_a_minute;

use super::common::{
    ARRIVAL_TIMEOUT, Fixture, LONG_LEASE, count, open, receive_with_lease, receive_with_retries,
    request, send, server, settings, settle, start_server,
};

const SECOND: Duration = Duration::from_secs(1);

/// A source that is connected through a proxy.
pub(crate) async fn behind_proxy(kind: Kind) -> (Fixture, RemotingProxy) {
    let server = server().await;
    let proxy = RemotingProxy::start(&server).await.expect("a proxy");
    let fixture = connect_through(&server, &proxy, kind).await;
    (fixture, proxy)
}

async fn connect_through(server: &RocketMq, proxy: &RemotingProxy, kind: Kind) -> Fixture {
    Fixture::with(server, settings(&proxy.namesrv()), kind, 2).await
}

/// The response to the first pop is lost. The host doesn't know which of the eight queues that
/// message is in, but must still get each message exactly once.
#[tokio::test]
async fn a_fifo_message_is_redelivered_before_its_lease_ends_if_the_response_was_lost() {
    let server = server().await;
    let proxy = RemotingProxy::start(&server).await.expect("a proxy");
    for is_cancelled in [false, true] {
        let fixture = Fixture::with(&server, settings(&proxy.namesrv()), Kind::Fifo, 8).await;
        for queue in 0..8 {
            let id = format!("UNIQ_KEY\u{1}{queue}\u{2}");
            send(&fixture.brokers[0], &fixture.name, queue, &id, b"body", 0).await;
        }
        let lost = proxy.on(code::POP_MESSAGE).nth(1).drop_after();
        let receive = fixture.source.receive(request(1, SECOND, LONG_LEASE));
        let cancel = async {
            while lost.count() == 0 {
                tokio::time::sleep(SECOND / 20).await;
            }
            tokio::time::sleep(SECOND).await;
        };
        tokio::select! {
            response = within_a_minute(receive) => assert!(response.is_err()),
            () = cancel, if is_cancelled => {}
        }
        assert_eq!(lost.count(), 1);
        let mut ids = BTreeSet::new();
        for _ in 0..8 {
            let got = fixture.receive_one().await;
            assert_eq!(count(&got), Count(0), "it came back only after its lease");
            ids.insert(got.message.id.clone());
        }
        assert_eq!(ids.len(), 8, "{ids:?}");
        assert!(fixture.is_empty_for(SECOND).await);
    }
}

/// At shutdown, a pop may finish its wait and gets one more second. If the source gives up on it,
/// its message comes back with a higher count.
#[tokio::test]
async fn c_2_shutdown_abandons_an_unanswered_pop() {
    let (fixture, proxy) = behind_proxy(Kind::Normal).await;
    // The first receive also asks for the route.
    assert!(
        fixture
            .source
            .receive(request(1, Duration::ZERO, LONG_LEASE))
            .await
            .expect("nothing")
            .is_empty()
    );
    fixture.send("body").await;
    let lost = proxy.on(code::POP_MESSAGE).nth(1).drop_after();
    let start = Instant::now();
    let shut_down = async {
        while lost.count() == 0 {
            tokio::time::sleep(SECOND / 20).await;
        }
        fixture.source.interrupt();
    };
    let receive = fixture.source.receive(request(1, 2 * SECOND, 2 * SECOND));
    let (got, ()) = tokio::join!(receive, within_a_minute(shut_down));
    let error = got.expect_err("no answer");
    assert!(matches!(error, ReceiveError::Unavailable(..)) && lost.count() == 1, "{error}");
    assert!(error.to_string().contains("during shutdown"), "{error}");
    let elapsed = start.elapsed();
    assert!(elapsed >= 3 * SECOND, "{elapsed:?}");
    let again = fixture.receive_one().await;
    assert_eq!(count(&again), Count(1));
    fixture.ack(&again).await;
}

/// The client doesn't notice that its connection was closed, so the shutdown must end the pop.
/// Later calls work, because they use a new connection.
#[tokio::test]
async fn shutdown_abandons_a_pop_on_a_closed_connection() {
    for kind in [Kind::Normal, Kind::Fifo] {
        let (fixture, proxy) = behind_proxy(kind).await;
        let close = async {
            assert!(proxy.wait_for(code::POP_MESSAGE, 1, ARRIVAL_TIMEOUT).await, "a pop");
            tokio::time::sleep(SECOND / 5).await;
            proxy.network().disconnect().await;
            fixture.source.interrupt();
        };
        let (got, ()) =
            tokio::join!(fixture.source.receive(request(1, 2 * SECOND, LONG_LEASE)), close);
        let error = got.expect_err("no answer");
        assert!(matches!(error, ReceiveError::Unavailable(..)), "{error}");
        assert!(error.to_string().contains("during shutdown"), "{error}");
        fixture.send("body").await;
        let got = fixture.receive_one().await;
        fixture.ack(&got).await;
    }
}

/// C-9: repeating an acknowledgement is harmless.
#[tokio::test]
async fn c_9_an_unconfirmed_acknowledgement_can_be_retried() {
    for kind in [Kind::Normal, Kind::Fifo] {
        let (fixture, proxy) = behind_proxy(kind).await;
        fixture.send("body").await;
        let got = receive_with_lease(fixture.source.as_ref(), 15 * SECOND).await;
        let lost = proxy.on(code::ACK_MESSAGE).nth(1).drop_after();
        let error = settle(fixture.source.as_ref(), &got, Action::Remove).await;
        let error = error.expect_err("no answer");
        assert!(error.failure == SettleFailure::Retry && lost.count() == 1, "{}", error.text);
        fixture.ack(&got).await;
        assert!(fixture.is_empty_for(15 * SECOND).await, "{kind:?}");
    }
}

/// C-4: on a normal topic, a second release would create a second copy of the message. On a FIFO
/// topic, it's harmless.
#[tokio::test]
async fn c_4_an_unconfirmed_release_does_not_duplicate_the_message() {
    for (kind, failure) in [(Kind::Normal, SettleFailure::Gone), (Kind::Fifo, SettleFailure::Retry)]
    {
        let (fixture, proxy) = behind_proxy(kind).await;
        fixture.send("body").await;
        let got = receive_with_lease(fixture.source.as_ref(), 20 * SECOND).await;
        let release = Action::Release(Duration::ZERO);
        let lost = proxy.on(code::CHANGE_MESSAGE_INVISIBLETIME).nth(1).drop_after();
        let error = settle(fixture.source.as_ref(), &got, release).await.expect_err("no answer");
        assert!(error.failure == failure && lost.count() == 1, "{}", error.text);
        let repeated = settle(fixture.source.as_ref(), &got, release).await;
        assert_eq!(
            repeated.map_err(|it| it.failure).err(),
            (kind == Kind::Normal).then_some(SettleFailure::Gone)
        );
        let again = fixture.receive_one().await;
        assert_eq!(count(&again), Count(1), "{kind:?}");
        assert!(fixture.is_empty_for(4 * SECOND).await, "{kind:?}");
        fixture.ack(&again).await;
    }
}

#[tokio::test]
async fn a_failed_settlement_is_reported_and_can_be_retried() {
    let (fixture, proxy) = behind_proxy(Kind::Normal).await;
    fixture.send("body").await;
    let got = fixture.receive_one().await;
    let release = Action::Release(Duration::ZERO);
    for (request_code, action) in
        [(code::ACK_MESSAGE, Action::Remove), (code::CHANGE_MESSAGE_INVISIBLETIME, release)]
    {
        for (response, failure) in [
            (code::SYSTEM_BUSY, SettleFailure::Retry),
            (code::SERVICE_NOT_AVAILABLE, SettleFailure::Retry),
            (code::TOPIC_NOT_EXIST, SettleFailure::Gone),
            // NO_MESSAGE
            (208, SettleFailure::Gone),
            (code::NO_PERMISSION, SettleFailure::Refused),
            (code::MESSAGE_ILLEGAL, SettleFailure::Refused),
        ] {
            let rule = proxy.on(request_code).times(1).answer(response, "scripted error");
            let error = settle(fixture.source.as_ref(), &got, action).await.expect_err("refused");
            assert_eq!(error.failure, failure, "{request_code} {response}: {}", error.text);
            assert_eq!(error.settlement.receipt, got.receipt);
            assert!(error.text.contains("scripted error") && rule.count() == 1, "{}", error.text);
        }
    }
    fixture.ack(&got).await;
    assert!(fixture.is_empty_for(3 * SECOND).await);
}

/// Error codes must not look like an answer without messages.
#[tokio::test]
async fn a_refused_pop_is_an_error() {
    let (fixture, proxy) = behind_proxy(Kind::Normal).await;
    for (response, label) in [
        (code::SYSTEM_BUSY, "unavailable"),
        // POLLING_FULL
        (209, "unavailable"),
        (code::SYSTEM_ERROR, "unavailable"),
        (code::NO_PERMISSION, "denied"),
        (code::TOPIC_NOT_EXIST, "missing"),
        (code::SUBSCRIPTION_GROUP_NOT_EXIST, "missing"),
        // SUBSCRIPTION_PARSE_FAILED
        (23, "other"),
    ] {
        let _rule = proxy.on(code::POP_MESSAGE).times(1).answer(response, "scripted error");
        let error =
            fixture.source.receive(request(1, SECOND, LONG_LEASE)).await.expect_err("refused");
        assert!(error.label() == label && error.to_string().contains("scripted error"), "{error}");
    }
    // If the broker ends each wait immediately, the source pauses between its requests.
    let _rule = proxy.on(code::POP_MESSAGE).answer(code::POLLING_TIMEOUT, "");
    proxy.reset();
    let start = Instant::now();
    while start.elapsed() < SECOND {
        assert!(
            fixture
                .source
                .receive(request(1, SECOND, LONG_LEASE))
                .await
                .expect("a receive")
                .is_empty()
        );
    }
    assert!(proxy.count(code::POP_MESSAGE) <= 11, "{}", proxy.count(code::POP_MESSAGE));
}

#[tokio::test]
async fn messages_and_counts_survive_a_broker_restart() {
    let mut server = start_server(Setup::default().save_timers()).await;
    let proxy = RemotingProxy::start(&server).await.expect("a proxy");
    let fixtures = [
        connect_through(&server, &proxy, Kind::Normal).await,
        connect_through(&server, &proxy, Kind::Fifo).await,
    ];
    let mut leased = Vec::new();
    for fixture in &fixtures {
        fixture.send("body").await;
        let first = fixture.receive_one().await;
        fixture.release(&first, Duration::ZERO).await;
        leased.push(receive_with_lease(fixture.source.as_ref(), 4 * SECOND).await);
    }
    // Wait until the counts are on disk. The broker saves FIFO counts and offsets ten seconds after
    // its start, and then every five seconds.
    tokio::time::sleep(12 * SECOND).await;
    server.kill_broker(0);
    for (fixture, got) in fixtures.iter().zip(&leased) {
        let error = within_a_minute(fixture.source.receive(request(1, SECOND, LONG_LEASE)))
            .await
            .expect_err("unavailable");
        assert!(matches!(error, ReceiveError::Unavailable(..)), "{error}");
        let error =
            settle(fixture.source.as_ref(), got, Action::Remove).await.expect_err("unavailable");
        assert_eq!(error.failure, SettleFailure::Retry, "{}", error.text);
    }
    server.restart_broker(0).await.expect("it starts");
    for fixture in &fixtures {
        let got = receive_with_retries(fixture.source.as_ref(), LONG_LEASE, 60 * SECOND).await;
        assert!(count(&got) >= Count(2), "{:?}", count(&got));
        let until = Instant::now() + ARRIVAL_TIMEOUT;
        while settle(fixture.source.as_ref(), &got, Action::Remove).await.is_err() {
            assert!(Instant::now() < until, "acknowledgements keep failing");
            tokio::time::sleep(SECOND / 5).await;
        }
    }
}

#[tokio::test]
async fn a_known_route_outlives_its_name_server() {
    let mut server = start_server(Setup::default()).await;
    let namesrv = server.namesrv();
    let fixture = Fixture::on(&server, &namesrv, Kind::Normal).await;
    fixture.send("one").await;
    let got = fixture.receive_one().await;
    server.kill_namesrv();
    fixture.ack(&got).await;
    fixture.send("two").await;
    let got = fixture.receive_one().await;
    fixture.ack(&got).await;
    let other = open(&fixture.rocketmq, "not-asked-yet", Kind::Normal).await;
    let error =
        within_a_minute(other.receive(request(1, SECOND, LONG_LEASE))).await.expect_err("no route");
    assert!(matches!(error, ReceiveError::Unavailable(..)), "{error}");
    server.restart_namesrv().await.expect("it starts");
    let error = other.receive(request(1, SECOND, LONG_LEASE)).await.expect_err("no such topic");
    assert!(matches!(error, ReceiveError::Missing(..)), "{error}");
}

/// Closing is fast even if a pop is waiting or the broker is down.
#[tokio::test]
async fn a_close_takes_less_than_5_s() {
    let mut server = start_server(Setup::default()).await;
    for kill in [false, true] {
        let namesrv = server.namesrv();
        let fixture = Fixture::on(&server, &namesrv, Kind::Normal).await;
        fixture.send("body").await;
        let got = fixture.receive_one().await;
        fixture.ack(&got).await;
        let source = fixture.source.clone();
        let poll =
            tokio::spawn(async move { source.receive(request(1, 5 * SECOND, LONG_LEASE)).await });
        tokio::time::sleep(SECOND / 2).await;
        if kill {
            server.kill_broker(0);
            server.kill_namesrv();
        }
        // Measure real time, because the client's deadline ignores Tokio's paused time.
        let start = Instant::now();
        fixture.rocketmq.close().await;
        assert!(start.elapsed() < 5 * SECOND, "{:?}", start.elapsed());

        let polled = within_a_minute(poll).await;
        let _ = polled.expect("no panic");
        assert!(fixture.source.receive(request(1, SECOND, LONG_LEASE)).await.is_err());
    }
}

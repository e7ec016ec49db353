use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use pumphouse_contract::Count;
use pumphouse_contract::ports::{Action, ReceiveError, SettleFailure};
use pumphouse_rocketmq::Kind;
use pumphouse_test_brokers::remoting::{RemotingProxy, code};
use pumphouse_test_brokers::{RocketMq, Setup};

use crate::common::{
    LONG, Room, SOON, ask, count, one, open, own, patiently, send, server, settings, settle,
};

const SECOND: Duration = Duration::from_secs(1);

/// A source that is connected through a proxy.
async fn behind_proxy(kind: Kind) -> (Room, RemotingProxy) {
    let server = server().await;
    let proxy = RemotingProxy::start(&server).await.expect("a proxy");
    let room = through(&server, &proxy, kind).await;
    (room, proxy)
}

async fn through(server: &RocketMq, proxy: &RemotingProxy, kind: Kind) -> Room {
    Room::with(server, settings(&proxy.namesrv()), kind, 2).await
}

/// C-6: a receive, a release and an acknowledgement need one request each.
#[tokio::test]
async fn c_6_each_of_them_is_one_request() {
    for kind in [Kind::Normal, Kind::Fifo] {
        let (room, proxy) = behind_proxy(kind).await;
        // The first receive also asks for the route.
        assert!(
            room.source.receive(ask(1, Duration::ZERO, LONG)).await.expect("nothing").is_empty()
        );
        room.send("body").await;
        proxy.reset();
        let got = room.source.receive(ask(1, SECOND, LONG)).await.expect("a receive");
        room.release(&got[0], Duration::ZERO).await;
        let counted = [(code::POP_MESSAGE, 1), (code::CHANGE_MESSAGE_INVISIBLETIME, 1)];
        assert_eq!(proxy.counts(), counted.into(), "{kind:?}");
        let again = room.one().await;
        proxy.reset();
        room.ack(&again).await;
        assert_eq!(proxy.counts(), [(code::ACK_MESSAGE, 1)].into(), "{kind:?}");
    }
}

/// C-2: the broker delivered the messages in the lost answer, so their count increases.
#[tokio::test]
async fn c_2_a_pop_whose_answer_was_lost_is_counted() {
    for kind in [Kind::Normal, Kind::Fifo] {
        let (room, proxy) = behind_proxy(kind).await;
        room.send("body").await;
        let lost = proxy.on(code::POP_MESSAGE).nth(1).drop_after();
        let error = room.source.receive(ask(1, SECOND, 2 * SECOND)).await.expect_err("no answer");
        assert!(matches!(error, ReceiveError::Unavailable(..)) && lost.count() == 1, "{error}");
        let got = room.one().await;
        assert_eq!(count(&got), Count(1), "{kind:?}");
        room.ack(&got).await;
        assert!(room.is_empty_for(3 * SECOND).await, "{kind:?}");
    }
}

/// The host doesn't know which queue the lost message is in, and gets each message once.
#[tokio::test]
async fn a_fifo_message_comes_again_within_seconds_if_its_answer_was_lost() {
    let server = server().await;
    let proxy = RemotingProxy::start(&server).await.expect("a proxy");
    for is_cancelled in [false, true] {
        let room = Room::with(&server, settings(&proxy.namesrv()), Kind::Fifo, 8).await;
        for queue in 0..8 {
            let id = format!("UNIQ_KEY\u{1}{queue}\u{2}");
            send(&room.brokers[0], &room.name, queue, &id, b"body", 0).await;
        }
        let lost = proxy.on(code::POP_MESSAGE).nth(1).drop_after();
        let receive = room.source.receive(ask(1, SECOND, LONG));
        let limit = if is_cancelled { SECOND } else { SOON };
        let answer = tokio::time::timeout(limit, receive).await;
        assert!(answer.map_or(is_cancelled, |it| it.is_err()) && lost.count() == 1);
        let (start, mut ids) = (Instant::now(), BTreeSet::new());
        for _ in 0..8 {
            let got = room.one().await;
            assert_eq!(count(&got), Count(0));
            ids.insert(got.message.id.clone());
        }
        assert!(ids.len() == 8 && start.elapsed() < 10 * SECOND, "{ids:?}, {:?}", start.elapsed());
        assert!(room.is_empty_for(SECOND).await);
    }
}

/// At shutdown, a pop may finish its wait and gets one more second. Its message comes back with a higher count.
#[tokio::test]
async fn c_2_a_pop_without_an_answer_is_given_up_in_a_hurry() {
    let (room, proxy) = behind_proxy(Kind::Normal).await;
    // The first receive also asks for the route.
    assert!(room.source.receive(ask(1, Duration::ZERO, LONG)).await.expect("nothing").is_empty());
    room.send("body").await;
    let lost = proxy.on(code::POP_MESSAGE).nth(1).drop_after();
    let begun = Instant::now();
    let hurry = async {
        tokio::time::sleep(SECOND / 2).await;
        room.source.interrupt();
    };
    let (got, ()) = tokio::join!(room.source.receive(ask(1, 2 * SECOND, 2 * SECOND)), hurry);
    let error = got.expect_err("no answer");
    assert!(matches!(error, ReceiveError::Unavailable(..)) && lost.count() == 1, "{error}");
    // Without a shutdown, it takes 10 s.
    let took = begun.elapsed();
    assert!((3 * SECOND..7 * SECOND).contains(&took), "{took:?}");
    let again = room.one().await;
    assert_eq!(count(&again), Count(1));
    room.ack(&again).await;
}

/// Later calls work, because they use a new connection.
#[tokio::test]
async fn a_pop_of_a_closed_connection_is_given_up_in_a_hurry() {
    for kind in [Kind::Normal, Kind::Fifo] {
        let (room, proxy) = behind_proxy(kind).await;
        let begun = Instant::now();
        let close = async {
            assert!(proxy.wait_for(code::POP_MESSAGE, 1, SOON).await, "a pop");
            tokio::time::sleep(SECOND / 5).await;
            proxy.network().disconnect().await;
            room.source.interrupt();
        };
        let (got, ()) = tokio::join!(room.source.receive(ask(1, 2 * SECOND, LONG)), close);
        assert!(matches!(got, Err(ReceiveError::Unavailable(..))), "{got:?}");
        assert!(begun.elapsed() < 7 * SECOND, "{kind:?}: {:?}", begun.elapsed());
        room.send("body").await;
        let got = room.one().await;
        room.ack(&got).await;
    }
}

/// C-9: repeating an acknowledgement is harmless.
#[tokio::test]
async fn c_9_a_lost_acknowledgement_is_asked_again() {
    for kind in [Kind::Normal, Kind::Fifo] {
        let (room, proxy) = behind_proxy(kind).await;
        room.send("body").await;
        let got = one(room.source.as_ref(), 15 * SECOND).await;
        let lost = proxy.on(code::ACK_MESSAGE).nth(1).drop_after();
        let unsettled = settle(room.source.as_ref(), &got, Action::Ack).await;
        let unsettled = unsettled.expect_err("no answer");
        assert!(
            unsettled.failure == SettleFailure::Retry && lost.count() == 1,
            "{}",
            unsettled.text
        );
        room.ack(&got).await;
        assert!(room.is_empty_for(15 * SECOND).await, "{kind:?}");
    }
}

/// C-4: on a normal topic, a second release would create a second copy of the message. On a FIFO topic, it's harmless.
#[tokio::test]
async fn c_4_a_lost_release_brings_the_message_once() {
    for (kind, failure) in [(Kind::Normal, SettleFailure::Gone), (Kind::Fifo, SettleFailure::Retry)]
    {
        let (room, proxy) = behind_proxy(kind).await;
        room.send("body").await;
        let got = one(room.source.as_ref(), 20 * SECOND).await;
        let release = Action::Release(Duration::ZERO);
        let lost = proxy.on(code::CHANGE_MESSAGE_INVISIBLETIME).nth(1).drop_after();
        let unsettled = settle(room.source.as_ref(), &got, release).await.expect_err("no answer");
        assert!(unsettled.failure == failure && lost.count() == 1, "{}", unsettled.text);
        let repeated = settle(room.source.as_ref(), &got, release).await;
        assert_eq!(
            repeated.map_err(|it| it.failure).err(),
            (kind == Kind::Normal).then_some(SettleFailure::Gone)
        );
        let again = room.one().await;
        assert_eq!(count(&again), Count(1), "{kind:?}");
        assert!(room.is_empty_for(4 * SECOND).await, "{kind:?}");
        room.ack(&again).await;
    }
}

#[tokio::test]
async fn a_failed_settlement_is_told_and_can_be_asked_again() {
    let (room, proxy) = behind_proxy(Kind::Normal).await;
    room.send("body").await;
    let got = room.one().await;
    let release = Action::Release(Duration::ZERO);
    for (request, action) in
        [(code::ACK_MESSAGE, Action::Ack), (code::CHANGE_MESSAGE_INVISIBLETIME, release)]
    {
        for (answer, failure) in [
            (code::SYSTEM_BUSY, SettleFailure::Retry),
            (code::SERVICE_NOT_AVAILABLE, SettleFailure::Retry),
            (code::TOPIC_NOT_EXIST, SettleFailure::Gone),
            (208, SettleFailure::Gone),
            (code::NO_PERMISSION, SettleFailure::Refused),
            (code::MESSAGE_ILLEGAL, SettleFailure::Refused),
        ] {
            let rule = proxy.on(request).times(1).answer(answer, "as told");
            let unsettled = settle(room.source.as_ref(), &got, action).await.expect_err("refused");
            assert_eq!(unsettled.failure, failure, "{request} {answer}: {}", unsettled.text);
            assert_eq!(unsettled.settlement.receipt, got.receipt);
            assert!(unsettled.text.contains("as told") && rule.count() == 1, "{}", unsettled.text);
        }
    }
    room.ack(&got).await;
    assert!(room.is_empty_for(3 * SECOND).await);
}

/// Error codes must not look like an answer without messages.
#[tokio::test]
async fn a_refused_pop_is_told() {
    let (room, proxy) = behind_proxy(Kind::Normal).await;
    for (answer, label) in [
        (code::SYSTEM_BUSY, "unavailable"),
        (209, "unavailable"),
        (code::SYSTEM_ERROR, "unavailable"),
        (code::NO_PERMISSION, "denied"),
        (code::TOPIC_NOT_EXIST, "missing"),
        (code::SUBSCRIPTION_GROUP_NOT_EXIST, "missing"),
        (23, "other"),
    ] {
        let _rule = proxy.on(code::POP_MESSAGE).times(1).answer(answer, "as told");
        let error = room.source.receive(ask(1, SECOND, LONG)).await.expect_err("refused");
        assert!(error.label() == label && error.to_string().contains("as told"), "{error}");
    }
    // If the broker ends each wait immediately, the source pauses between its requests.
    let _rule = proxy.on(code::POP_MESSAGE).answer(code::POLLING_TIMEOUT, "");
    proxy.reset();
    let begun = Instant::now();
    while begun.elapsed() < SECOND {
        assert!(room.source.receive(ask(1, SECOND, LONG)).await.expect("a receive").is_empty());
    }
    assert!(proxy.count(code::POP_MESSAGE) <= 11, "{}", proxy.count(code::POP_MESSAGE));
}

/// The messages and their counts are still there after the restart.
#[tokio::test]
async fn a_broker_that_is_killed_and_comes_back_has_everything() {
    let mut server = own(Setup::default()).await;
    let proxy = RemotingProxy::start(&server).await.expect("a proxy");
    let rooms =
        [through(&server, &proxy, Kind::Normal).await, through(&server, &proxy, Kind::Fifo).await];
    let mut held = Vec::new();
    for room in &rooms {
        room.send("body").await;
        let first = room.one().await;
        room.release(&first, Duration::ZERO).await;
        held.push(one(room.source.as_ref(), 4 * SECOND).await);
    }
    // The broker saves FIFO counts and offsets ten seconds after its start, and then every five seconds.
    tokio::time::sleep(12 * SECOND).await;
    server.kill_broker(0);
    for (room, got) in rooms.iter().zip(&held) {
        let begun = Instant::now();
        let error = room.source.receive(ask(1, SECOND, LONG)).await.expect_err("away");
        assert!(matches!(error, ReceiveError::Unavailable(..)), "{error}");
        assert!(begun.elapsed() < 10 * SECOND, "{:?}", begun.elapsed());
        let unsettled = settle(room.source.as_ref(), got, Action::Ack).await.expect_err("away");
        assert_eq!(unsettled.failure, SettleFailure::Retry, "{}", unsettled.text);
    }
    server.restart_broker(0).await.expect("it starts");
    for room in &rooms {
        let got = patiently(room.source.as_ref(), LONG, 60 * SECOND).await;
        assert!(count(&got) >= Count(2), "{:?}", count(&got));
        let until = Instant::now() + SOON;
        while settle(room.source.as_ref(), &got, Action::Ack).await.is_err() {
            assert!(Instant::now() < until, "no acknowledgement is taken");
            tokio::time::sleep(SECOND / 5).await;
        }
    }
}

#[tokio::test]
async fn a_known_route_outlives_its_name_server() {
    let mut server = own(Setup::default()).await;
    let namesrv = server.namesrv();
    let room = Room::on(&server, &namesrv, Kind::Normal).await;
    room.send("one").await;
    let got = room.one().await;
    server.kill_namesrv();
    room.ack(&got).await;
    room.send("two").await;
    let got = room.one().await;
    room.ack(&got).await;
    let other = open(&room.rocketmq, "not-asked-yet", Kind::Normal).await;
    let begun = Instant::now();
    let error = other.receive(ask(1, SECOND, LONG)).await.expect_err("no route");
    assert!(matches!(error, ReceiveError::Unavailable(..)), "{error}");
    assert!(begun.elapsed() < 12 * SECOND, "{:?}", begun.elapsed());
    server.restart_namesrv().await.expect("it starts");
    let error = other.receive(ask(1, SECOND, LONG)).await.expect_err("no such topic");
    assert!(matches!(error, ReceiveError::Missing(..)), "{error}");
}

/// Closing is fast even if a pop is waiting or the broker is down.
#[tokio::test]
async fn a_close_takes_less_than_5_s() {
    for kill in [false, true] {
        let mut server = own(Setup::default()).await;
        let namesrv = server.namesrv();
        let room = Room::on(&server, &namesrv, Kind::Normal).await;
        room.send("body").await;
        let got = room.one().await;
        room.ack(&got).await;
        let source = room.source.clone();
        let poll = tokio::spawn(async move { source.receive(ask(1, 5 * SECOND, LONG)).await });
        tokio::time::sleep(SECOND / 2).await;
        if kill {
            server.kill_broker(0);
            server.kill_namesrv();
        }
        let begun = Instant::now();
        room.rocketmq.close().await;
        assert!(begun.elapsed() < 5 * SECOND, "{:?}", begun.elapsed());
        let polled = tokio::time::timeout(12 * SECOND, poll).await.expect("it ends");
        let _ = polled.expect("no panic");
        assert!(room.source.receive(ask(1, SECOND, LONG)).await.is_err());
    }
}

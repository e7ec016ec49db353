//! Hosts that join, leave and go silent.

use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_broker_common::MemoryBookmark;
use pumphouse_contract::Count;
use pumphouse_contract::ports::{Action, SettleFailure, Settlement, Source};
use pumphouse_test_support::{
    ack, body, count, eventually, eventually_some, release, settle, within_a_minute,
};
use serde_json::json;
use tokio::time::{sleep, timeout};

use crate::common::{
    Host, KEYS, PROTOCOLS, SECOND, Setup, assert_idle, assert_says, depth, next, open, poll,
    server, take,
};

async fn with_each_protocol(partitions: u32, test: impl AsyncFn(Setup)) {
    let run =
        async |protocol| test(Setup { protocol, ..Setup::with_partitions(partitions).await }).await;
    tokio::join!(run(PROTOCOLS[0]), run(PROTOCOLS[1]));
}

/// A host without a network can't commit or leave its group, like one that was killed or frozen.
#[tokio::test]
async fn c_1_only_the_unsettled_records_of_a_silent_host_return() {
    with_each_protocol(1, async |setup| {
        let others = Vec::from_iter((2..=20).map(|number| number.to_string()));
        let mut records = vec![("slow", "1"), ("slow", "its follower")];
        records.extend(others.iter().map(|number| (number.as_str(), number.as_str())));
        setup.send(&records).await;

        let (through_proxy, proxy) = setup.with_proxy().await;
        let first = through_proxy.source().await;
        let deliveries = take(&*first, 20).await;
        for delivery in &deliveries[1..] {
            ack(&*first, delivery).await;
        }
        assert_eq!(depth(&*setup.connect().await.sink().await).await, 2);
        proxy.network().take_down().await;

        let second = setup.source().await;
        let again = next(&*second).await;
        let has_stopped =
            timeout(Duration::ZERO, first.wait_until_lost(&deliveries[0].receipt)).await;
        assert!(has_stopped.is_ok(), "the call must end before another host gets its record");
        assert_eq!((body(&again), count(&again)), ("1", Count(1)));
        ack(&*second, &again).await;
        let follower = next(&*second).await;
        assert_eq!((body(&follower), count(&follower)), ("its follower", Count(0)));
        ack(&*second, &follower).await;
        setup.wait_for_lag(0).await;

        // The first host returns, and must not deliver the records that it still remembers. Close
        // the second host to make that harder: an empty group accepts commits even from a client
        // that is no longer a member.
        second.close().await;
        proxy.network().restore().await;
        setup.send(&[("slow", "new")]).await;
        assert_eq!(body(&next(&*first).await), "new");
        let late = settle(&*first, &deliveries[0], Action::Remove).await;
        assert_eq!(late.unwrap_err().failure, SettleFailure::Gone);
    })
    .await;
}

#[tokio::test]
async fn a_deferred_record_keeps_its_count_and_delay_when_a_host_joins() {
    with_each_protocol(2, async |setup| {
        let ids = setup.send(&KEYS.map(|key| (key, key))).await;
        assert_ne!(ids[0].split(':').nth(1), ids[1].split(':').nth(1));
        let first = setup.source().await;
        let (deliveries, start) = (take(&*first, 2).await, Instant::now());
        for delivery in &deliveries {
            release(&*first, delivery, 4 * SECOND).await;
        }

        let second = setup.source().await;
        let moved = next(&*second).await;
        assert!(start.elapsed() >= 4 * SECOND);
        let kept = next(&*first).await;
        assert_ne!(body(&moved), body(&kept));
        assert_eq!([count(&moved), count(&kept)], [Count(1); 2]);
    })
    .await;
}

#[tokio::test]
async fn s_6_a_partition_moves_only_after_its_calls() {
    with_each_protocol(2, async |setup| {
        setup.send(&KEYS.map(|key| (key, "first"))).await;
        setup.send(&KEYS.map(|key| (key, "second"))).await;
        let first = setup.source().await;
        let calls = take(&*first, 2).await;

        let second = setup.source().await;
        assert_idle(&*second).await;
        setup.wait_for_members(2).await;
        sleep(2 * SECOND).await;
        assert_idle(&*second).await;

        for call in &calls {
            ack(&*first, call).await;
        }
        for source in [second, first] {
            let delivery = next(&*source).await;
            assert_eq!((body(&delivery), count(&delivery)), ("second", Count(0)));
        }
    })
    .await;
}

#[tokio::test]
async fn a_partition_that_stays_goes_on_while_another_waits_for_its_call() {
    with_each_protocol(2, async |setup| {
        setup.send(&KEYS.map(|key| (key, "long"))).await;
        let first = setup.source().await;
        let calls = take(&*first, 2).await;
        let second = setup.source().await;
        assert_idle(&*second).await;
        second.set_paused(true); // keeps it in the group
        setup.wait_for_members(2).await;
        sleep(2 * SECOND).await;

        let ids =
            setup.send(&[("b", "during"), ("e", "during"), ("f", "during"), ("g", "during")]).await;
        assert!(ids.iter().any(|id| id.split(':').nth(1) != ids[0].split(':').nth(1)));
        let during = next(&*first).await;
        // These acks would fail if a partition had already moved to the second host.
        for call in calls.iter().chain([&during]) {
            ack(&*first, call).await;
        }

        second.set_paused(false);
        let mut missing = [ids, setup.send(&KEYS.map(|key| (key, "after"))).await].concat();
        missing.retain(|id| *id != during.message.id);
        eventually_some("each record once", async || {
            for source in [&first, &second] {
                for delivery in poll(&**source, 9).await.unwrap_or_default() {
                    missing
                        .remove(missing.iter().position(|id| *id == delivery.message.id).unwrap());
                    ack(&**source, &delivery).await;
                }
            }
            missing.is_empty().then_some(())
        })
        .await;
    })
    .await;
}

#[tokio::test]
async fn c_1_the_count_rises_while_hosts_come_and_go() {
    with_each_protocol(1, async |setup| {
        setup.send(&[("k", "always fails")]).await;
        let mut source = setup.source().await;
        for number in 0..4 {
            let delivery = next(&*source).await;
            assert_eq!(count(&delivery), Count(number));

            // The successor gets no partition yet, but its receive must still succeed.
            let successor = setup.source().await;
            assert_idle(&*successor).await;
            release(&*source, &delivery, Duration::ZERO).await;
            std::mem::replace(&mut source, successor).close().await;
        }
    })
    .await;
}

/// The pause and the call both last longer than a session timeout.
#[tokio::test]
async fn a_host_stays_in_its_group_during_a_pause_and_a_long_call() {
    with_each_protocol(1, async |setup| {
        setup.send(&[("k", "long")]).await;
        let (busy, paused) = (setup.source().await, setup.source().await);
        let delivery = next(&*busy).await;
        assert_idle(&*paused).await;
        let members = setup.members().await;

        paused.set_paused(true);
        assert!(timeout(15 * SECOND, busy.wait_until_lost(&delivery.receipt)).await.is_err());
        assert_eq!(setup.members().await, members);
        ack(&*busy, &delivery).await;
    })
    .await;
}

#[tokio::test]
async fn a_host_that_stops_receiving_leaves_its_partitions_to_others() {
    let setup = Setup::with_partitions(1).await;
    let first = setup.source().await;
    setup.send(&[("k", "1")]).await;
    let without_call = next(&*first).await;
    first.undo_count(&without_call.receipt);
    release(&*first, &without_call, Duration::ZERO).await;

    let second = setup.source().await;
    let again = next(&*second).await;
    assert_eq!((body(&again), count(&again)), ("1", Count(0)));
    ack(&*second, &again).await;
    setup.send(&[("k", "2")]).await;
    ack(&*second, &next(&*second).await).await;

    second.close().await;
    setup.send(&[("k", "3")]).await;
    assert_eq!(body(&next(&*first).await), "3");
}

#[tokio::test]
async fn a_takeover_seeks_past_the_settled_records_after_a_deferred_one() {
    let setup = Setup::with_partitions(1).await;
    setup.send(&[("k", "old")]).await;
    setup.send(&vec![("", "settled"); 11_000]).await;
    let first = setup.source().await;
    release(&*first, &next(&*first).await, Duration::from_hours(1)).await;
    for _ in 0..110 {
        let deliveries = take(&*first, 100).await.into_iter();
        let batch = deliveries.map(|it| Settlement { receipt: it.receipt, action: Action::Remove });
        assert!(first.settle(batch.collect()).await.iter().all(Result::is_ok));
    }
    first.close().await;

    setup.send(&[("k", "follows"), ("", "new")]).await;
    let second = setup.source().await;
    assert_eq!(body(&next(&*second).await), "new");
    assert_idle(&*second).await;
}

#[tokio::test]
async fn a_host_without_a_partition_leaves_when_it_stops() {
    with_each_protocol(1, async |setup| {
        let (owner, other) = (setup.source().await, setup.source().await);
        setup.send(&[("k", "a")]).await;
        let _call = next(&*owner).await;
        assert_idle(&*other).await;
        assert_eq!(setup.members().await.len(), 2);

        other.close().await;
        assert_eq!(setup.members().await.len(), 1);
    })
    .await;
}

#[tokio::test]
async fn a_reload_keeps_the_membership_and_the_calls() {
    let setup = Setup::with_partitions(1).await;
    setup.send(&[("a", "old"), ("b", "new")]).await;
    let host = setup.connect().await;
    let old = host.source().await;
    let (call, members) = (next(&*old).await, setup.members().await);
    old.interrupt();

    let new = host.source().await;
    ack(&*old, &call).await;
    old.close().await;
    ack(&*new, &next(&*new).await).await;
    assert_eq!(setup.members().await, members);

    within_a_minute(new.close()).await;
    assert_eq!(setup.members().await, [""; 0]);
}

#[tokio::test]
async fn a_pause_ends_with_its_source() {
    let setup = Setup::with_partitions(1).await;
    let host = setup.connect().await;
    let old = host.source().await;
    assert_idle(&*old).await;
    old.set_paused(true);

    let _never_receives = host.source().await;
    old.close().await;
    setup.wait_for_members(0).await;
}

#[tokio::test]
async fn latest_continues_at_the_bookmark_if_the_offsets_are_gone() {
    let setup = Setup { start: "latest", ..Setup::with_partitions(1).await };
    let bookmark = MemoryBookmark::default();
    let start_host = async || {
        let Host { connection, subscription } = setup.connect().await;
        let opened =
            open(async || connection.open_source_at(&subscription.source, &bookmark).await);
        opened.await.unwrap().source
    };

    setup.send(&[("", "before the first start")]).await;
    let source = start_host().await;
    assert_idle(&*source).await;
    assert_eq!(source.notice(), None);
    source.close().await;

    let delete = format!("consumer.group.ConsumerGroupCommand --delete --group {}", setup.topic);
    assert_says(&server().await.tool(&delete, "").await.unwrap(), "successful");
    setup.send(&[("", "waiting")]).await;
    let source = start_host().await;
    assert_eq!(body(&next(&*source).await), "waiting");
    assert_says(&source.notice().unwrap(), "has no offsets");
}

#[tokio::test]
async fn latest_skips_only_what_the_topic_had_at_first() {
    with_each_protocol(1, async |setup| {
        let setup = Setup { start: "latest", ..setup };
        setup.send(&[("", "old")]).await;
        assert_eq!(depth(&*setup.connect().await.sink().await).await, 0);
        let source = setup.source().await;
        assert_idle(&*source).await;
        source.close().await;

        let grow = json!({ "do": "grow", "topic": setup.topic, "partitions": 2 });
        server().await.run(grow).await.unwrap();
        let sink = eventually_some("the new partition", async || {
            let sink = setup.connect().await.sink().await;
            let id = sink.publish(pumphouse_test_support::keyed("new", KEYS[1])).await.ok()?;
            (id.split(':').nth(1) == Some("1")).then_some(sink)
        })
        .await;

        let waiting = depth(&*sink).await;
        let source = setup.source().await;
        for _ in 0..waiting {
            let delivery = next(&*source).await;
            assert_eq!(body(&delivery), "new");
            ack(&*source, &delivery).await;
        }
        assert!(waiting > 0);
        setup.wait_for_lag(0).await;
    })
    .await;
}

/// A window keeps a partition's unfinished records. It has room for 200 keys and 10,000 records.
async fn wait_for_full_window(source: &Arc<dyn Source>) {
    eventually("a full window", || source.problem().is_some()).await;
    assert_says(&source.problem().unwrap(), "deferred records fill the window of partition 0");
}

#[tokio::test]
async fn a_window_full_of_deferred_keys_says_so_and_fits_into_a_commit() {
    let setup = Setup::with_partitions(1).await;
    let keys = Vec::from_iter((0..=200).map(|number| number.to_string()));
    setup.send(&Vec::from_iter(keys.iter().map(|key| (key.as_str(), key.as_str())))).await;

    let source = setup.source().await;
    let deliveries = take(&*source, 200).await;
    for delivery in &deliveries[1..] {
        release(&*source, delivery, Duration::from_hours(12)).await;
    }
    wait_for_full_window(&source).await;
    assert!(poll(&*source, 1).await.unwrap().is_empty());

    ack(&*source, &deliveries[0]).await;
    assert_eq!(body(&next(&*source).await), "200");
    assert_eq!(source.problem(), None);
}

#[tokio::test]
async fn a_window_full_of_followers_stops_reading_until_one_is_settled() {
    let setup = Setup::with_partitions(1).await;
    let mut records = vec![("stuck", "x"); 10_000];
    records.push(("other", "last"));
    setup.send(&records).await;

    let source = setup.source().await;
    release(&*source, &next(&*source).await, Duration::ZERO).await;
    let head = next(&*source).await;
    eventually_some("all followers", async || {
        assert!(poll(&*source, 1).await.ok()?.is_empty());
        source.problem()
    })
    .await;
    wait_for_full_window(&source).await;

    ack(&*source, &head).await;
    let deliveries = take(&*source, 2).await;
    assert_eq!([body(&deliveries[0]), body(&deliveries[1])], ["x", "last"]);
}

//! Tests a handler that publishes and has a database. Runs on paused time. Crashes are tested in
//! `counts_once.rs`.
//!
//! The handler is the `Ledger` of `common/ledger.rs`: each call writes one row and publishes three
//! messages. A message's `idempotency-key` header shows its identity. The incoming message's mark
//! stores the messages of its call.

mod headers;
mod interruptions;
mod keys;
mod undone_commits;
mod unsent;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::activity::Deliveries;
use pumphouse_contract::ports::{Capabilities, Condition};
use pumphouse_contract::{Budget, HeaderValue, Message, Outgoing};
use pumphouse_pump::{CallOutbox, Pump, SharedLimit};
use tokio::time::{Instant, sleep};

use crate::common::ledger::{Ending, Has, Ledger, Publish, SLOW_CALL, STEP};
use crate::common::{self, CAPABILITIES, FakeSource, Setup, eventually, stop};

const PARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
/// The identity of the first message that the call for the message `a` publishes, with
/// `deduplicate`.
const FIRST_IDENTITY: &str = "e29e43ebe8046129ea1fa8184f0a5bb7";
const OUTAGE: Duration = Duration::from_mins(5);

/// A subscription that rejects a message after one failure.
fn strict(has: Has, endings: &[Ending]) -> (Ledger, Setup) {
    let ledger = Ledger::default();
    ledger.records().endings.extend(endings);

    let mut setup = ledger.setup(has);
    setup.subscription.settings.policy.budget = Budget::Deliveries(1);
    (ledger, setup)
}

/// Handles one message.
async fn handle(setup: &Setup, id: &str) -> Pump {
    setup.source.publish(id, None);
    let pump = setup.start();
    wait_until_empty(setup).await;
    pump
}

async fn wait_until_empty(setup: &Setup) {
    eventually("the source is empty", || setup.source.left() == 0).await;
}

fn rejections(setup: &Setup) -> Vec<String> {
    let copies = setup.dead_letter.copies.lock().unwrap();
    copies.iter().map(|copy| copy.rejection.clone().unwrap().message).collect()
}

#[track_caller]
fn assert_rejected(setup: &Setup, text: &str) {
    let rejections = rejections(setup);
    assert!(matches!(&rejections[..], [only] if only.contains(text)), "{rejections:?}");
}

#[track_caller]
fn assert_waits(pump: &Pump, problem: &str) {
    let status = pump.status();
    assert_eq!((status.condition, status.problem.as_deref()), (Condition::Waiting, Some(problem)));
}

fn with_headers(headers: &[(&str, &str)]) -> Outgoing {
    Outgoing { headers: headers.iter().copied().collect(), ..Outgoing::default() }
}

/// Returns a handler's message as the outbox completes it, with inherited keys and added headers.
fn completed(incoming: &Message, message: Outgoing) -> Outgoing {
    let outbox = CallOutbox::for_any_destination(Arc::new(incoming.clone()));
    outbox.add("events", message).unwrap();
    outbox.take().pop().unwrap().message
}

#[test]
fn p_4_the_key_and_the_trace_continue_unless_the_handler_sets_its_own() {
    let headers = [("Traceparent", PARENT), ("tracestate", "a=1")].into_iter().collect();
    let incoming = Message { headers, ordering_key: Some("k".into()), ..Message::default() };

    let message = completed(&incoming, with_headers(&[("TRACEPARENT", "nonsense")]));
    assert_eq!(message.ordering_key.as_deref(), Some("k"));
    assert_eq!(message.headers.text("traceparent"), Some(PARENT));
    assert_eq!((message.headers.text("tracestate"), message.headers.len()), (Some("a=1"), 3));

    let message = completed(&incoming, with_headers(&[("tracestate", "own=2")]));
    assert_eq!(message.headers.text("tracestate"), Some("own=2"));

    let own = PARENT.replace("0af7", "1111");
    for (key, expected) in [("own", Some("own")), ("", None)] {
        let message = with_headers(&[("traceparent", &own)]);
        let message = completed(&incoming, Outgoing { ordering_key: Some(key.into()), ..message });
        assert_eq!(message.ordering_key.as_deref(), expected);
        assert_eq!((message.headers.text("traceparent"), message.headers.len()), (Some(&*own), 2));
    }
}

#[test]
fn p_4_the_trace_gives_way_if_a_message_has_no_room_for_it() {
    for (name, value) in [("traceparent", PARENT), ("AWSTraceHeader", "Root=1-5759e988-bd86")] {
        let headers = [(name, value)].into_iter().collect();
        let incoming = Message { headers, ..Message::default() };
        let sized = |bytes| Outgoing { body: vec![0; bytes].into(), ..Outgoing::default() };

        assert_eq!(completed(&incoming, sized(1)).headers.text(name), Some(value));
        assert_eq!(completed(&incoming, sized((10 << 20) - 100)).headers.text(name), None);
    }
}

#[test]
fn p_5_a_call_can_publish_only_so_much() {
    let new_outbox = || CallOutbox::for_any_destination(Arc::default());

    let outbox = new_outbox();
    (0..1_000).for_each(|_| outbox.add("events", Outgoing::default()).unwrap());
    let error = outbox.add("other", Outgoing::default()).unwrap_err();
    assert_eq!(error.to_string(), "a call can publish at most 1000 messages");

    let (outbox, half) = (new_outbox(), "x".repeat(5 << 20));
    outbox.add("events", Outgoing { body: half.clone().into(), ..Outgoing::default() }).unwrap();
    let error = outbox.add("events", with_headers(&[("large", &half)])).unwrap_err();
    assert_eq!(error.to_string(), "a call can publish at most 10 MiB, including headers");
    outbox.add("events", Outgoing::default()).unwrap();
}

#[tokio::test(start_paused = true)]
async fn p_3_an_identity_never_changes_and_other_subscriptions_have_other_ones() {
    let (ledger, mut setup) = strict(Has::Nothing, &[]);
    stop(&handle(&setup, "a").await).await;
    setup.subscription.name = "other".into();
    handle(&setup, "a").await;

    let identity = |index: usize| ledger.records().sent[index].deduplication_id.clone().unwrap();
    assert_eq!(identity(0), "c059cdd1b27a4347b73f82617499059f");
    assert_ne!(identity(0), identity(3));
}

#[tokio::test(start_paused = true)]
async fn p_5_a_message_that_cannot_leave_is_an_error_at_the_call() {
    let (ledger, setup) = strict(Has::Nothing, &[]);
    let delayed = Outgoing { delay: Some(STEP), ..Outgoing::default() };
    let plain = Outgoing::default;
    ledger.records().messages =
        Some(vec![("x", plain()), ("events", delayed), ("events", plain())]);

    handle(&setup, "a").await;

    let expected = [
        "destination `x` isn't granted; `grants.publish` has `events`",
        "can't publish to `events`: the destination can't delay messages",
    ];
    assert_eq!(ledger.records().errors, expected);
    assert_eq!(ledger.records().sent.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn messages_without_a_key_leave_concurrently_and_the_tail_shows_them() {
    let (ledger, setup) = strict(Has::Nothing, &[]);
    ledger.records().messages = Some(vec![("events", Outgoing::default()); 50]);
    setup.subscription.tail.read(None, None);
    let started = Instant::now();

    handle(&setup, "a").await;

    assert!(started.elapsed() < STEP * 10);
    let page = setup.subscription.tail.read(None, Some(0));
    assert_eq!((page.deliveries[0].published_count, setup.events.count("Published")), (50, 50));
    assert_eq!(page.deliveries[0].published.len(), 20, "a record is bounded");
}

#[tokio::test(start_paused = true)]
async fn p_7_a_subscription_waits_for_a_destination_and_repeats_only_what_is_unconfirmed() {
    let (ledger, setup) = strict(Has::Nothing, &[]);
    (0..10).for_each(|n| setup.source.publish(&n.to_string(), None));
    let pump = setup.start();
    eventually("some have left", || !ledger.records().sent.is_empty()).await;

    ledger.records().is_destination_away = true;
    sleep(OUTAGE).await;
    assert_waits(&pump, "can't publish to `events`: destination queue is unavailable: away");
    assert_eq!(ledger.records().calls.len(), 4);

    ledger.records().is_destination_away = false;
    wait_until_empty(&setup).await;
    assert_eq!(ledger.records().sent.len(), 30);
    assert_eq!((rejections(&setup).len(), pump.status().problem), (0, None));
}

#[tokio::test(start_paused = true)]
async fn c_18_an_aborted_call_is_repeated_three_times_within_its_delivery() {
    for (aborts, deliveries) in [(3, 1), (4, 2)] {
        let (ledger, setup) = strict(Has::Database, &vec![Ending::Aborted; aborts]);
        setup.source.publish("a", None);
        let _pump = setup.start();
        wait_until_empty(&setup).await;

        assert_eq!(setup.events.count("Received { messages: 1"), deliveries);
        assert_eq!((setup.events.count("CallAborted"), rejections(&setup).len()), (aborts, 0));
        let records = ledger.records();
        assert_eq!((records.rows_of("a"), records.sent.len()), (1, 3));
    }
}

#[tokio::test(start_paused = true)]
async fn p_7_messages_that_wait_for_their_destination_give_up_memory_that_others_need() {
    let (ledger, setup) = strict(Has::Nothing, &[Ending::OutboxNeeded]);
    ledger.records().is_destination_away = true;
    setup.source.publish("a", None);
    let _pump = setup.start();
    sleep(OUTAGE).await;
    assert_eq!((setup.events.count("CallAborted"), ledger.records().calls.len()), (1, 2));

    ledger.records().is_destination_away = false;
    wait_until_empty(&setup).await;
    assert_eq!((ledger.records().sent.len(), rejections(&setup).len()), (3, 0));
}

#[tokio::test(start_paused = true)]
async fn t_1_a_call_whose_memory_is_needed_before_its_commit_is_rolled_back_and_repeated() {
    let (ledger, setup) = strict(Has::Database, &[Ending::OutboxNeeded]);
    setup.source.publish("a", None);
    let _pump = setup.start();
    wait_until_empty(&setup).await;

    let records = ledger.records();
    assert_eq!((records.calls.len(), records.rows_of("a"), records.sent.len()), (2, 1, 3));
}

#[tokio::test(start_paused = true)]
async fn p_7_an_outage_lasts_and_ends_although_its_message_was_released() {
    let (ledger, mut setup) = strict(Has::Nothing, &[]);
    let capabilities = Capabilities { extends_lease: false, ..CAPABILITIES };
    setup.source = FakeSource::new(capabilities, setup.subscription.clock.clone());
    setup.subscription.source = setup.source.clone();
    setup.subscription.settings.concurrency = 1;
    ledger.records().is_destination_away = true;
    setup.source.publish("a", None);

    let pump = setup.start();
    sleep(OUTAGE).await;
    assert_eq!((pump.status().condition, pump.status().in_flight), (Condition::Waiting, 0));
    assert_eq!(ledger.records().calls.len(), 1);

    ledger.records().is_destination_away = false;
    wait_until_empty(&setup).await;
    assert_eq!((rejections(&setup).len(), pump.status().problem), (0, None));
}

#[tokio::test(start_paused = true)]
async fn a_reload_does_not_wait_forever_for_the_old_destination() {
    let (ledger, setup) = strict(Has::Nothing, &[]);
    ledger.records().is_destination_away = true;
    setup.source.publish("a", None);
    let pump = setup.start();
    sleep(OUTAGE).await;

    pump.retire();
    tokio::time::timeout(OUTAGE, pump.wait_until_finished()).await.unwrap();
    assert_eq!(setup.source.left(), 1);
}

#[tokio::test(start_paused = true)]
async fn without_a_database_a_refused_message_is_a_failed_call() {
    let (ledger, setup) = strict(Has::MarksInStore, &[]);
    ledger.records().publishes.push_back(Publish::Refused);

    handle(&setup, "a").await;

    assert_rejected(&setup, "delivery 1 of 1 failed (error): can't publish to `events`");
    assert!(setup.state.handled.lock().unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn t_1_a_canary_whose_commit_is_refused_has_failed_but_a_deadlock_does_not_count() {
    for (ending, failed) in [(Ending::CommitRefused, 1), (Ending::Deadlock, 0)] {
        let (mut ledger, _) = strict(Has::MarksInDatabase, &[ending]);
        let canary = ledger.add_canary();

        handle(&ledger.setup(Has::MarksInDatabase), "a").await;

        assert_eq!(canary.recorder.counts().failed, failed);
        assert_eq!(ledger.records().rows, [1]);
        assert_eq!(ledger.records().bodies(), ["1 0", "1 1", "1 2"]);
    }
}

#[tokio::test(start_paused = true)]
async fn t_1_a_commit_that_has_begun_gets_to_publish_although_calls_are_aborted() {
    let (ledger, setup) = strict(Has::Database, &[]);
    setup.source.publish("a", None);
    let pump = setup.start();
    eventually("committed", || !ledger.records().rows.is_empty()).await;

    pump.abort();
    pump.stop(common::GRACE).await;

    assert_eq!((ledger.records().sent.len(), setup.source.left()), (3, 0));
}

#[tokio::test(start_paused = true)]
async fn t_2_a_duplicate_repeats_the_stored_messages_exactly_and_needs_no_store() {
    let (ledger, setup) = strict(Has::MarksInDatabase, &[]);
    *setup.state.fail.lock().unwrap() = true;
    let values = [HeaderValue::Number("1".into()), HeaderValue::Binary(vec![255].into())];
    let message = Outgoing {
        headers: ["number", "bytes"].into_iter().zip(values).collect(),
        content_type: Some("text/plain".into()),
        ordering_key: Some("k".into()),
        body: "body".into(),
        ..Outgoing::default()
    };
    ledger.records().messages = Some(vec![("events", message)]);
    setup.source.publish("a", None);

    handle(&setup, "a").await;

    let records = ledger.records();
    assert_eq!((records.calls.len(), records.sent.len()), (1, 2));
    assert_eq!(records.sent[0], records.sent[1]);
}

#[tokio::test(start_paused = true)]
async fn t_2_a_committed_message_is_not_rejected_for_killing_the_host() {
    let (ledger, setup) = strict(Has::MarksInDatabase, &[]);
    let setup = setup.with_crash_guard();
    ledger.records().marks.insert("committed".into(), Bytes::new());
    for id in ["committed", "deadly"] {
        setup.source.add_lost_deliveries(id, 4);
        setup.state.unfinished.lock().unwrap().insert(id.into(), 3);
    }
    setup.source.publish("committed", None);

    handle(&setup, "deadly").await;

    assert_rejected(&setup, "the host was killed");
    assert_eq!((setup.events.count("Duplicate"), ledger.records().open_transactions), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn t_3_a_deadlock_costs_no_delivery_unless_it_keeps_happening() {
    for (deadlocks, rows) in [(10, 1), (11, 0)] {
        let (ledger, setup) = strict(Has::Database, &vec![Ending::Deadlock; deadlocks]);

        setup.subscription.tail.read(None, None);
        handle(&setup, "a").await;

        assert_eq!((ledger.records().rows.len(), rejections(&setup).len()), (rows, 1 - rows));
        assert_eq!(["CallInterrupted", "CallEnded"].map(|it| setup.events.count(it)), [10, 1]);
        assert_eq!(setup.subscription.tail.read(None, Some(0)).deliveries.len(), 11);
        assert_eq!(setup.events.count(r#"TransactionEnded { result: "conflict""#), deadlocks);
    }
}

#[tokio::test(start_paused = true)]
async fn t_4_a_subscription_waits_for_its_database_at_the_start_and_later() {
    let (ledger, setup) = strict(Has::MarksInDatabase, &[]);
    let pump = setup.start();

    for (id, in_flight) in [("at the start", 0), ("later", 1)] {
        ledger.records().is_database_away = true;
        setup.source.publish(id, None);
        sleep(OUTAGE).await;
        assert_waits(&pump, "the handler's database is unavailable: connection refused");
        assert_eq!(pump.status().in_flight, in_flight);

        ledger.records().is_database_away = false;
        wait_until_empty(&setup).await;
        assert_eq!((ledger.records().rows_of(id), pump.status().problem), (1, None));
    }
}

#[tokio::test(start_paused = true)]
async fn t_4_a_long_outage_leaves_messages_to_other_hosts_if_that_costs_no_delivery() {
    let (ledger, setup) = strict(Has::MarksInDatabase, &[]);
    *setup.source.can_undo_count.lock().unwrap() = true;
    let pump = handle(&setup, "before").await;
    let receives = || setup.source.receives.lock().unwrap().len();

    for id in ["first outage", "second outage"] {
        ledger.records().is_database_away = true;
        setup.source.publish(id, Some("key"));
        sleep(Duration::from_secs(5)).await;
        assert_eq!(pump.status().in_flight, 1);

        let receives_before = receives();
        sleep(OUTAGE).await;
        assert_waits(&pump, "the handler's database is unavailable: connection refused");
        assert_eq!(setup.source.ready(), [id]);
        assert_eq!((setup.source.counted_deliveries(id), receives()), (0, receives_before));

        ledger.records().is_database_away = false;
        wait_until_empty(&setup).await;
        assert_eq!(ledger.records().rows_of(id), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn t_4_a_full_disk_releases_a_message_but_does_not_reject_it() {
    let (ledger, setup) = strict(Has::MarksInDatabase, &[Ending::DiskFull; 7]);
    setup.source.publish("a", None);

    let pump = setup.start();
    eventually("released", || !setup.source.settled.lock().unwrap().is_empty()).await;
    assert_eq!((ledger.records().calls.len(), pump.status().condition), (7, Condition::Running));

    wait_until_empty(&setup).await;
    assert_eq!((ledger.records().rows.len(), rejections(&setup).len()), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn t_4_if_every_transaction_fails_the_status_says_why_and_few_messages_are_received() {
    let (ledger, setup) = strict(Has::MarksInDatabase, &[Ending::DiskFull; 1_000]);
    (0..20).for_each(|n| setup.source.publish(&n.to_string(), None));

    let pump = setup.start();
    sleep(Duration::from_secs(40)).await;
    assert_waits(&pump, "the handler's database fails in transactions: full");
    assert!(setup.source.settled.lock().unwrap().is_empty());

    ledger.records().endings.clear();
    wait_until_empty(&setup).await;
    assert_eq!((ledger.records().rows.len(), pump.status().problem), (20, None));
}

#[tokio::test(start_paused = true)]
async fn t_4_a_missed_deadline_counts_only_if_the_database_answers() {
    let (ledger, setup) = strict(Has::Database, &[Ending::Deadline, Ending::Silence]);
    let pump = handle(&setup, "a").await;
    assert_rejected(&setup, "too late");

    setup.source.publish("b", None);
    sleep(OUTAGE).await;
    assert_waits(&pump, "the handler's database is unavailable: connection refused");

    ledger.records().is_database_away = false;
    wait_until_empty(&setup).await;
    assert_eq!((ledger.records().rows_of("b"), rejections(&setup).len()), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn duplicates_wait_without_a_connection() {
    let (ledger, mut setup) = strict(Has::MarksInDatabase, &[Ending::Slow]);
    setup.binding().grants.max_connections = Some(2);
    ["a", "a", "a", "b"].into_iter().for_each(|id| setup.source.publish(id, None));

    let _pump = setup.start();
    sleep(SLOW_CALL / 2).await;
    assert_eq!(ledger.records().rows_of("b"), 1);

    wait_until_empty(&setup).await;
    let records = ledger.records();
    assert_eq!((records.rows_of("a"), records.lock_waits), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn messages_that_wait_for_a_connection_leave_the_tenants_slots_to_others() {
    let (ledger, mut setup) = strict(Has::Database, &[Ending::Slow; 4]);
    let (_, mut other) = strict(Has::Nothing, &[]);
    let tenant = Arc::new(SharedLimit::new(4));
    setup.subscription.limits = vec![tenant.clone()];
    other.subscription.limits = vec![tenant];
    setup.binding().grants.max_connections = Some(1);
    (0..4).for_each(|n| setup.source.publish(&n.to_string(), None));

    let _pump = setup.start();
    eventually("called", || !ledger.records().calls.is_empty()).await;
    handle(&other, "a").await;

    let records = ledger.records();
    assert_eq!((records.rows.len(), records.open_transactions), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn a_message_that_publishes_leaves_its_connection_to_the_next() {
    let (ledger, mut setup) = strict(Has::Database, &[]);
    setup.binding().grants.max_connections = Some(1);
    let in_order = Outgoing { ordering_key: Some("k".into()), ..Outgoing::default() };
    ledger.records().messages = Some(vec![("events", in_order); 100]);
    (0..4).for_each(|n| setup.source.publish(&n.to_string(), None));

    let _pump = setup.start();
    eventually("committed", || ledger.records().rows.len() == 4).await;

    assert!(ledger.records().sent.len() < 100);
}

#[tokio::test(start_paused = true)]
async fn no_transaction_is_open_during_a_hold() {
    let (ledger, setup) = strict(Has::MarksInDatabase, &[]);
    let pump = handle(&setup, "a").await;

    pump.hold_for(OUTAGE);
    setup.source.publish("b", None);
    sleep(OUTAGE / 2).await;

    assert_eq!((pump.status().in_flight, ledger.records().open_transactions), (1, 0));
}

/// Returns the bytes that a mark stores if its handler has published this message to `events`.
async fn stored(message: Outgoing) -> Vec<u8> {
    let (ledger, setup) = strict(Has::MarksInDatabase, &[]);
    ledger.records().messages = Some(vec![("events", message)]);
    handle(&setup, "other").await;
    ledger.records().marks.pop_first().unwrap().1.to_vec()
}

fn replace(stored: &[u8], old: &str, new: &str) -> Bytes {
    let at = stored.windows(old.len()).position(|it| it == old.as_bytes()).unwrap();
    let mut stored = stored.to_vec();
    stored.splice(at..at + old.len(), new.bytes());
    stored.into()
}

#[tokio::test(start_paused = true)]
async fn t_5_a_mark_keeps_the_handlers_key_but_cannot_forge_a_dead_letter_or_an_identity() {
    let key = ("idempotency-key", "order-7");
    let stored = stored(with_headers(&[key, ("rejectionReasoX", "None")])).await;
    let (ledger, setup) = strict(Has::MarksInDatabase, &[]);
    ledger.records().marks.insert("a".into(), replace(&stored, "ReasoX", "Reason"));

    handle(&setup, "a").await;

    let sent = ledger.records().sent[0].clone();
    assert_eq!(sent.headers, [key].into_iter().collect());
    assert_eq!(sent.deduplication_id.as_deref(), Some(FIRST_IDENTITY));
}

#[tokio::test(start_paused = true)]
async fn a_stored_message_does_not_keep_its_mark_in_memory() {
    let stored =
        Bytes::from(stored(Outgoing { body: "small".into(), ..Outgoing::default() }).await);
    let (ledger, setup) = strict(Has::MarksInDatabase, &[]);
    ledger.records().marks.insert("a".into(), stored.clone());

    handle(&setup, "a").await;

    assert!(!stored.as_ptr_range().contains(&ledger.records().sent[0].body.as_ptr()));
}

#[tokio::test(start_paused = true)]
async fn t_6_stored_messages_that_cannot_leave_make_a_dead_letter_without_a_call() {
    let stored = stored(Outgoing::default()).await;
    for (mark, why) in [
        (replace(&stored, "events", "secret"), "destination `secret` isn't granted"),
        (stored[..stored.len() - 1].to_vec().into(), "the messages in its mark are damaged"),
        (vec![2].into(), "the messages in its mark have the unknown format 2"),
    ] {
        let (ledger, setup) = strict(Has::MarksInDatabase, &[]);
        ledger.records().marks.insert("a".into(), mark);

        handle(&setup, "a").await;

        assert_rejected(
            &setup,
            &format!("is committed, but not all messages were published: {why}"),
        );
        let records = ledger.records();
        assert!(records.calls.is_empty() && records.sent.is_empty());
    }
}

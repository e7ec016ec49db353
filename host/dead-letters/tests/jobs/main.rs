//! Tests whole dead-letter jobs on the embedded broker. The conformance suite runs more on every
//! broker.
//!
//! The destination is the queue `dead`.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test")]

mod depth;
mod handlers;
mod host;
mod lock;
mod settling;

use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use pumphouse_contract::DeadLetterResult::{
    Discarded, Duplicate, Failed, Handled, NotFound, NotRemoved, Planned, Published, Removed,
};
use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::{ReceiveRequest, UnsentKey, UnsentStore};
use pumphouse_contract::store::{Key, KeyKind, KeyStore, LockResult};
use pumphouse_pump::{Deduplicate, DeduplicationKey};
use pumphouse_store::dead_letters::{DeadLetters, Filter, JobRequest, Operation, Redrive, Via};

use crate::host::{Host, job};

fn redrive() -> Operation {
    Operation::Redrive(Redrive::default())
}

#[tokio::test]
async fn d_1_a_redrive_finds_all_dead_letters_and_keeps_their_order() {
    let host = Host::start().await;
    host.reject_elsewhere(Some("k"), "a").await;
    host.reject(Some("k"), "b").await;
    host.reject_elsewhere(Some("k"), "c").await;

    let status = host.run(job(redrive(), &[])).await;

    assert!(status.is_success(), "{status:?}");
    assert_eq!((status.read, status.selected, status.results.len()), (3, 3, 3));
    assert_eq!(host.handler.calls(), ["a", "b", "c"]);
    assert_eq!((host.depth("dead"), host.entries().await), (0, vec![]));
}

#[tokio::test]
async fn d_1_a_redrive_includes_what_a_host_with_a_faster_clock_has_rejected() {
    let host = Host::start().await;
    host.reject_with_fast_clock("a").await;

    assert_eq!(host.results(job(redrive(), &[])).await, [Handled]);
}

#[tokio::test]
async fn d_1_a_redrive_can_publish_and_a_dry_run_changes_nothing() {
    let host = Host::start().await;
    host.reject(None, "a").await;
    let publish = Operation::Redrive(Redrive { via: Via::Source, ..Redrive::default() });

    for operation in [redrive(), publish.clone(), Operation::Discard] {
        let dry_run = JobRequest { dry_run: true, ..job(operation, &[]) };
        assert_eq!(host.results(dry_run).await, [Planned]);
    }
    assert_eq!((host.depth("dead"), host.depth("work")), (1, 0));

    assert_eq!(host.results(job(publish, &[])).await, [Published]);
    assert_eq!((host.depth("dead"), host.depth("work")), (0, 1));
    assert!(host.handler.calls().is_empty());
}

#[tokio::test]
async fn t_7_a_redrive_does_not_publish_if_the_new_id_would_change_identities() {
    let host = Host::start_with(|subscription| {
        // Let the handler publish. The ids of its messages derive from the id of the incoming
        // message, so a new id would make repeats look like new messages.
        let sink = subscription.sinks.dead_letter.clone().unwrap();
        subscription.bindings[0].grants.destinations.insert("events".into(), sink);
    })
    .await;
    host.reject(None, "a").await;
    let publish = Operation::Redrive(Redrive { via: Via::Source, ..Redrive::default() });

    assert_eq!(host.results(job(publish, &[])).await, [Failed]);
    assert_eq!(host.results(job(redrive(), &[])).await, [Handled]);
}

#[tokio::test]
async fn t_6_unsent_messages_last_as_long_as_their_dead_letter() {
    let host = Host::start().await;
    let key = UnsentKey::new("acme/work", "a", b"a");
    host.unsent.save(&key, "messages".into()).await.unwrap();
    host.reject_committed("a").await;

    let dry_run = JobRequest { dry_run: true, ..job(Operation::Discard, &[]) };
    assert_eq!(host.results(dry_run).await, [Planned]);
    assert!(host.unsent.load(&key).await.unwrap().is_some());
    assert_eq!(host.results(job(Operation::Discard, &[])).await, [Discarded]);
    assert_eq!(host.unsent.load(&key).await.unwrap(), None);
}

#[tokio::test]
async fn d_4_a_failed_dead_letter_stays_and_holds_back_its_key() {
    let host = Host::start().await;
    host.reject(Some("k"), "bad").await;
    host.reject(Some("k"), "behind").await;

    assert_eq!(host.results(job(redrive(), &[])).await, [Failed, Failed]);

    assert_eq!((host.handler.calls(), host.depth("dead")), (vec!["bad".to_owned()], 2));
    assert!(host.entries().await[0].redrive_error.is_some());
}

#[tokio::test]
async fn d_7_a_duplicate_stays_without_holding_back_its_key_and_can_be_selected() {
    let directory = tempfile::tempdir().unwrap();
    let deduplicate = Deduplicate {
        store: pumphouse_sqlite::open(directory.path()).unwrap().keys,
        scope: "acme/work".into(),
        key: DeduplicationKey::Header("order".into()),
        ttl: Duration::from_hours(1),
    };
    let host = Host::start_with(|it| it.bindings[0].deduplicate = Some(deduplicate)).await;
    for (order, body) in [("1", "first"), ("1", "resent"), ("2", "second")] {
        host.reject_order(order, body).await;
    }

    // `second` is redriven from the index's copy, but can't be removed. It has the same ordering
    // key as the duplicate, so the queue doesn't deliver it while the duplicate is there.
    assert_eq!(host.results(job(redrive(), &[])).await, [Handled, Duplicate, NotRemoved]);
    assert_eq!(host.handler.calls(), ["first", "second"]);

    let duplicates = Filter { duplicates: true, ..Filter::default() };
    let dry_run = JobRequest { filter: duplicates, dry_run: true, ..job(redrive(), &[]) };
    assert_eq!(host.results(dry_run).await, [Duplicate]);

    let other = host.reject(None, "other").await;
    let filter = Filter { duplicates: true, ..Filter::default() };
    let discard = JobRequest { filter, ..job(Operation::Discard, &[]) };
    assert_eq!(host.results(discard).await, [Discarded]);
    assert_eq!((host.entries().await, host.depth("dead")), (vec![other], 1));
}

#[tokio::test]
async fn t_7_two_copies_of_a_dead_letter_cause_one_call_if_the_id_is_the_key() {
    let directory = tempfile::tempdir().unwrap();
    let deduplicate = Deduplicate {
        store: pumphouse_sqlite::open(directory.path()).unwrap().keys,
        scope: "acme/work".into(),
        key: DeduplicationKey::Id,
        ttl: Duration::from_hours(1),
    };
    let host = Host::start_with(|it| it.bindings[0].deduplicate = Some(deduplicate)).await;
    host.reject_twice("a").await;

    let results = host.results(job(redrive(), &[])).await;
    assert_eq!(host.handler.calls(), ["a"]);
    assert!(matches!(*results, [Handled, Duplicate] | [Duplicate, Handled]), "{results:?}");

    // `--via source` is refused, because the source would give each copy a different id, and both
    // would be handled.
    host.reject_twice("b").await;
    let via_source = Operation::Redrive(Redrive { via: Via::Source, ..Redrive::default() });
    let results = host.results(job(via_source, &[])).await;
    assert_eq!(results.iter().filter(|result| **result == Failed).count(), 2);
    assert_eq!((host.depth("work"), host.depth("dead")), (0, 3));
}

#[tokio::test]
async fn d_7_a_blocked_dead_letter_is_redriven_once_and_removed_later() {
    let host = Host::start().await;
    let first = host.reject(Some("k"), "first").await;
    let second = host.reject(Some("k"), "second").await;

    assert_eq!(host.results(job(redrive(), &[&second])).await, [NotRemoved]);
    assert_eq!(host.results(job(redrive(), &[&second])).await, [NotRemoved]);
    // So far, `second` was handled from the index's copy, but couldn't be removed: it has the same
    // ordering key as `first`, so the queue doesn't deliver it until `first` is gone.
    let both = job(Operation::Discard, &[&first, &second]);
    assert_eq!(host.results(both).await, [Discarded, Removed]);
    assert_eq!(host.results(job(redrive(), &[&second])).await, [NotFound]);

    assert_eq!((host.handler.calls(), host.depth("dead")), (vec!["second".to_owned()], 0));
}

#[tokio::test]
async fn a_job_fails_while_another_reader_holds_a_dead_letter_and_the_index_keeps_it() {
    let host = Host::start().await;
    host.reject(None, "a").await;
    let other = host.catalog.broker.source("dead").unwrap();
    let request = ReceiveRequest { max: 1, wait: Duration::ZERO, lease: Duration::from_hours(1) };
    other.receive(request).await.unwrap();

    let status = host.run(job(redrive(), &[])).await;
    assert_eq!((status.results[0].result, status.errors.len()), (NotFound, 1));

    let filter = Filter { missing: true, ..Filter::default() };
    assert_eq!(host.results(JobRequest { filter, ..job(redrive(), &[]) }).await, [Handled]);
}

#[tokio::test]
async fn a_job_waits_for_a_dead_letter_that_a_crashed_job_has_leased() {
    let host = Host::start().await;
    host.reject(None, "a").await;
    let key = Key { kind: KeyKind::Destination, scope: "".into(), name: "dead".into() };
    let Ok(LockResult::Granted(lock)) = host.state.lock(&key).await else { panic!("no lock") };
    host.index.set_leased(&lock, "dead".into(), true).await.unwrap();
    let request = ReceiveRequest { max: 1, wait: Duration::ZERO, lease: Duration::from_secs(2) };
    host.catalog.broker.source("dead").unwrap().receive(request).await.unwrap();
    drop(lock);

    assert_eq!(host.results(job(redrive(), &[])).await, [Handled]);
}

#[tokio::test]
async fn the_copies_from_a_removed_destination_are_missing_and_can_be_erased_without_a_loss() {
    let host = Host::start().await;
    let entry = host.reject(None, "a").await;
    host.catalog.is_removed.store(true, SeqCst);
    let filter = Filter { missing: true, ..Filter::default() };
    let for_missing = |operation| JobRequest { filter: filter.clone(), ..job(operation, &[]) };

    let summary = host.service.summary(Filter::default()).await.unwrap();
    let former = &summary.destinations[0];
    assert_eq!((summary.total, former.is_configured, former.missing), (0, false, 1));
    assert_eq!(host.service.list(filter.clone(), None, 9).await.unwrap().entries[0].id, entry.id);

    // A redrive of the index's copy is refused. The queue may only have been renamed, and may still
    // have the message, which could then be redriven a second time.
    assert_eq!(host.results(for_missing(redrive())).await, [Failed]);
    assert_eq!(host.results(for_missing(Operation::Discard)).await, [Discarded]);
    assert_eq!(host.service.get(entry.id).await.unwrap(), None);

    host.catalog.is_removed.store(false, SeqCst);
    assert_eq!(host.results(job(Operation::Scan, &[])).await, []);
    assert_eq!((host.depth("dead"), host.entries().await.len()), (1, 1));
}

#[tokio::test]
async fn two_messages_with_the_same_id_and_body_are_two_dead_letters() {
    let host = Host::start().await;
    host.catalog.senders_choose_ids.store(true, SeqCst);
    let sink = host.catalog.broker.sink("dead").unwrap();
    for customer in ["ann", "bob"] {
        let headers = [("customer", customer)].into_iter().collect();
        sink.publish(Outgoing { headers, body: "a".into(), ..Outgoing::default() }).await.unwrap();
    }

    assert_eq!(host.results(job(Operation::Scan, &[])).await, []);
    let entries = host.entries().await;
    assert_eq!(entries.len(), 2);

    assert_eq!(host.results(job(Operation::Discard, &[&entries[0]])).await, [Discarded]);
    assert_eq!(host.results(job(Operation::Scan, &[])).await, []);
    assert_eq!((host.depth("dead"), &*host.entries().await), (1, &entries[1..]));
}

#[tokio::test]
async fn a_job_for_all_includes_a_message_without_a_time_that_it_finds() {
    let host = Host::start().await;
    host.catalog.senders_choose_ids.store(true, SeqCst);
    host.move_message("undated").await;

    assert_eq!(host.results(job(Operation::Discard, &[])).await, [Discarded]);
}

#[tokio::test]
async fn d_3_a_dead_letter_is_not_listed_under_an_owner_that_may_be_forged() {
    let host = Host::start().await;
    host.catalog.is_shared.store(true, SeqCst);
    let own = host.reject(None, "own").await;
    host.reject_elsewhere(None, "forged").await;
    host.results(job(Operation::Scan, &[])).await;
    let forged = host.entries().await.pop().unwrap();

    for filter in [
        Filter { subscription: Some("work".into()), ..Filter::default() },
        Filter { handler: Some("acme/work".into()), ..Filter::default() },
    ] {
        let page = host.service.list(filter, None, 100).await.unwrap();

        assert_eq!(page.entries, std::slice::from_ref(&own));
        assert_eq!(Vec::from_iter(page.withheld.keys()), [&forged.id]);
    }
}

#[tokio::test]
async fn the_ids_of_a_dry_run_select_only_what_it_has_shown() {
    let host = Host::start().await;
    let (gone, shown) = (host.reject(None, "gone").await, host.reject(None, "shown").await);
    let preview = JobRequest { dry_run: true, ..job(Operation::Discard, &[]) };
    assert_eq!(host.results(preview).await, [Planned, Planned]);

    host.results(job(Operation::Discard, &[&gone])).await;
    // `reject` uses the body as the message's id. So the first two messages imitate senders who
    // have copied a dead letter's id from the dry run.
    for body in [&gone.id, &shown.id, "later"] {
        host.reject(None, body).await;
    }

    let results = host.results(job(Operation::Discard, &[&gone, &shown])).await;
    assert_eq!((results, host.depth("dead")), (vec![Discarded, NotFound], 3));
}

#[tokio::test]
async fn a_slow_redrive_lets_another_job_read_its_destination_and_then_continues() {
    let host = Host::start().await;
    host.reject(Some("k"), "bad").await;
    let mut others = Vec::new();
    for number in 0..90 {
        others.push(host.reject(None, &number.to_string()).await);
    }
    host.reject(Some("k"), "behind").await;
    host.reject(None, "last").await;

    let slow = Operation::Redrive(Redrive { rate: 1.try_into().ok(), ..Redrive::default() });
    let slow = host.service.start(job(slow, &[])).await.unwrap().unwrap();
    let wait = || host.service.wait(&slow, 0, Duration::from_millis(10));
    while wait().await.unwrap().unwrap().finished == 0 {}

    let discards = host.results(job(Operation::Discard, &Vec::from_iter(&others))).await;
    let handled_before = discards.iter().filter(|result| **result == NotFound).count();
    assert!(handled_before < others.len());

    // The redrive has called the handler for `bad`, for `last`, and for the others that it reached
    // before the discard. It didn't try `bad` again when it continued, and `bad` still holds back
    // `behind`.
    let status = host.finish(&slow).await;
    let calls = host.handler.calls();
    assert_eq!((calls.len(), &*calls[0]), (handled_before + 2, "bad"), "{calls:?}");
    assert_eq!((status.failures, status.errors.len(), host.depth("dead")), (2, 0, 2), "{status:?}");
    assert_eq!([status.selected, status.finished], [handled_before as u64 + 3; 2]);
}

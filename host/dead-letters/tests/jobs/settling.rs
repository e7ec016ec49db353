//! Tests how a pass removes and releases messages, and how it stays within its memory.

use pumphouse_contract::DeadLetterResult::{Handled, NotRemoved, Removed};
use pumphouse_contract::message_memory::MessageMemory;
use pumphouse_contract::ports::SettleFailure::{Gone, Refused, Retry};
use pumphouse_store::dead_letters::Operation;

use crate::host::{Host, job};
use crate::lock::any_lock;
use crate::redrive;

#[tokio::test]
async fn a_dead_letter_whose_removal_fails_is_released_and_not_redriven_again() {
    // The broker's errors for the successive attempts to remove the message. A job makes at most
    // three attempts.
    for (failures, result, detail) in [
        (vec![Retry, Retry], Handled, "by acme/work"),
        (vec![Refused], NotRemoved, "still in its destination"),
        (vec![Retry, Refused], NotRemoved, "it is unknown whether"),
        (vec![Retry, Retry, Retry], NotRemoved, "it is unknown whether"),
        (vec![Gone], NotRemoved, "it is unknown whether"),
    ] {
        let host = Host::start().await;
        host.reject(None, "a").await;
        host.catalog.traffic.lock().failures = failures.into();

        let report = host.run(job(redrive(), &[])).await.results.remove(0);
        assert!(report.result == result && report.detail.contains(detail), "{report:?}");

        if result == NotRemoved {
            assert_eq!(host.results(job(redrive(), &[])).await, [Removed]);
        }
        assert_eq!((host.depth("dead"), host.handler.calls().len()), (0, 1));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pass_releases_messages_in_the_order_of_their_arrival() {
    let host = Host::start().await;
    for number in 0..1_100 {
        host.reject_elsewhere(None, &number.to_string()).await;
    }

    host.results(job(Operation::Scan, &[])).await;

    let traffic = host.catalog.traffic.lock();
    assert_eq!(traffic.received.len(), 1_100);
    assert!(traffic.settled.iter().map(|it| &it.receipt).eq(&traffic.received));
}

#[tokio::test]
async fn a_failed_release_tells_the_next_pass_to_wait_unless_the_lease_is_gone() {
    for (failure, must_wait) in [(Refused, true), (Gone, false)] {
        let host = Host::start().await;
        host.reject(None, "a").await;
        host.catalog.traffic.lock().failures.push_back(failure);

        host.results(job(Operation::Scan, &[])).await;
        assert_eq!(host.index.set_leased(&any_lock(), "dead".into(), true).await, Ok(must_wait));
    }
}

#[tokio::test]
async fn a_pass_receives_and_redrives_only_as_many_as_fit_in_memory() {
    // The argument is the size of the host's memory, of which one pass may use a sixteenth: 204,000
    // bytes. Two messages of 100,000 bytes fit, so a receive asks for two. A redrive reads the
    // copies in the store's index, which count 3 KiB more each. Two of those don't fit, so only one
    // at a time is redriven and removed.
    let memory = MessageMemory::new(16 * 204_000);
    let host = Host::start_with(|subscription| subscription.message_memory = memory).await;
    for number in 0..20 {
        host.reject_large(number, 100_000).await;
    }

    assert_eq!(host.results(job(redrive(), &[])).await, [Handled; 20]);

    let traffic = host.catalog.traffic.lock();
    assert_eq!((traffic.largest_receive, traffic.largest_removal), (2, 1));
}

#[tokio::test]
async fn a_redrive_of_more_dead_letters_than_fit_in_memory_says_so_and_continues_when_repeated() {
    let memory = MessageMemory::new(400_000);
    let host = Host::start_with(|subscription| subscription.message_memory = memory).await;
    for number in 0..60 {
        host.reject_large(number, 10).await;
    }

    let mut handled = Vec::new();
    for _repetition in 0..20 {
        let status = host.run(job(redrive(), &[])).await;
        assert!(status.results.iter().all(|report| report.result == Handled), "{status:?}");
        handled.push(status.results.len());

        let Some(error) = status.errors.first() else { break };
        assert!(error.contains("too many for this host's memory; repeat"), "{error}");
    }
    assert!(handled.len() > 1 && handled.iter().sum::<usize>() == 60, "{handled:?}");
}

//! Checks that a source has the capabilities that it declares, and that a destination reports its
//! *depth*, the number of its messages (S-1, S-7).

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use pumphouse_contract::ports::{Action, Depth, Settlement, Source};
use pumphouse_test_support::wait_until;
use tokio::time::sleep;

use super::{Case, Holds, NotApplicable, Verdict, ack, case, defer, reject};
use crate::backend::{QueueOptions, Role};
use crate::fixture::{Fixture, INSPECTION_LEASE, Queues, both, ensure_eq, request, settle};
use crate::host::HostOptions;

pub(super) const CASES: &[Case] = &[
    case!(
        "S-1",
        "at least once",
        at_least_once,
        "every message is handled even if settlements are lost, and some are handled twice"
    ),
    case!("S-1", "batches", batches, "batch sizes and long polls match the source's capabilities"),
    case!(
        "S-1",
        "times",
        delays_and_leases,
        "the broker accepts the maximum delay and lease, and doesn't end either early",
        unless = "a lease lasts as long as its connection"
    ),
    case!(
        "S-7",
        "",
        depth,
        "a destination reports its depth, and the age of its oldest message if the broker knows it",
        unless = "the broker doesn't report the depth"
    ),
    case!(
        "S-7",
        "native",
        native_depth,
        "the destination of a native policy reports the messages that the broker moved there",
        unless = "the broker has no native policy, or doesn't report the depth"
    ),
];

/// How long to wait for a redelivery. Even on an idle machine, the Pub/Sub emulator needs about 40
/// s to redeliver the unacknowledged messages of a stream.
const REDELIVERY_TIMEOUT: Duration = Duration::from_secs(120);

async fn at_least_once(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_short_lease_queues().await?;
    let host =
        queues.start_host(HostOptions { short_lease: true, ..HostOptions::default() }).await?;
    host.source.faults.drop_settlements.store(2, std::sync::atomic::Ordering::SeqCst);
    let tags: Vec<String> = (0..8).map(|number| format!("m{number}")).collect();
    for tag in &tags {
        queues.send(tag, ack()).await?;
    }
    for tag in &tags {
        host.wait_for_ack(tag).await?;
    }
    host.end_leases_after(tags.len()).await?;
    wait_until(REDELIVERY_TIMEOUT, "two redeliveries", || {
        host.events.count("CallStarted") >= tags.len() + 2
    })
    .await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    let twice = tags.iter().filter(|tag| host.calls.counts(tag).len() > 1).count();
    ensure!(twice > 0, "a lost acknowledgement must cause a duplicate");
    Ok(Holds)
}

async fn receive_some(
    source: &dyn Source,
    max: usize,
) -> Result<Vec<pumphouse_contract::Delivery>> {
    let started = Instant::now();
    loop {
        let received = source.receive(request(max, Duration::from_secs(1))).await?;
        if !received.is_empty() {
            return Ok(received);
        }
        ensure!(started.elapsed() < Duration::from_secs(60), "nothing was received");
    }
}

async fn batches(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let source = queues.source().await?;
    let capabilities = *source.capabilities();
    let started = Instant::now();
    let received = source.receive(request(1, Duration::ZERO)).await?;
    ensure!(received.is_empty(), "an empty queue returned {received:?}");
    let received = source.receive(request(1, Duration::from_secs(1))).await?;
    ensure!(received.is_empty(), "an empty queue returned {received:?}");
    let max = capabilities.max_wait.min(Duration::from_secs(20));
    ensure!(started.elapsed() < max, "two waits of a second took {:?}", started.elapsed());
    long_poll(&queues, &*source).await?;
    let number = 6.min(capabilities.receive_batch);
    for message in 0..number {
        queues.send(&format!("m{message}"), ack()).await?;
    }
    let mut all = receive_some(&*source, 1).await?;
    ensure_eq("messages of a receive for one", all.len(), 1)?;
    while all.len() < number {
        let more = receive_some(&*source, capabilities.receive_batch).await?;
        ensure!(more.len() <= capabilities.receive_batch, "more than a batch: {}", more.len());
        all.extend(more);
    }
    settle_together(&*source, &all, capabilities.settle_batch).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    Ok(Holds)
}

/// Checks that a receive accepts the maximum wait, and returns early when a message arrives.
async fn long_poll(queues: &Queues, source: &dyn Source) -> Result<()> {
    let max = source.capabilities().max_wait;
    let send = async {
        sleep(Duration::from_millis(300)).await;
        queues.send("late", ack()).await
    };
    let started = Instant::now();
    let poll = async { Ok(source.receive(request(1, max)).await?) };
    let (polled, ()) = both(poll, send).await?;
    ensure!(started.elapsed() < max, "a message did not end a wait of {max:?}");
    let late = polled.first().context("the wait ended without its message")?;
    settle(source, late, Action::Remove).await
}

/// Settles the deliveries in requests of up to `batch`. Every second delivery is released, and must
/// come back. The others are acknowledged.
async fn settle_together(
    source: &dyn Source,
    deliveries: &[pumphouse_contract::Delivery],
    batch: usize,
) -> Result<()> {
    let settlements = deliveries.iter().enumerate().map(|(number, delivery)| Settlement {
        receipt: delivery.receipt.clone(),
        action: if number % 2 == 0 { Action::Remove } else { Action::Release(Duration::ZERO) },
    });
    let mut answers = Vec::new();
    for request in Vec::from_iter(settlements).chunks(batch) {
        answers.extend(source.settle(request.to_vec()).await);
    }
    ensure_eq("answers", answers.len(), deliveries.len())?;
    ensure!(answers.iter().all(Result::is_ok), "a settlement failed: {answers:?}");
    for _ in 0..deliveries.len() / 2 {
        let again = receive_some(source, 1).await?;
        let again = again.first().context("nothing came back")?;
        settle(source, again, Action::Remove).await?;
    }
    Ok(())
}

async fn delays_and_leases(fixture: Fixture) -> Result<Verdict> {
    max_delay(&fixture.create_queues().await?).await?;
    let queues = fixture.create_short_lease_queues().await?;
    let source = queues.source().await?;
    if fixture.configuration().withholds_expired {
        queues.send_without_key("m", ack()).await?;
    } else {
        queues.send("m", ack()).await?;
    }
    let lease = fixture.configuration().min_lease;
    let (delivery, _) = receive_with_lease(&*source, INSPECTION_LEASE).await?;
    let delay = Duration::from_secs(2);
    let from = Instant::now();
    settle(&*source, &delivery, Action::Release(delay)).await?;
    let (delivery, requested_at) = receive_with_lease(&*source, lease).await?;
    check_elapsed("a delay", from, delay)?;
    if !fixture.configuration().leases_expire {
        let received = source.receive(request(1, lease * 2)).await?;
        ensure!(received.is_empty(), "a lease has expired: {received:?}");
        settle(&*source, &delivery, Action::Remove).await?;
        queues.wait_for_depth(Role::Source, 0).await?;
        return Ok(NotApplicable);
    }

    // Let the lease expire. The response that began the lease may have arrived late, so measure
    // from the earliest time at which the lease can have begun.
    drop(delivery);
    let from = requested_at.max(from + delay);
    let (delivery, _) = receive_with_lease(&*source, INSPECTION_LEASE).await?;
    check_elapsed("a lease", from, lease - Duration::from_millis(500))?;
    settle(&*source, &delivery, Action::Remove).await?;
    source.close().await;
    queues.wait_for_depth(Role::Source, 0).await?;
    Ok(Holds)
}

fn check_elapsed(what: &str, from: Instant, length: Duration) -> Result<()> {
    // The server's clock can differ slightly.
    let tolerance = Duration::from_millis(250);
    let passed = from.elapsed();
    ensure!(passed + tolerance >= length, "{what} of {length:?} ended after {passed:?}");
    Ok(())
}

/// Receives the next message with this lease. Also returns when the successful request started.
async fn receive_with_lease(
    source: &dyn Source,
    lease: Duration,
) -> Result<(pumphouse_contract::Delivery, Instant)> {
    let started = Instant::now();
    loop {
        let mut request = request(1, Duration::from_secs(1));
        request.lease = lease;
        let requested_at = Instant::now();
        if let Some(delivery) = source.receive(request).await?.pop() {
            return Ok((delivery, requested_at));
        }
        ensure!(started.elapsed() < Duration::from_secs(60), "nothing came back");
    }
}

async fn max_delay(queues: &Queues) -> Result<()> {
    let source = queues.source().await?;
    let capabilities = *source.capabilities();
    queues.send("m", ack()).await?;
    // This also tests the maximum lease.
    let (delivery, _) = receive_with_lease(&*source, capabilities.max_lease).await?;
    let mut max = capabilities.max_delay;
    if capabilities.delay_counts_from_receive {
        max = max.saturating_sub(Duration::from_secs(2));
    }
    settle(&*source, &delivery, Action::Release(max)).await?;
    let received = source.receive(request(1, Duration::from_secs(1))).await?;
    ensure!(received.is_empty(), "a delayed message came back: {received:?}");
    queues.wait_for_depth(Role::Source, 1).await
}

async fn depth(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    for number in 0..3 {
        queues.send(&format!("m{number}"), reject("none")).await?;
    }
    host.wait_for_events("CopyPublished", 3).await?;
    queues.wait_for_depth(Role::DeadLetter, 3).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    let depth = queues.sink(Role::DeadLetter).await?.depth().await?;
    if !fixture.configuration().reports_depth {
        ensure_eq("the depth", depth, Depth::default())?;
        ensure_eq("published copies", host.events.count("CopyPublished"), 3)?;
        return Ok(NotApplicable);
    }
    ensure_eq("the depth", depth.messages, Some(3))?;
    // Only some brokers report the age. For the others, the host relies on its own record of the
    // dead letters that it has published.
    ensure_eq(
        "whether the age is known",
        depth.oldest_age.is_some(),
        fixture.configuration().reports_age,
    )?;
    ensure_eq("published copies", host.events.count("CopyPublished"), 3)?;
    Ok(Holds)
}

async fn native_depth(fixture: Fixture) -> Result<Verdict> {
    let configuration = fixture.configuration();
    if !configuration.has_native_limit() || !configuration.reports_depth {
        return Ok(NotApplicable);
    }
    let options =
        QueueOptions { native: Some(configuration.native_limit(1)), ..QueueOptions::default() };
    let queues = fixture.create_queues_with(options).await?;
    let host = queues.start_host(HostOptions::budget(10)).await?;
    queues.send("m", defer()).await?;
    queues.wait_for_depth(Role::Native, 1).await?;
    host.stop().await?;

    let depth = queues.sink(Role::Native).await?.depth().await?;
    ensure_eq("the depth", depth.messages, Some(1))?;
    Ok(Holds)
}

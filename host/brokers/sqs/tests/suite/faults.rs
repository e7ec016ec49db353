//! Failures between the host and SQS, simulated by a proxy in front of two emulators.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::BrokerCount;
use pumphouse_contract::ports::{
    Action, PublishError, ReceiveError, SettleFailure, Settlement, Sink, Source,
};
use pumphouse_pump::SystemClock;
use pumphouse_sqs::{Provision, SinkSpec, SourceSpec, Sqs, Timeouts};
use pumphouse_test_brokers::sqs::{SqsProxy, edit};
use pumphouse_test_support::{eventually_some, within_a_minute};

use crate::common::{
    self, ARRIVAL_TIMEOUT, LEASE, ack, connect, is_empty, outgoing, receive_one, request, settings,
    unique,
};
use crate::fixture::fauxqs;

against_both!(
    entries_of_a_batch_fail_separately,
    c_6_a_missing_count_is_unreadable,
    an_unanswered_receive_times_out,
    too_many_messages_in_flight_are_no_missing_permission,
    an_unanswered_settlement_times_out,
    an_unconfirmed_publish_fails,
    a_failed_request_fails_every_entry,
    the_same_message_twice_in_one_receive_is_two_deliveries,
    polls_never_keep_a_settlement_waiting,
);

struct Fixture {
    proxy: SqsProxy,
    source: Arc<dyn Source>,
    sink: Arc<dyn Sink>,
}

impl Fixture {
    async fn new(endpoint: &str) -> Self {
        Self::with_timeouts(endpoint, Timeouts::default()).await
    }

    /// Callers should shorten only the timeout that their test waits for, because a busy machine
    /// could exceed any other short timeout.
    async fn with_timeouts(endpoint: &str, timeouts: Timeouts) -> Self {
        let queue = unique("faults");
        common::sink(&connect(endpoint).await, &queue).await;
        let proxy = SqsProxy::start(endpoint).await.expect("a proxy");
        let mut settings = settings(&proxy.endpoint());
        settings.timeouts = timeouts;
        let sqs = Sqs::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection");
        let source =
            sqs.source(SourceSpec::new(&queue, Provision::Assume)).await.expect("a source");
        let sink = sqs.sink(SinkSpec::new(&queue, Provision::Assume)).await.expect("a sink");
        proxy.reset();
        Self { proxy, source, sink }
    }

    async fn with_deliveries(
        endpoint: &str,
        messages: usize,
    ) -> (Self, Vec<pumphouse_contract::Delivery>) {
        let fixture = Self::new(endpoint).await;
        for at in 0..messages {
            fixture.sink.publish(outgoing(&at.to_string())).await.expect("published");
        }
        let mut got = Vec::new();
        within_a_minute(async {
            while got.len() < messages {
                let more = fixture.source.receive(request(10, ARRIVAL_TIMEOUT, LEASE)).await;
                got.extend(more.expect("a receive"));
            }
        })
        .await;
        (fixture, got)
    }
}

fn batch(got: &[pumphouse_contract::Delivery], action: Action) -> Vec<Settlement> {
    got.iter().map(|it| Settlement { receipt: it.receipt.clone(), action }).collect()
}

async fn entries_of_a_batch_fail_separately(endpoint: &str) {
    for (operation, action) in [
        ("DeleteMessageBatch", Action::Remove),
        ("ChangeMessageVisibilityBatch", Action::Release(Duration::ZERO)),
    ] {
        for (code, is_sender_fault, failure) in [
            ("InternalError", false, SettleFailure::Retry),
            ("InvalidParameterValue", true, SettleFailure::Refused),
            ("ReceiptHandleIsInvalid", true, SettleFailure::Gone),
        ] {
            let (fixture, got) = Fixture::with_deliveries(endpoint, 10).await;
            let failed = fixture.proxy.on(operation).nth(1).fail_entries(2, code, is_sender_fault);
            let results = fixture.source.settle(batch(&got, action)).await;
            assert_eq!(failed.count(), 1);
            let error: Vec<_> = results.into_iter().filter_map(Result::err).collect();
            assert_eq!(error.len(), 2, "{code}");
            for (error, delivery) in error.iter().zip(&got) {
                assert_eq!(error.failure, failure, "{}", error.text);
                assert!(error.text.contains(code), "{}", error.text);
                assert_eq!(error.settlement.receipt, delivery.receipt);
            }
            // The two failed entries had no effect, so a retry succeeds.
            let again = error.into_iter().map(|it| it.settlement).collect();
            assert!(fixture.source.settle(again).await.iter().all(Result::is_ok));
        }
    }
}

/// The receive still succeeds, so the host can release this one message and handle the others.
async fn c_6_a_missing_count_is_unreadable(endpoint: &str) {
    let fixture = Fixture::new(endpoint).await;
    fixture.sink.publish(outgoing("uncounted")).await.expect("published");
    let strip = edit::without_attribute("ApproximateReceiveCount");
    fixture.proxy.on("ReceiveMessage").nth(1).rewrite(strip);
    let got = receive_one(fixture.source.as_ref(), LEASE).await;
    assert!(matches!(got.broker_count, BrokerCount::Unreadable(_)), "{:?}", got.broker_count);
}

/// The server sends nothing or only headers, or the connection is dead.
async fn an_unanswered_receive_times_out(endpoint: &str) {
    let timeouts = Timeouts { poll_margin: Duration::from_secs(1), ..Timeouts::default() };
    let fixture = Fixture::with_timeouts(endpoint, timeouts).await;
    let wait = Duration::from_secs(1);
    for nth in 0..3 {
        match nth {
            0 => drop(fixture.proxy.on("ReceiveMessage").times(1).hang()),
            1 => drop(fixture.proxy.on("ReceiveMessage").times(1).headers_only()),
            _ => fixture.proxy.network().freeze(),
        }
        let error = within_a_minute(fixture.source.receive(request(10, wait, LEASE)))
            .await
            .expect_err("no answer");
        assert!(matches!(error, ReceiveError::Unavailable(..)), "{error}");
        // The wait, and the margin of one second.
        assert!(error.to_string().contains("no answer within 2s"), "{error}");
        // Each dead connection in the pool fails one request. Without a message, the next receive
        // would spend its wait, and have only the margin for a new connection.
        let publish = async || fixture.sink.publish(outgoing("next")).await.ok();
        eventually_some("a published message", publish).await;
        let next = fixture.source.receive(request(10, wait, LEASE)).await;
        assert!(next.is_ok(), "{nth}: {next:?}");
    }
}

async fn an_unanswered_settlement_times_out(endpoint: &str) {
    let (fixture, got) = Fixture::with_deliveries(endpoint, 2).await;
    let hung = fixture.proxy.on("DeleteMessageBatch").nth(1).hang();
    let results = within_a_minute(fixture.source.settle(batch(&got, Action::Remove))).await;
    assert_eq!(hung.count(), 1);
    for response in results {
        let error = response.expect_err("no answer");
        assert_eq!(error.failure, SettleFailure::Retry, "{}", error.text);
        assert!(error.text.contains("no answer within 5s"), "{}", error.text);
    }
    assert!(fixture.source.settle(batch(&got, Action::Remove)).await.iter().all(Result::is_ok));
}

/// An unknown result counts as a failure, even if the message was published. The host must not
/// remove an original before its dead letter is confirmed (C-9).
async fn an_unconfirmed_publish_fails(endpoint: &str) {
    let timeouts = Timeouts { publish: Duration::from_secs(3), ..Timeouts::default() };
    let fixture = Fixture::with_timeouts(endpoint, timeouts).await;
    // Each of the next five publishes meets one of these faults.
    fixture.proxy.on("SendMessage").nth(1).hang();
    fixture.proxy.on("SendMessage").nth(1).drop_before();
    fixture.proxy.on("SendMessage").nth(1).drop_after();
    fixture.proxy.on("SendMessage").nth(1).error(503, "ServiceUnavailable", "later");
    fixture.proxy.on("SendMessage").nth(1).error(400, "RequestThrottled", "slower");
    for fault in 0..5 {
        let error = fixture.sink.publish(outgoing("unsure")).await.expect_err("not confirmed");
        assert!(matches!(error, PublishError::Unavailable(..)), "{fault}: {error}");
    }
    assert_eq!(fixture.proxy.count("SendMessage"), 5, "the sink never retries");
    fixture.proxy.on("SendMessage").nth(1).error(403, "AccessDenied", "no");
    let error = fixture.sink.publish(outgoing("denied")).await.expect_err("denied");
    assert!(matches!(error, PublishError::Unavailable(..)), "{error}");
    // Exactly one message has arrived: `drop_after` forwarded its request, and lost only the
    // answer.
    ack(fixture.source.as_ref(), &receive_one(fixture.source.as_ref(), LEASE).await).await;
    assert!(is_empty(fixture.source.as_ref()).await);
}

async fn a_failed_request_fails_every_entry(endpoint: &str) {
    let (fixture, got) = Fixture::with_deliveries(endpoint, 3).await;
    for (status, code, failure) in [
        (500, "InternalError", SettleFailure::Retry),
        (400, "RequestThrottled", SettleFailure::Retry),
        (403, "AccessDenied", SettleFailure::Refused),
        (400, "AWS.SimpleQueueService.NonExistentQueue", SettleFailure::Gone),
    ] {
        fixture.proxy.on("DeleteMessageBatch").times(1).error(status, code, "scripted");
        for response in fixture.source.settle(batch(&got, Action::Remove)).await {
            let error = response.expect_err("it failed");
            assert_eq!(error.failure, failure, "{}", error.text);
        }
    }
    for (status, code) in
        [(403, "AccessDenied"), (400, "QueueDoesNotExist"), (500, "InternalError")]
    {
        fixture.proxy.on("ReceiveMessage").times(1).error(status, code, "scripted");
        let error = fixture
            .source
            .receive(request(1, ARRIVAL_TIMEOUT, LEASE))
            .await
            .expect_err("it failed");
        let fits = match code {
            "AccessDenied" => matches!(error, ReceiveError::Denied(..)),
            "QueueDoesNotExist" => matches!(error, ReceiveError::Missing(..)),
            _ => matches!(error, ReceiveError::Unavailable(..)),
        };
        assert!(fits, "{code}: {error}");
    }
}

async fn the_same_message_twice_in_one_receive_is_two_deliveries(endpoint: &str) {
    let fixture = Fixture::new(endpoint).await;
    fixture.sink.publish(outgoing("twice")).await.expect("published");
    fixture.proxy.on("ReceiveMessage").nth(1).rewrite(edit::twice);
    let got = fixture.source.receive(request(10, ARRIVAL_TIMEOUT, LEASE)).await.expect("a receive");
    assert_eq!(got.len(), 2);
    for response in fixture.source.settle(batch(&got, Action::Remove)).await {
        if let Err(error) = response {
            assert_eq!(error.failure, SettleFailure::Gone, "{}", error.text);
        }
    }
    assert!(is_empty(fixture.source.as_ref()).await);
}

async fn polls_never_keep_a_settlement_waiting(endpoint: &str) {
    let (fixture, got) = Fixture::with_deliveries(endpoint, 1).await;
    // These polls end only when the test aborts them, or after the longest wait.
    fixture.proxy.on("ReceiveMessage").hang();
    let poll = |source: Arc<dyn Source>| async move {
        source.receive(request(1, Duration::from_secs(20), LEASE)).await
    };
    let polls: Vec<_> = (0..20).map(|_| tokio::spawn(poll(fixture.source.clone()))).collect();
    // The 20 polls, and the receive in `with_deliveries`.
    assert!(fixture.proxy.wait_for("ReceiveMessage", 21, Duration::from_secs(60)).await);
    assert!(fixture.source.settle(batch(&got, Action::Remove)).await.iter().all(Result::is_ok));
    for poll in polls {
        assert!(!poll.is_finished(), "a poll ended before the settlement");
        poll.abort();
    }
}

/// SQS hides a message for at most 12 hours after its receive.
#[tokio::test]
async fn a_twelve_hour_delay_is_reduced_by_the_time_since_the_receive() {
    let (fixture, got) = Fixture::with_deliveries(&fauxqs().await, 1).await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    fixture.proxy.reset();
    let delay = Action::Release(Duration::from_secs(43_200));
    assert!(fixture.source.settle(batch(&got, delay)).await.iter().all(Result::is_ok));
    let sent = fixture.proxy.requests().first().expect("a request").clone();
    let seconds = sent["Entries"][0]["VisibilityTimeout"].as_u64().expect("seconds");
    assert!((43_100..=43_198).contains(&seconds), "{seconds}");
}

async fn too_many_messages_in_flight_are_no_missing_permission(endpoint: &str) {
    let Fixture { proxy, source, .. } = Fixture::new(endpoint).await;
    proxy.on("ReceiveMessage").error(403, "OverLimit", "too many");

    let error = source.receive(request(1, ARRIVAL_TIMEOUT, LEASE)).await.unwrap_err();

    assert!(
        matches!(&error, ReceiveError::Unavailable(_, text) if text.contains("deferred")),
        "{error}"
    );
}

//! Streams against a scripted server: which messages are buffered, which are released together, and
//! how a stream continues after it ends.

use std::time::Duration;

use pumphouse_contract::ports::{Action, ReceiveError, SettleFailure};
use pumphouse_pubsub::SourceSpec;
use pumphouse_test_support::within_a_minute;
use tonic::Code;

use super::server::{Call, End, Script, ScriptedServer};
use super::{Reader, S, text, texts};

const NOW: Duration = Duration::ZERO;

async fn start(configure: impl FnOnce(&mut SourceSpec)) -> (ScriptedServer, Reader) {
    let server = ScriptedServer::start().await;
    let reader = Reader::new(&server.endpoint(), configure).await;
    (server, reader)
}

async fn expect_and_ack(reader: &Reader, bodies: &[&str]) {
    for body in bodies {
        let next = reader.receive_one().await;
        assert_eq!(text(&next), *body);
        reader.ack(vec![next]).await;
    }
}

/// If buffered messages are handled well before their leases end, they need no requests except
/// their acks (C-6).
#[tokio::test]
async fn buffering_needs_no_extra_calls() {
    let (server, reader) = start(|spec| spec.concurrency = 3).await;
    let all: Vec<String> = (0..20).map(|n| format!("{n}")).collect();
    server.publish("", &all.iter().map(String::as_str).collect::<Vec<_>>());
    let mut handled = Vec::new();
    while handled.len() < 20 {
        let got = reader.receive(3).await.unwrap();
        assert!(got.len() <= 3, "C-18: never more than there are permits");
        if handled.is_empty() {
            server.wait_until("all pushed", |server| server.sent().len() == 20).await;
            assert_eq!(reader.source.buffered(), 20 - got.len());
        }
        handled.extend(texts(&got));
        reader.ack(got).await;
    }
    assert_eq!(handled, all, "without a key they come as they were pushed");
    assert_eq!(server.unacked(), Vec::<String>::new());
    assert!(server.sent().iter().all(|(_, count)| *count == 1));
    assert_eq!(server.modified(), vec![], "C-6: no call per delivery beyond the acknowledgement");
    assert_eq!(reader.source.buffered(), 0);
}

#[tokio::test]
async fn c_22_a_stream_follows_the_concurrency_in_large_steps() {
    let (server, reader) = start(|_| {}).await;
    server.publish("", &["before"]);
    let in_progress = reader.receive(1).await.unwrap();

    for (messages, streams) in [(100, 2), (70, 2), (128, 2), (20, 3)] {
        reader.source.set_concurrency(messages);
        server.wait_until("another stream", |server| server.streams() == streams).await;
    }
    server.publish("", &["after"]);
    expect_and_ack(&reader, &["after"]).await;
    reader.ack(in_progress).await;

    let limits = server.calls().into_iter().filter_map(|call| match call {
        Call::Stream(_, _, max_outstanding) => Some(max_outstanding),
        _ => None,
    });
    assert_eq!(Vec::from_iter(limits), [16, 128, 32]);
    assert_eq!((server.count("before"), server.unacked().len()), (1, 0));
}

#[tokio::test]
async fn overflow_is_released_in_order_with_a_delay() {
    let (server, reader) = start(|spec| {
        spec.max_buffered = 5;
        spec.ordered = true;
    })
    .await;
    server.publish("k", &["0", "1", "2", "3", "4", "5", "6", "7"]);
    let head = reader.receive_one().await;
    server.wait_until("the overflow is released", |server| !server.modified().is_empty()).await;
    assert_eq!(server.modified(), vec![(vec!["5".into(), "6".into(), "7".into()], 10)]);
    assert_eq!(reader.source.buffered(), 4);
    // New messages must not overtake those that were released.
    server.shared.model().eager = true;
    server.publish("k", &["8"]);
    server.wait_until("the new message is released", |server| server.modified().len() == 2).await;
    let (data, seconds) = server.modified()[1].clone();
    assert_eq!(data, ["8"]);
    assert!((9..=10).contains(&seconds), "{seconds}");
    reader.ack(vec![head]).await;
}

/// The delivery counts of the key's later messages go up too, although no handler saw them.
#[tokio::test]
async fn releasing_a_message_also_releases_the_rest_of_its_key() {
    let (server, reader) = start(|spec| spec.ordered = true).await;
    server.publish("k", &["a", "b", "c"]);
    server.publish("l", &["x"]);
    let got = reader.receive(10).await.unwrap();
    assert_eq!(texts(&got), ["a", "x"], "one of each key");
    let (head, other) = (got[0].clone(), got[1].clone());
    reader.ack(vec![other]).await;
    reader.release(vec![head], S(1)).await;
    assert_eq!(server.modified(), vec![(vec!["a".into(), "b".into(), "c".into()], 1)]);
    for _ in 0..2 {
        let head = reader.receive_one().await;
        assert_eq!(text(&head), "a");
        reader.release(vec![head], NOW).await;
    }
    for name in ["a", "b", "c"] {
        let next = reader.receive_one().await;
        assert_eq!(text(&next), name, "S-6: nothing overtakes");
        assert_eq!(next.broker_count.count().0, 3, "the followers were delivered as often");
        reader.ack(vec![next]).await;
    }
    assert_eq!(server.modified().len(), 3, "one request per release");
    assert_eq!(server.unacked(), Vec::<String>::new());
}

#[tokio::test]
async fn buffered_messages_survive_a_reconnect() {
    let (server, reader) = start(|spec| spec.ordered = true).await;
    server.publish("k", &["a", "b", "c"]);
    let head = reader.receive_one().await;
    for end in [End::Clean, End::With(Code::Unavailable), End::With(Code::Internal)] {
        let streams = server.streams();
        server.end_streams(end);
        server.wait_until("another stream", |server| server.streams() > streams).await;
    }
    reader.ack(vec![head]).await;
    expect_and_ack(&reader, &["b", "c"]).await;
    assert_eq!(server.unacked(), Vec::<String>::new());
    assert!(server.sent().iter().all(|(_, count)| *count == 1));
}

/// After a connection error, the service may send everything again. New deliveries replace the
/// buffered ones.
#[tokio::test]
async fn a_duplicate_of_an_in_flight_message_is_counted_and_waits() {
    let (server, reader) = start(|spec| spec.ordered = true).await;
    server.publish("k", &["a", "b", "c"]);
    let first = reader.receive_one().await;
    server.end_streams(End::With(Code::Internal));
    for name in ["a", "b", "c"] {
        server.send_again(name);
    }
    server.wait_until("all sent again", |server| server.count("c") >= 2).await;
    server.wait_until("it is counted", |_| reader.source.duplicates() == 1).await;
    assert_eq!(reader.receive_for(10, S(0)).await.unwrap().len(), 0, "the first is still handled");
    assert_eq!(reader.source.buffered(), 3);
    // The service has a newer delivery and ignores this acknowledgement.
    reader.ack(vec![first]).await;
    expect_and_ack(&reader, &["a", "b", "c"]).await;
    assert_eq!(server.unacked(), Vec::<String>::new());
}

#[tokio::test]
async fn a_duplicate_without_a_key_waits_for_the_first_too() {
    let (server, reader) = start(|_| {}).await;
    server.publish("", &["a"]);
    let first = reader.receive_one().await;
    server.send_again("a");
    server.wait_until("it is counted", |_| reader.source.duplicates() == 1).await;
    assert_eq!(reader.receive_for(10, S(0)).await.unwrap().len(), 0);
    reader.release(vec![first], NOW).await;
    let again = reader.receive_one().await;
    reader.ack(vec![again]).await;
    assert_eq!(server.unacked(), Vec::<String>::new());
}

/// If the response to an ack is lost, the next message of the key must wait.
#[tokio::test]
async fn a_key_is_blocked_until_the_acknowledgement_is_confirmed() {
    let (server, reader) = start(|spec| spec.ordered = true).await;
    server.publish("k", &["a", "b"]);
    let head = reader.receive_one().await;
    server.script_acknowledge(Script::SucceedsButReturns(Code::Unavailable));
    let response = reader.settle(vec![(&head, Action::Remove)]).await;
    assert_eq!(response[0].as_ref().unwrap_err().failure, SettleFailure::Retry);
    assert_eq!(reader.receive_for(10, S(0)).await.unwrap().len(), 0);
    reader.ack(vec![head]).await;
    assert_eq!(text(&reader.receive_one().await), "b");
}

#[tokio::test]
async fn a_refused_acknowledgement_releases_the_rest_of_its_key() {
    let (server, reader) = start(|spec| spec.ordered = true).await;
    server.publish("k", &["a", "b", "c"]);
    let head = reader.receive_one().await;
    server.script_acknowledge(Script::Fails(Code::PermissionDenied));
    let response = reader.settle(vec![(&head, Action::Remove)]).await;
    assert_eq!(response[0].as_ref().unwrap_err().failure, SettleFailure::Refused);
    let (data, seconds) = server.modified()[0].clone();
    assert_eq!(data, ["b", "c"]);
    assert!((38..=40).contains(&seconds), "the delay is the rest of the first lease: {seconds}");
}

#[tokio::test]
async fn a_retryable_release_failure_keeps_the_key_blocked() {
    let (server, reader) = start(|spec| spec.ordered = true).await;
    server.publish("k", &["a", "b"]);
    let head = reader.receive_one().await;
    server.script_modify(Script::Fails(Code::Unavailable));
    let response = reader.settle(vec![(&head, Action::Release(NOW))]).await;
    assert_eq!(response[0].as_ref().unwrap_err().failure, SettleFailure::Retry);
    assert_eq!(reader.receive_for(10, S(0)).await.unwrap().len(), 0);
    assert_eq!(reader.source.buffered(), 1);
    reader.release(vec![head], NOW).await;
    // The source has raised the delay from 0 to 1 s. Without a delay, Google's emulator would put
    // these messages behind others of their key.
    assert_eq!(server.modified(), vec![(vec!["a".into(), "b".into()], 1)]);
    expect_and_ack(&reader, &["a", "b"]).await;
}

/// Google's emulator sends new messages although an earlier one of their key was released. With
/// `eager`, the scripted server does the same.
#[tokio::test]
async fn a_new_message_cannot_overtake_released_ones() {
    let server = ScriptedServer::start().await;
    server.shared.model().eager = true;
    let reader = Reader::new(&server.endpoint(), |spec| spec.ordered = true).await;
    server.publish("k", &["a", "b"]);
    let head = reader.receive_one().await;
    reader.release(vec![head], S(2)).await;
    server.publish("k", &["c"]);
    server.wait_until("the new message is released", |server| server.modified().len() == 2).await;
    assert_eq!(server.modified()[1], (vec!["c".into()], 2));
    expect_and_ack(&reader, &["a", "b", "c"]).await;
}

/// One request extends the leases of all buffered messages. It omits the message that is being
/// handled, whose lease the source's caller extends.
#[tokio::test]
async fn buffered_messages_are_extended_before_their_leases_end() {
    let (server, reader) = start(|spec| spec.ordered = true).await;
    server.publish("k", &["a", "b", "c"]);
    let head = reader.receive_one().await;
    assert!(
        head.lease.left(reader.clock.now()) > S(38),
        "the 10 s that were asked for, and 30 s more"
    );
    reader.clock.advance(S(27));
    server.wait_until("extended", |server| server.modified().len() == 1).await;
    assert_eq!(server.modified(), vec![(vec!["b".into(), "c".into()], 40)]);
    tokio::time::sleep(S(2)).await;
    assert_eq!(server.modified().len(), 1, "once");
    // The lease of the message being handled ends without a settlement.
    reader.clock.advance(S(12));
    server
        .wait_until("the rest of the key is released", |server| server.modified().len() == 2)
        .await;
    assert_eq!(server.modified()[1], (vec!["b".into(), "c".into()], 0));
}

#[tokio::test]
async fn a_short_lease_is_extended_before_delivery() {
    let (server, reader) = start(|_| {}).await;
    server.publish("", &["a", "b"]);
    let first = reader.receive_one().await;
    server.wait_until("both pushed", |_| reader.source.buffered() == 1).await;
    reader.clock.advance(S(10));
    let got = reader.receive_with(1, S(5), S(35)).await.unwrap();
    assert_eq!(texts(&got), ["b"]);
    assert!(got[0].lease.left(reader.clock.now()) >= S(35));
    assert_eq!(server.modified(), vec![(vec!["b".into()], 40)]);
    // If the extension fails, the message isn't delivered. The service sends it again later.
    reader.release(vec![first], NOW).await;
    server.wait_until("sent again", |_| reader.source.buffered() == 1).await;
    reader.clock.advance(S(10));
    server.script_modify(Script::Fails(Code::Unavailable));
    assert_eq!(reader.receive_with(1, S(0), S(35)).await.unwrap().len(), 0);
    assert_eq!(reader.source.buffered(), 0);
}

/// The server accepts connections but never answers.
#[tokio::test]
async fn a_stream_reports_a_silent_server_and_recovers() {
    let server = ScriptedServer::start().await;
    server.set_silent(true);
    let reader = Reader::new(&server.endpoint(), |_| {}).await;
    let error = reader.receive_for(1, S(0)).await.unwrap_err();
    assert!(matches!(error, ReceiveError::Unavailable(..)), "{error}");
    server.set_silent(false);
    server.publish("", &["a"]);
    assert_eq!(text(&reader.receive_one().await), "a");
}

/// The first receive doesn't wait for a message to find out that the service is available.
#[tokio::test]
async fn an_idle_stream_is_not_an_error() {
    let (_server, reader) = start(|_| {}).await;
    assert_eq!(reader.receive_for(1, S(0)).await.unwrap().len(), 0);
    let before = std::time::Instant::now();
    assert_eq!(reader.receive_for(1, Duration::from_millis(300)).await.unwrap().len(), 0);
    assert!(before.elapsed() >= Duration::from_millis(300));
}

#[tokio::test]
async fn a_regular_disconnect_is_not_an_error() {
    let (server, reader) = start(|_| {}).await;
    server.publish("", &["first"]);
    reader.ack(vec![reader.receive_one().await]).await;
    server.end_streams(End::With(Code::Unavailable));
    server.publish("", &["second"]);
    let got = reader.receive_for(1, S(5)).await.expect("a disconnect is not an error");
    assert_eq!(texts(&got), ["second"]);
}

#[tokio::test]
async fn every_stream_error_is_reported_and_retried() {
    let codes = [
        (Code::Unavailable, "unavailable"),
        (Code::Internal, "unavailable"),
        (Code::Unknown, "unavailable"),
        (Code::Aborted, "unavailable"),
        (Code::DeadlineExceeded, "unavailable"),
        (Code::Cancelled, "unavailable"),
        (Code::ResourceExhausted, "unavailable"),
        (Code::NotFound, "missing"),
        (Code::PermissionDenied, "denied"),
        (Code::Unauthenticated, "denied"),
        (Code::InvalidArgument, "other"),
        (Code::FailedPrecondition, "other"),
    ];
    for (code, label) in codes {
        let server = ScriptedServer::start().await;
        server.script_stream(Script::Fails(code));
        server.publish("", &["a"]);
        let reader = Reader::new(&server.endpoint(), |_| {}).await;
        let error = reader.receive_for(1, S(0)).await.expect_err("an error");
        assert_eq!(error.label(), label, "{code:?}: {error}");
        assert_eq!(text(&reader.receive_one().await), "a", "{code:?}: it is opened again");
    }
}

#[tokio::test]
async fn a_drain_releases_buffered_messages_immediately() {
    let (server, reader) = start(|spec| spec.ordered = true).await;
    server.publish("k", &["a", "b", "c"]);
    let head = reader.receive_one().await;
    server.wait_until("all buffered", |_| reader.source.buffered() == 2).await;
    let waiting = reader.source.clone();
    let wait = tokio::spawn(async move { waiting.receive(super::request(1, S(10), S(10))).await });
    tokio::time::sleep(Duration::from_millis(50)).await;
    tokio::time::pause();
    reader.source.interrupt();
    let response = tokio::time::timeout(S(1), wait).await.expect("an immediate result").unwrap();
    tokio::time::resume();
    assert_eq!(response.unwrap().len(), 0);
    within_a_minute(reader.source.close()).await;
    assert_eq!(server.modified(), vec![(vec!["b".into(), "c".into()], 0)]);
    assert_eq!(reader.source.buffered(), 0);
    assert_eq!(reader.receive(10).await.unwrap().len(), 0);
    reader.ack(vec![head]).await;
    let sent = server.sent().len();
    tokio::time::sleep(Duration::from_millis(200)).await;
    assert_eq!(server.sent().len(), sent, "the stream is closed");
}

#[tokio::test]
async fn a_source_that_is_dropped_closes_its_stream() {
    let (server, reader) = start(|_| {}).await;
    server.publish("", &["a", "b"]);
    let _first = reader.receive_one().await;
    server.wait_until("buffered", |_| reader.source.buffered() == 1).await;
    drop(reader);
    server.wait_until("released", |server| server.modified() == vec![(vec!["b".into()], 0)]).await;
}

#[tokio::test]
async fn a_paused_source_releases_its_buffer_and_opens_a_new_stream_when_it_is_resumed() {
    let (server, reader) = start(|_| {}).await;
    server.publish("", &["a", "b"]);
    let first = reader.receive_one().await;
    server.wait_until("buffered", |_| reader.source.buffered() == 1).await;

    reader.source.set_paused(true);
    server.wait_until("released", |server| server.modified() == vec![(vec!["b".into()], 0)]).await;
    assert_eq!((reader.receive(10).await.unwrap().len(), reader.source.buffered()), (0, 0));
    reader.ack(vec![first]).await;

    reader.source.set_paused(false);
    expect_and_ack(&reader, &["b"]).await;
}

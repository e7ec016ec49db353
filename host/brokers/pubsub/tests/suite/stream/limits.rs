//! Google's limits that its emulator ignores: flow control, the calls on one connection, and the
//! quota of administrator calls.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::ports::Source;
use pumphouse_pubsub::{Mode, Provision, Pubsub, PubsubSettings, SourceSpec};
use pumphouse_test_support::request;
use tonic::Code;

use super::server::{End, Script, ScriptedServer};
use super::{Reader, S, TestClock, text};

/// Defers the messages that start with `bad` for longer than the test takes, and acknowledges the
/// others, until `good` of them are done.
async fn handle(reader: &Reader, good: usize) {
    let mut handled = 0;
    while handled < good {
        let next = reader.receive_one().await;
        if text(&next).starts_with("bad") {
            reader.release(vec![next], S(600)).await;
        } else {
            reader.ack(vec![next]).await;
            handled += 1;
        }
    }
}

#[tokio::test]
async fn deferred_messages_do_not_stop_the_others() {
    for is_ordered in [false, true] {
        let server = ScriptedServer::start().await;
        server.shared.model().has_flow_control = true;
        let reader = Reader::new(&server.endpoint(), |spec| spec.ordered = is_ordered).await;
        for number in 0..80 {
            let kind = if number < 40 { "bad" } else { "good" };
            let key = if is_ordered { number.to_string() } else { String::new() };
            server.publish(&key, &[&format!("{kind} {number}")]);
        }

        handle(&reader, 40).await;

        assert!(reader.source.buffered() <= 16);
        assert!(server.sent().iter().all(|(_, count)| *count == 1), "no delivery is wasted");
        // The stream returns when the delays have ended.
        let streams = server.streams();
        reader.clock.advance(S(600));
        server.wait_until("another stream", |server| server.streams() > streams).await;
    }
}

#[tokio::test]
async fn messages_that_arrive_behind_a_deferred_one_do_not_stop_other_keys() {
    let server = ScriptedServer::start().await;
    server.shared.model().has_flow_control = true;
    let reader = Reader::new(&server.endpoint(), |spec| spec.ordered = true).await;
    server.publish("hot", &["bad"]);
    reader.release(vec![reader.receive_one().await], S(600)).await;

    server.publish("hot", &["bad follower"; 20]);
    server.publish("other", &["good"]);

    handle(&reader, 1).await;
}

#[tokio::test]
async fn a_full_buffer_delivers_again_after_an_outage_although_there_is_no_stream() {
    let server = ScriptedServer::start().await;
    let reader =
        Reader::new(&server.endpoint(), |spec| (spec.concurrency, spec.max_buffered) = (4, 1))
            .await;
    server.publish("", &["bad"]);
    let first = reader.receive_one().await;
    server.publish("", &["good"]);
    server.wait_until("a full buffer", |_| reader.source.buffered() == 1).await;
    for _ in 0..100 {
        server.script_stream(Script::Fails(Code::Unavailable));
    }
    server.end_streams(End::With(Code::PermissionDenied));
    server
        .wait_until("a failed stream", |server| server.shared.scripts().streams.len() < 100)
        .await;

    reader.release(vec![first], S(600)).await;

    assert_eq!(text(&reader.receive_one().await), "good");
}

async fn open_many(server: &ScriptedServer, count: usize, mode: Mode) -> Vec<Arc<dyn Source>> {
    let settings = PubsubSettings {
        project: Some("project".to_owned()),
        endpoint: Some(server.endpoint()),
        ..PubsubSettings::default()
    };
    let pubsub = Pubsub::connect(settings, Arc::new(TestClock::default())).await.unwrap();
    let open = async |number| {
        let spec = SourceSpec::new(format!("sub-{number}"), Provision::Assume);
        pubsub.source(SourceSpec { mode, ..spec }).await.unwrap()
    };
    join_all((0..count).map(open)).await
}

async fn receive_nothing(sources: &[Arc<dyn Source>], wait: Duration) {
    for result in join_all(sources.iter().map(|it| it.receive(request(1, wait, S(10))))).await {
        assert_eq!(result.unwrap().len(), 0);
    }
}

#[tokio::test]
async fn more_streams_work_than_one_connection_has_room_for() {
    let server = ScriptedServer::start().await;
    let sources = open_many(&server, 110, Mode::Stream).await;

    receive_nothing(&sources, S(0)).await;

    server.wait_until("all streams", |server| server.streams() == 110).await;
}

#[tokio::test]
async fn idle_pulls_share_their_administrator_calls() {
    let server = ScriptedServer::start().await;
    let sources = open_many(&server, 60, Mode::Pull).await;

    receive_nothing(&sources, S(3)).await;

    assert_eq!(server.shared.scripts().administrator_calls, 2, "one for each connection");
}

#[tokio::test]
async fn a_used_up_quota_does_not_end_a_stream() {
    let server = ScriptedServer::start().await;
    server.shared.scripts().is_quota_used_up = true;
    let reader = Reader::new(&server.endpoint(), |_| {}).await;

    assert_eq!(reader.receive_for(1, S(0)).await.unwrap().len(), 0);

    server.publish("", &["a"]);
    assert_eq!((text(&reader.receive_one().await), server.streams()), ("a".to_owned(), 1));
}

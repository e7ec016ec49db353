//! Streams and groups that other programs use too.

use std::time::Duration;

use pumphouse_contract::ports::{Action, HeaderTypes, SettleFailure};
use pumphouse_contract::{Count, HeaderValue, Outgoing};
use pumphouse_test_support::{
    ack, body, count, eventually, outgoing, reject, release, request, settle,
};
use serde_json::json;

use crate::streams::{SOURCE, Streams};
use crate::{LEASE, Server, receive_now};

against_each!(
    a_new_group_starts_where_the_configuration_says,
    an_acknowledged_entry_stays_for_other_groups_and_leaves_the_depth,
    a_removed_dead_letter_is_deleted,
    a_stream_takes_binary_headers,
    the_abandoned_entries_of_an_earlier_consumer_are_taken_over,
    the_receipt_of_an_earlier_delivery_changes_nothing,
    a_waiting_receive_does_not_hold_up_a_settlement,
    an_entry_that_is_too_large_is_copied_once_and_the_next_one_arrives,
    an_entry_that_is_too_large_stays_pending_until_it_is_copied,
    large_entries_are_spread_over_receives_and_lose_no_delivery,
    the_body_can_be_in_another_field,
);

/// Adds an entry whose body has this many bytes.
pub(crate) fn add_large(server: &Server, bytes: usize) {
    let script = format!("redis.call('XADD', KEYS[1], '*', 'body', string.rep('x', {bytes}))");
    server.run(&["EVAL", &script, "1", "orders"]);
}

async fn a_new_group_starts_where_the_configuration_says(server: Server) {
    server.add("orders", "old");
    for (start, expected) in [("earliest", 1), ("latest", 0)] {
        let source = format!("stream = 'orders', group = '{start}', start = '{start}'");
        let streams = Streams::with(&server.url(), "provision = 'create'", &source, "dead").await;
        let depth = streams.open_publisher().await.depth().await.unwrap();
        assert_eq!(depth.messages, Some(expected), "before the group exists");
        assert_eq!(receive_now(&*streams.open_source().await).await.len() as u64, expected);
    }
}

async fn an_acknowledged_entry_stays_for_other_groups_and_leaves_the_depth(server: Server) {
    let streams = Streams::new(&server.url()).await;
    let (source, publisher) = (streams.open_source().await, streams.open_publisher().await);
    let depth = async || publisher.depth().await.unwrap().messages;

    server.add("orders", "leased");
    let mut deliveries = receive_now(&*source).await;
    server.add("orders", "waiting");
    assert_eq!(depth().await, Some(2));

    deliveries.extend(receive_now(&*source).await);
    for delivery in &deliveries {
        ack(&*source, delivery).await;
    }
    assert_eq!((depth().await, server.entries("orders").len()), (Some(0), 2));
}

async fn a_removed_dead_letter_is_deleted(server: Server) {
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;
    let sink = streams.open_sink(&streams.dead_letters.endpoint).await;
    for text in ["removed", "kept"] {
        server.add("orders", text);
        sink.publish(reject(&receive_now(&*source).await[0], "why")).await.unwrap();
    }

    let reader = streams.open_reader().await;
    let letters = receive_now(&*reader).await;
    ack(&*reader, &letters[0]).await;
    release(&*reader, &letters[1], Duration::ZERO).await;
    assert_eq!(sink.depth().await.unwrap().messages, Some(1));
    assert_eq!(Vec::from_iter(receive_now(&*reader).await.iter().map(body)), ["kept"]);
    assert_eq!(reader.lost(), 0);
}

async fn a_stream_takes_binary_headers(server: Server) {
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;
    let sink = streams.open_sink(streams.source.publisher.as_ref().unwrap()).await;
    assert_eq!(sink.header_types(), HeaderTypes::Bytes);

    let bytes = HeaderValue::Binary(vec![0xff, 0].into());
    let headers = [("raw", bytes.clone())].into_iter().collect();
    sink.publish(Outgoing { headers, ..outgoing("a") }).await.unwrap();
    assert_eq!(receive_now(&*source).await[0].message.headers.get("raw"), Some(&bytes));
}

async fn the_abandoned_entries_of_an_earlier_consumer_are_taken_over(server: Server) {
    server.run_line("XGROUP CREATE orders work 0 MKSTREAM");
    let [abandoned, _] = ["abandoned", "in progress"].map(|text| server.add("orders", text));
    server.run_line("XREADGROUP GROUP work old-worker STREAMS orders >");
    server.run_line(&format!("XCLAIM orders work old-worker 0 {abandoned} IDLE 31000 JUSTID"));

    let streams = Streams::new(&server.url()).await;
    let position = streams.connection.read_position(&streams.source).await.unwrap();
    assert!(
        position.warnings[0].to_string().starts_with("consumer old-worker has read"),
        "{position:?}"
    );

    let deliveries = receive_now(&*streams.open_source().await).await;
    let found = Vec::from_iter(deliveries.iter().map(|it| (body(it), count(it))));
    assert_eq!(found, [("abandoned", Count(1))]);
}

async fn the_receipt_of_an_earlier_delivery_changes_nothing(server: Server) {
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;
    server.add("orders", "text");
    let first = receive_now(&*source).await.remove(0);
    release(&*source, &first, Duration::ZERO).await;
    assert_eq!(receive_now(&*source).await.len(), 1);

    for action in [Action::Remove, Action::Release(Duration::ZERO)] {
        assert_eq!(
            settle(&*source, &first, action).await.unwrap_err().failure,
            SettleFailure::Gone
        );
    }
    assert_eq!((receive_now(&*source).await.len(), server.unfinished("orders")), (0, 1));
}

async fn a_waiting_receive_does_not_hold_up_a_settlement(server: Server) {
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;
    server.add("orders", "text");
    let delivery = receive_now(&*source).await.remove(0);

    let settle_meanwhile = async {
        eventually("a blocked read", || server.blocked_clients() == 1).await;
        ack(&*source, &delivery).await;
        let clients = server.run_line("CLIENT LIST");
        let mut blocked = clients.as_str().unwrap().lines().filter(|it| it.contains(" flags=b "));
        assert!(blocked.next().is_some_and(|client| client.contains(" cmd=xread ")), "{clients}");
        source.interrupt();
    };
    let receive = source.receive(request(1, Duration::from_secs(20), LEASE));
    assert!(tokio::join!(receive, settle_meanwhile).0.unwrap().is_empty());
}

async fn an_entry_that_is_too_large_is_copied_once_and_the_next_one_arrives(server: Server) {
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;
    add_large(&server, 17 << 20);
    let many_fields = " a b".repeat(10_001);
    server.run_line(&format!("XADD orders *{many_fields}"));
    server.add("orders", "small");

    // The first entry is larger than a receive may read, so the others come in the next receive.
    let [large] = receive_now(&*source).await.try_into().unwrap();
    let [many, small] = receive_now(&*source).await.try_into().unwrap();
    assert_eq!(body(&small), "small");

    // Counts the fields and the bytes of their values.
    let measure = "local fields, bytes = 0, 0
        for _, entry in ipairs(redis.call('XRANGE', KEYS[1], '-', '+')) do
          for i = 2, #entry[2], 2 do fields, bytes = fields + 1, bytes + #entry[2][i] end
        end
        return { fields, bytes }";
    for (delivery, size) in [(large, [1, 17 << 20]), (many, [10_001, 10_001])] {
        release(&*source, &delivery, Duration::ZERO).await;
        let [again] = receive_now(&*source).await.try_into().unwrap();
        ack(&*source, &again).await;
        server.run(&["XDEL", "orders", &again.message.id]);

        let (copy, error) = (format!("orders:too-large:{}", again.message.id), again.undecodable);
        assert!(error.unwrap().contains(&format!("`XRANGE {copy} - +`")));
        assert_eq!(server.run(&["EVAL", measure, "1", &copy]), json!(size));
    }
}

async fn an_entry_that_is_too_large_stays_pending_until_it_is_copied(server: Server) {
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;
    add_large(&server, 17 << 20);

    server.run_line("ACL SETUSER default resetkeys ~orders");
    let received = source.receive(request(1, Duration::ZERO, Duration::from_secs(2))).await;
    assert!(received.unwrap().is_empty());
    assert!(source.problem().unwrap().contains("stays pending until the host can copy it"));

    server.run_line("ACL SETUSER default ~orders*");
    let received = source.receive(request(1, Duration::from_secs(20), LEASE)).await;
    assert!(received.unwrap()[0].undecodable.is_some());
    assert_eq!(source.problem(), None);
}

async fn large_entries_are_spread_over_receives_and_lose_no_delivery(server: Server) {
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;
    (0..5).for_each(|_| add_large(&server, 5 << 20));

    // A receive stops once it has read 8 MiB, so it gets at most two of these entries.
    for expected in [2, 2, 1, 0] {
        let counts = Vec::from_iter(receive_now(&*source).await.iter().map(count));
        assert_eq!(counts, vec![Count(0); expected]);
    }
}

async fn the_body_can_be_in_another_field(server: Server) {
    let source = format!("{SOURCE}, body_field = 'payload'");
    let streams = Streams::with(&server.url(), "provision = 'create'", &source, "dead").await;
    let source = streams.open_source().await;
    streams.open_publisher().await.publish(outgoing("text")).await.unwrap();

    assert_eq!(server.entries("orders"), [json!({ "payload": "text" })]);
    assert_eq!(body(&receive_now(&*source).await[0]), "text");
}

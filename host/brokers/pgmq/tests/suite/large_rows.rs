//! Tests that a row which is too large or too slow to read never stops its queue. The host copies
//! such a row to the queue's archive table, and delivers it with an empty body, as undecodable.

use std::time::Duration;

use pumphouse_broker_common::{Provision, Timeouts};
use pumphouse_pgmq::Order;
use pumphouse_test_support::{ack, count, request};

use crate::common::{Fixture, HOUR, QUEUE, bodies, connect_with};

#[tokio::test]
async fn a_row_that_is_too_large_is_archived_before_it_is_rejected() {
    let fixture = Fixture::new(Order::Unordered).await;
    fixture.insert(1, "now(), to_jsonb(repeat('x', 8 << 20)), NULL").await;
    fixture.insert(1, "now(), '2', jsonb_build_object('a', repeat('x', 1 << 20))").await;
    fixture.insert(1, "now(), '3', NULL").await;

    // Without an archive table, the large rows stay in the queue and aren't delivered.
    fixture.execute("ALTER TABLE pgmq.a_orders RENAME TO hidden").await;
    assert_eq!(bodies(&fixture.receive().await), ["3"]);
    fixture.execute("ALTER TABLE pgmq.hidden RENAME TO a_orders").await;

    // They also stay if a trigger on the archive silently skips them.
    fixture.execute("CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
             CREATE TRIGGER skip BEFORE INSERT ON pgmq.a_orders FOR EACH ROW EXECUTE FUNCTION skip();
             UPDATE pgmq.q_orders SET vt = now() WHERE msg_id < 3").await;
    assert!(fixture.receive().await.is_empty());
    fixture.execute("DROP FUNCTION skip CASCADE").await;

    for _delivery in 0..2 {
        fixture.execute("UPDATE pgmq.q_orders SET vt = now() WHERE msg_id < 3").await;
        let large = fixture.receive().await;
        assert_eq!(bodies(&large), ["", ""]);
        let explanation = large[1].undecodable.as_ref().unwrap();
        assert!(explanation.ends_with("pgmq.\"a_orders\", with msg_id 2"), "{explanation}");
    }
    let archived = "SELECT array_agg(length(message::text) ORDER BY msg_id) FROM pgmq.a_orders";
    assert_eq!(fixture.select(archived).await, "{8388610,1}");
}

#[tokio::test]
async fn json_that_would_print_as_a_gigabyte_is_never_printed() {
    let repeated = |item: &str| format!("('[' || repeat('{item},', 70000) || '1]')::jsonb");
    let deep = "(repeat('[', 5000) || repeat(']', 5000))::jsonb".to_owned();

    for order in [Order::Unordered, Order::ByKey] {
        let fixture = Fixture::new(order).await;
        for json in [&repeated("1e131071"), &repeated("0e-16383"), &deep] {
            fixture.insert(1, &format!("now(), {json}, NULL")).await;
            let headers = format!("jsonb_build_object('x-pgmq-group', {json})");
            fixture.insert(1, &format!("now(), '1', {headers}")).await;
        }
        fixture.insert(1, "now(), '2', NULL").await;

        // One at a time, because a receive has limited time for its large rows.
        let mut all = Vec::new();
        for _ in 0..7 {
            all.extend(fixture.source.receive(request(1, Duration::ZERO, HOUR)).await.unwrap());
        }
        assert_eq!(bodies(&all), ["", "", "", "", "", "", "2"]);
        let explanation = all[0].undecodable.as_ref().unwrap();
        assert!(explanation.starts_with("message too large: the limits are"), "{explanation}");
        assert_eq!(fixture.select("SELECT count(*) FROM pgmq.a_orders").await, "6");
    }
}

#[tokio::test]
async fn rows_that_are_small_only_on_the_disk_arrive_in_small_batches_and_uncounted() {
    let fixture = Fixture::new(Order::Unordered).await;
    fixture.insert(5, "now(), to_jsonb(repeat('x', 3 << 20)), NULL").await;

    // The rows compress well, so the first receive leases all five. It reads only three, and puts
    // the others back without raising their delivery counts.
    for messages in [3, 2] {
        let batch = fixture.receive().await;
        assert_eq!(Vec::from_iter(batch.iter().map(|it| count(it).0)), vec![0; messages]);
    }
}

#[tokio::test]
async fn large_rows_arrive_in_small_batches() {
    let fixture = Fixture::new(Order::Unordered).await;
    fixture.execute("ALTER TABLE pgmq.q_orders ALTER message SET STORAGE EXTERNAL").await;
    fixture.insert(3, "now(), to_jsonb(repeat('x', 600000)), NULL").await;

    // These rows aren't compressed, and a receive stops leasing after 1 MiB on the disk.
    for sizes in [&[600_002, 600_002][..], &[600_002]] {
        let batch = fixture.receive().await;
        assert_eq!(Vec::from_iter(batch.iter().map(|it| it.message.body.len())), sizes);
        assert_eq!(count(&batch[0]).0, 0);
    }
}

/// To find a row's key, the server must read all its headers. So a receive reads only the first 4
/// MiB of headers, unless it finds no message to deliver among those rows.
#[tokio::test]
async fn an_ordered_receive_does_not_read_a_backlog_of_large_headers() {
    let fixture = Fixture::without_index().await;
    fixture.execute("ALTER TABLE pgmq.q_orders ALTER headers SET STORAGE EXTERNAL").await;
    let headers = "jsonb_build_object('x-pgmq-group', 'a', 'padding', repeat('x', 900000))";
    fixture.insert(6, &format!("now(), to_jsonb(n), {headers}")).await;
    fixture.insert(1, "now(), '7', NULL").await;

    // The first receive finds a message among the oldest rows, and doesn't reach "7". The second
    // finds none there, because the key "a" is now busy, so it reads the whole queue.
    assert_eq!(bodies(&fixture.receive().await), ["1"]);
    assert_eq!(bodies(&fixture.receive().await), ["7"]);
}

#[tokio::test]
async fn a_batch_that_fails_is_followed_by_smaller_ones() {
    let fixture = Fixture::new(Order::Unordered).await;
    fixture.insert(5, "now(), to_jsonb(n), NULL").await;
    fixture
        .execute(
            "CREATE FUNCTION give_up() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                 IF (SELECT count(*) FROM batch) > 2 THEN RAISE query_canceled; END IF;
                 RETURN NULL;
             END $$;
             CREATE TRIGGER give_up AFTER UPDATE ON pgmq.q_orders REFERENCING NEW TABLE AS batch
                 EXECUTE FUNCTION give_up()",
        )
        .await;

    // The trigger fails every batch of more than two rows. After a failure, the source leases one
    // row, and then doubles the number.
    fixture.source.receive(request(100, Duration::ZERO, HOUR)).await.unwrap_err();
    for size in [1, 2, 2] {
        assert_eq!(fixture.receive().await.len(), size);
    }
}

#[tokio::test]
async fn a_large_row_that_keeps_timing_out_is_archived() {
    let fixture = Fixture::new(Order::Unordered).await;
    fixture.insert(1, "now(), to_jsonb(repeat('x', 300000)), NULL").await;
    // Only the statement that reads a single row is slow. The view recognizes it by the comment at
    // the start of `read.sql`.
    fixture
        .execute(
            "UPDATE pgmq.q_orders SET read_ct = 1; ALTER TABLE pgmq.q_orders RENAME TO fast;
             CREATE VIEW pgmq.q_orders AS SELECT * FROM pgmq.fast WHERE CASE
                 WHEN current_query() LIKE '-- Selects one%' THEN pg_sleep(60) IS NULL ELSE true
             END",
        )
        .await;
    let timeouts = Timeouts { poll_margin: Duration::from_secs(3), ..Timeouts::default() };
    let pgmq = connect_with(&fixture.url, timeouts);
    let source = pgmq.source(QUEUE, Order::Unordered, Provision::Assume).await.unwrap();
    let receive = async || source.receive(request(1, Duration::ZERO, Duration::ZERO)).await;

    assert!(receive().await.unwrap().is_empty());
    let [third] = receive().await.unwrap().try_into().unwrap();
    assert!(third.undecodable.as_ref().unwrap().ends_with("with msg_id 1"), "{third:?}");
    ack(&*source, &third).await;
    assert_eq!(fixture.select("SELECT count(*) FROM pgmq.a_orders").await, "1");
}

#[tokio::test]
async fn ordinary_rows_are_checked_for_huge_numbers_only_after_one_printed_too_long() {
    let fixture = Fixture::new(Order::Unordered).await;
    // A receive skips the slow check for huge numbers in small rows, until one row of its batch has
    // printed too long. In this setup, an `ordinary` row arrives only if it wasn't checked. The
    // check overestimates its numbers, so a checked row counts as large and needs the statement
    // `read.sql`. The view hides all rows from that statement. So only the two `ordinary` rows
    // before the hostile one must arrive.
    let ordinary = "now(), jsonb_build_array(n, repeat('x', 2000), 1e65536, 1e65536), NULL";
    let hostile = "('[' || repeat('1e131071,', 9) || '1]')::jsonb";
    fixture
        .execute(
            "ALTER TABLE pgmq.q_orders RENAME TO hidden;
             CREATE VIEW pgmq.q_orders AS SELECT * FROM pgmq.hidden
                 WHERE current_query() NOT LIKE '-- Selects one%'",
        )
        .await;

    for columns in [
        format!("{hostile}, NULL"),
        format!("'1', {hostile}"),
        format!("'1', jsonb_build_object('pumphouse-body', jsonb_build_object('text', {hostile}))"),
    ] {
        fixture.insert(2, ordinary).await;
        fixture.insert(1, &format!("now(), {columns}")).await;
        fixture.insert(3, ordinary).await;
        fixture.insert(1, "now(), '2', NULL").await;

        let received = fixture.receive().await;
        let bodies = bodies(&received);
        assert_eq!(bodies.iter().filter(|body| body.starts_with('[')).count(), 2, "{columns}");
        assert_eq!(bodies.last(), Some(&"2"));
    }
}

//! Tests receipts, waiting for messages, and queues that are long or have many deleted rows that
//! PostgreSQL can't vacuum yet.

use std::collections::HashSet;
use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_broker_common::{Connection, Provision, Settings};
use pumphouse_contract::ports::{Action, SettleFailure, Settlement, Source};
use pumphouse_pgmq::{HoldsDeadLetters, Order};
use pumphouse_test_brokers::Postgres;
use pumphouse_test_support::{ack, count, eventually_some, outgoing, request, settle};
use tokio::time::{sleep, timeout};

use crate::common::{Fixture, HOUR, QUEUE, bodies, connect, endpoint, receive, server};

#[tokio::test]
async fn a_frozen_host_changes_nothing_after_another_has_taken_its_message() {
    let fixture = Fixture::new(Order::Unordered).await;
    let source = &*fixture.source;
    fixture.sink.publish(outgoing("1")).await.unwrap();
    let no_time = Duration::ZERO;
    let stale = source.receive(request(1, no_time, no_time)).await.unwrap().remove(0);
    let current = fixture.receive_one().await;
    assert_eq!((count(&stale).0, count(&current).0), (0, 1));

    let row = "SELECT queued FROM pgmq.q_orders AS queued";
    let before = fixture.select(row).await;
    for result in [
        settle(source, &stale, Action::Remove).await,
        settle(source, &stale, Action::Release(no_time)).await,
        source.extend(stale.receipt.clone(), 2 * HOUR).await,
        source.extend("foreign".to_owned().into(), HOUR).await,
    ] {
        assert_eq!(result.unwrap_err().failure, SettleFailure::Gone);
    }
    assert_eq!(fixture.select(row).await, before);
    ack(source, &current).await;
}

#[tokio::test]
async fn each_settlement_of_a_batch_has_its_own_effect_and_result() {
    let fixture = Fixture::new(Order::Unordered).await;
    fixture.insert(3, "now(), to_jsonb(n), NULL").await;
    let stale = fixture.source.receive(request(3, Duration::ZERO, Duration::ZERO)).await.unwrap();
    let current = fixture.receive().await;

    let batch = [
        (&current[2], Action::Release(HOUR)),
        (&stale[0], Action::Remove),
        (&current[1], Action::Remove),
        (&current[0], Action::Release(Duration::ZERO)),
    ];
    let batch = batch.map(|(it, action)| Settlement { receipt: it.receipt.clone(), action });
    let results = fixture.source.settle(batch.into()).await;

    assert_eq!(Vec::from_iter(results.iter().map(Result::is_ok)), [true, false, true, true]);
    assert_eq!(bodies(&fixture.receive().await), ["1"]);
    assert_eq!(fixture.sink.depth().await.unwrap().messages, Some(2));
}

/// A new table starts `msg_id` at 1 again. A restore or a failover can also repeat a `msg_id`.
#[tokio::test]
async fn a_queue_that_was_created_again_has_new_ids_and_receipts() {
    let fixture = Fixture::new(Order::Unordered).await;
    fixture.sink.publish(outgoing("1")).await.unwrap();
    let old = fixture.receive_one().await;

    fixture.execute("DROP TABLE pgmq.q_orders; SELECT pgmq.create('orders')").await;
    fixture.sink.publish(outgoing("2")).await.unwrap();
    let new = fixture.receive_one().await;

    assert!(old.message.id.starts_with("1-") && new.message.id.starts_with("1-"));
    assert_ne!(old.message.id, new.message.id);
    assert!(settle(&*fixture.source, &old, Action::Remove).await.is_err());
    ack(&*fixture.source, &new).await;
}

#[tokio::test]
async fn competing_hosts_never_get_the_same_message() {
    for order in [Order::Unordered, Order::ByKey] {
        let fixture = Fixture::new(order).await;
        let strict = "SET default_transaction_isolation = serializable";
        let database = fixture.select("quote_ident(current_database())").await;
        fixture.execute(&format!("ALTER DATABASE {database} {strict}")).await;
        fixture.insert(2_000, "now(), '1', jsonb_build_object('x-pgmq-group', n)").await;

        let host = async || {
            let source = connect(&fixture.url).source(QUEUE, order, Provision::Assume).await;
            let (source, mut ids) = (source.unwrap(), Vec::new());
            while let batch @ [_, ..] = &*receive(&*source).await {
                ids.extend(batch.iter().map(|it| it.message.id.clone()));
            }
            ids
        };
        let ids = join_all([host(), host(), host(), host()]).await.concat();
        assert_eq!((ids.len(), HashSet::<String>::from_iter(ids).len()), (2_000, 2_000));
    }
}

#[tokio::test]
async fn a_pause_and_a_shutdown_end_the_wait() {
    let fixture = Fixture::new(Order::Unordered).await;
    let source = &*fixture.source;
    let stops: [fn(&dyn Source); 2] = [|it| it.set_paused(true), |it| it.interrupt()];

    for stop in stops {
        source.set_paused(false);
        // A receive waits for at most 20 seconds. This timeout is shorter, so only `stop` can end
        // the receive in time.
        let waiting = timeout(Duration::from_secs(15), source.receive(request(1, HOUR, HOUR)));
        let (received, ()) = tokio::join!(waiting, async {
            sleep(Duration::from_millis(100)).await;
            stop(source);
        });
        assert!(received.unwrap().unwrap().is_empty());
    }
}

/// Counts rows instead of measuring time, so that a busy machine doesn't matter.
#[tokio::test]
async fn a_due_message_is_found_without_reading_100_000_delayed_ones() {
    let fixture = Fixture::new(Order::Unordered).await;
    fixture.insert(100_000, "now() + '1h', '0', NULL").await;
    fixture.sink.publish(outgoing("1")).await.unwrap();

    let source =
        connect(&fixture.url).source(QUEUE, Order::Unordered, Provision::Assume).await.unwrap();
    let received = receive(&*source).await;
    assert_eq!(bodies(&received), ["1"]);
    ack(&*source, &received[0]).await;

    // Close the source's connection, because the server updates its statistics when a session ends.
    drop(source);
    let rows_read = fixture.rows_read_when("n_tup_del = 1").await;
    assert!(rows_read < 10, "{rows_read}");
}

#[tokio::test]
async fn receiving_works_after_100_000_messages_during_an_old_transaction() {
    let fixture = Fixture::new(Order::Unordered).await;
    let old = Postgres::connect(&fixture.url).await.unwrap();
    old.batch_execute("BEGIN; SELECT pg_current_xact_id()").await.unwrap();

    // Simulate receiving and acknowledging each message. That leaves dead rows, which the open
    // transaction keeps from being vacuumed.
    fixture.insert(100_000, "now(), '0', NULL").await;
    fixture.execute("UPDATE pgmq.q_orders SET vt = now(), read_ct = 1").await;
    fixture.execute("DELETE FROM pgmq.q_orders").await;

    for order in [Order::Unordered, Order::ByKey] {
        let source = connect(&fixture.url).source(QUEUE, order, Provision::Assume).await.unwrap();
        fixture.sink.publish(outgoing("1")).await.unwrap();
        let received = receive(&*source).await;
        assert_eq!(bodies(&received), ["1"]);
        ack(&*source, &received[0]).await;
    }
}

#[tokio::test]
async fn the_depth_of_a_backlog_is_estimated_unless_it_has_dead_letters() {
    let fixture = Fixture::new(Order::Unordered).await;
    // A low fill factor makes the table large on the disk without inserting many rows.
    fixture.execute("ALTER TABLE pgmq.q_orders SET (fillfactor = 10)").await;
    fixture.insert(60_000, "now(), '0', NULL").await;

    let sink = connect(&fixture.url).sink(QUEUE, Provision::Assume).await.unwrap();
    let estimate = sink.depth().await.unwrap().messages.unwrap();
    assert!(estimate.abs_diff(60_000) < 3_000, "{estimate}");
    drop(sink);
    let rows_read = fixture.rows_read_when("seq_tup_read > 0").await;
    assert!(rows_read < 40_000, "{rows_read}");

    let dead_letters = endpoint(QUEUE, Settings::new(HoldsDeadLetters));
    let sink = connect(&fixture.url).open_sink(&dead_letters).await.unwrap();
    assert_eq!(sink.depth().await.unwrap().messages, Some(60_000));
}

#[tokio::test]
async fn the_statements_of_a_busy_queue_reuse_their_plans() {
    let server = server().await;
    let with_tls = format!("sslmode=require&sslrootcert={}", server.ca_file().display());
    for (order, parameters) in
        [(Order::Unordered, "sslmode=disable"), (Order::ByKey, with_tls.as_str())]
    {
        let fixture = Fixture::new(order).await;
        // Only the host's own session can see its prepared statements. So a trigger, which runs in
        // that session, copies them to a table.
        fixture
            .execute(
                "CREATE TABLE public.reused (statement text);
                 CREATE FUNCTION note_plans() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                     INSERT INTO public.reused SELECT statement FROM pg_prepared_statements
                         WHERE generic_plans > 1 AND custom_plans = 0;
                     RETURN NULL;
                 END $$;
                 CREATE TRIGGER note_plans AFTER DELETE ON pgmq.q_orders
                     EXECUTE FUNCTION note_plans()",
            )
            .await;
        let pgmq = connect(&format!("{}?{parameters}", fixture.url));
        let source = pgmq.source(QUEUE, order, Provision::Assume).await.unwrap();
        let sink = pgmq.sink(QUEUE, Provision::Assume).await.unwrap();

        // The four statements publish, receive, extend and acknowledge.
        eventually_some("four reused plans", async || {
            for _ in 0..3 {
                sink.publish(outgoing("1")).await.unwrap();
                let delivery = receive(&*source).await.remove(0);
                source.extend(delivery.receipt.clone(), HOUR).await.unwrap();
                ack(&*source, &delivery).await;
            }
            let reused = fixture.select("SELECT count(DISTINCT statement) FROM reused").await;
            (reused == "4").then_some(())
        })
        .await;
    }
}

#[tokio::test]
async fn the_plan_for_an_empty_table_is_not_kept_for_a_backlog() {
    let fixture = Fixture::new(Order::ByKey).await;
    fixture.execute("ALTER TABLE pgmq.q_orders SET (autovacuum_enabled = off)").await;
    fixture.execute("VACUUM ANALYZE pgmq.q_orders").await;
    let source =
        connect(&fixture.url).source(QUEUE, Order::ByKey, Provision::Assume).await.unwrap();
    for _ in 0..3 {
        assert!(receive(&*source).await.is_empty());
    }

    fixture.insert(20_000, "now(), '0', NULL").await;
    // The host prepares its statements again after a second, which gives them new plans.
    sleep(Duration::from_millis(1_100)).await;
    assert_eq!(receive(&*source).await.len(), 100);
    drop(source);

    // Scans of the primary key prove that the server has planned again. The old plan would search
    // the whole index of keys for each id instead.
    let uses_primary_key = "SELECT pg_stat_get_numscans('pgmq.q_orders_pkey'::regclass) >= 100";
    eventually_some("scans of the primary key", async || {
        (fixture.select(uses_primary_key).await == "true").then_some(())
    })
    .await;
}

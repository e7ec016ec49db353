//! Edge cases of ordering by key. The conformance suite has the usual cases. The prefix `s_6_`
//! marks tests of the rule that no message overtakes another with the same key (S-6).

use std::time::Duration;

use pumphouse_broker_common::{Connection, Provision, Settings, SourceConfig};
use pumphouse_contract::Count;
use pumphouse_pgmq::Order;
use pumphouse_test_brokers::Postgres;
use pumphouse_test_support::{ack, body, count, eventually_some, keyed, outgoing, release};

use crate::common::{Fixture, HOUR, QUEUE, bodies, connect, endpoint, receive};
use crate::provisioning::new_role;

async fn with_and_without_index() -> [Fixture; 2] {
    [Fixture::new(Order::ByKey).await, Fixture::without_index().await]
}

#[tokio::test]
async fn s_6_messages_without_a_key_do_not_wait_for_each_other() {
    for fixture in with_and_without_index().await {
        for message in [keyed("1", "a"), keyed("2", "a"), outgoing("3"), outgoing("4")] {
            fixture.sink.publish(message).await.unwrap();
        }
        assert_eq!(bodies(&fixture.receive().await), ["1", "3", "4"]);
    }
}

#[tokio::test]
async fn s_6_by_default_the_first_key_starts_the_order_and_creates_the_index() {
    let fixture = Fixture::new(Order::ByKeyOnceSeen).await;
    let has_index =
        async || fixture.select("to_regclass('pgmq.pumphouse_orders') IS NOT NULL").await;
    fixture.sink.publish(outgoing("0")).await.unwrap();
    fixture.receive_one().await;
    assert_eq!(has_index().await, "false");

    for message in [keyed("1", "a"), keyed("2", "a"), outgoing("3")] {
        fixture.sink.publish(message).await.unwrap();
    }
    let received = fixture.receive().await;
    assert_eq!(bodies(&received), ["1", "3"]);
    assert_eq!(has_index().await, "true");

    // This host hasn't seen a key yet.
    let other_host = Fixture::at(&fixture.url, Order::ByKeyOnceSeen).await;
    assert!(other_host.receive().await.is_empty());
    ack(&*fixture.source, &received[0]).await;
    let second = other_host.receive_one().await;
    assert_eq!((body(&second), count(&second)), ("2", Count(0)));
}

#[tokio::test]
async fn by_default_only_a_queue_with_keys_is_asked_for_the_index() {
    let fixture = Fixture::without_index().await;
    let pgmq = connect(&fixture.url);
    let queue = endpoint(QUEUE, Settings::new(Order::ByKeyOnceSeen));
    let config = SourceConfig::new(queue, *fixture.source.capabilities());
    let opened = pgmq.open_source(&config).await.unwrap();
    assert_eq!(opened.info.warnings, []);

    for body in ["1", "2"] {
        fixture.sink.publish(keyed(body, "a")).await.unwrap();
    }
    assert_eq!(bodies(&receive(&*opened.source).await), ["1"]);
    let warnings = pgmq.validate_source(&config).await.unwrap().warnings;
    assert!(warnings[0].to_string().contains("CREATE INDEX CONCURRENTLY"), "{warnings:?}");
}

#[tokio::test]
async fn s_6_a_key_can_be_any_json() {
    for fixture in with_and_without_index().await {
        let keys = ["7", r#""7""#, "[1]", "[1]", "[2]", "null", "null", r#""""#, r#""""#];
        for (index, key) in keys.iter().enumerate() {
            fixture.insert(1, &format!(r#"now(), '{index}', '{{"x-pgmq-group": {key}}}'"#)).await;
        }
        // Message 1 waits, because 7 and "7" are the same key, and 3 waits behind 2. `null` and the
        // empty string mean no key.
        assert_eq!(bodies(&fixture.receive().await), ["0", "2", "4", "5", "6", "7", "8"]);
    }
}

#[tokio::test]
async fn s_6_a_deferred_key_with_many_messages_hides_no_other_key() {
    for fixture in with_and_without_index().await {
        fixture.insert(5_000, r#"now(), to_jsonb(n), '{"x-pgmq-group": "a"}'"#).await;
        release(&*fixture.source, &fixture.receive_one().await, HOUR).await;
        for body in ["-1", "-2"] {
            fixture.sink.publish(keyed(body, "b")).await.unwrap();
        }

        assert_eq!(bodies(&fixture.receive().await), ["-1"]);
        assert!(fixture.receive().await.is_empty());
    }
}

#[tokio::test]
async fn s_6_a_delayed_message_neither_blocks_its_key_nor_joins_the_one_in_progress() {
    for fixture in with_and_without_index().await {
        fixture.insert(1_000, r#"now() + '1h', to_jsonb(n), '{"x-pgmq-group": "a"}'"#).await;
        fixture.sink.publish(keyed("0", "a")).await.unwrap();
        let in_progress = fixture.receive_one().await;

        fixture.execute("UPDATE pgmq.q_orders SET vt = now() WHERE msg_id = 1").await;
        assert!(fixture.receive().await.is_empty());
        ack(&*fixture.source, &in_progress).await;
        assert_eq!(bodies(&fixture.receive().await), ["1"]);
    }
}

#[tokio::test]
async fn s_6_a_message_that_commits_late_waits_for_the_one_in_progress() {
    for fixture in with_and_without_index().await {
        let slow = Postgres::connect(&fixture.url).await.unwrap();
        let send = r#"BEGIN; SELECT pgmq.send('orders', '1', headers => '{"x-pgmq-group": "a"}')"#;
        slow.batch_execute(send).await.unwrap();
        fixture.sink.publish(keyed("2", "a")).await.unwrap();

        let first = fixture.receive_one().await;
        slow.batch_execute("COMMIT").await.unwrap();
        assert!(fixture.receive().await.is_empty());

        release(&*fixture.source, &first, Duration::ZERO).await;
        let again = fixture.receive_one().await;
        assert_eq!(again.message.id, first.message.id);
        ack(&*fixture.source, &again).await;
        assert_eq!(bodies(&fixture.receive().await), ["1"]);
    }
}

#[tokio::test]
async fn a_receive_reads_few_rows_of_a_backlog_with_a_hot_key_in_front() {
    let fixture = Fixture::new(Order::ByKey).await;
    fixture.insert(2_000, r#"now(), '0', '{"x-pgmq-group": "hot"}'"#).await;
    fixture.insert(20_000, "now(), to_jsonb(n), jsonb_build_object('x-pgmq-group', n % 3)").await;

    // The server updates its statistics when this connection ends.
    let source =
        connect(&fixture.url).source(QUEUE, Order::ByKey, Provision::Validate).await.unwrap();
    assert_eq!(bodies(&receive(&*source).await), ["0", "1", "2", "3"]);
    drop(source);

    let rows_read = fixture.rows_read_when("n_tup_upd = 4").await;
    assert!(rows_read < 300, "{rows_read}");
}

#[tokio::test]
async fn s_6_more_deferred_keys_than_a_receive_tries_hide_no_other_key() {
    for fixture in with_and_without_index().await {
        let key = "jsonb_build_object('x-pgmq-group', n)";
        fixture.insert(2_000, &format!("now() + '1h', '0', {key}")).await;
        fixture.execute("UPDATE pgmq.q_orders SET read_ct = 1").await;
        fixture.insert(2_000, &format!("now(), '0', {key}")).await;

        for message in [keyed("1", "free"), outgoing("1")] {
            fixture.sink.publish(message).await.unwrap();
            let next = async || {
                let received = fixture.receive().await;
                if received.is_empty() { None } else { Some(received) }
            };
            assert_eq!(bodies(&eventually_some("the free message", next).await), ["1"]);
        }
    }
}

#[tokio::test]
async fn a_slow_receive_says_what_would_let_it_use_the_index() {
    let fixture = Fixture::without_index().await;
    let (role, url) = new_role(&fixture.url).await;
    fixture
        .execute(&format!(
            "GRANT USAGE ON SCHEMA pgmq TO {role};
            GRANT ALL ON ALL TABLES IN SCHEMA pgmq TO {role};
            ALTER TABLE pgmq.q_orders ENABLE ROW LEVEL SECURITY;
            CREATE POLICY host ON pgmq.q_orders USING (msg_id > 0);
            CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql
                AS 'BEGIN PERFORM pg_sleep(0.3); RETURN NULL; END';
            CREATE TRIGGER slow AFTER UPDATE ON pgmq.q_orders EXECUTE FUNCTION slow()"
        ))
        .await;
    let receive_for_problem = async || {
        let source = connect(&url).source(QUEUE, Order::ByKey, Provision::Create).await.unwrap();
        fixture.sink.publish(outgoing("1")).await.unwrap();
        assert_eq!(bodies(&receive(&*source).await), ["1"]);
        source.notice()
    };

    let problem = receive_for_problem().await.unwrap();
    let mut quoted = problem.split('`');
    fixture.execute(quoted.find(|it| it.starts_with("CREATE INDEX CONCURRENTLY")).unwrap()).await;
    assert!(receive_for_problem().await.unwrap().contains("`USING (true)`"));
    fixture.execute("ALTER POLICY host ON pgmq.q_orders USING (true)").await;
    assert_eq!(receive_for_problem().await, None);
}

#[tokio::test]
async fn s_6_a_blocked_key_and_many_delayed_keys_hide_no_other_key() {
    let fixture = Fixture::new(Order::ByKey).await;
    fixture.insert(300, r#"now(), '0', '{"x-pgmq-group": "blocked"}'"#).await;
    fixture.receive_one().await;
    fixture.insert(20_000, "now() + '1h', '0', jsonb_build_object('x-pgmq-group', n)").await;
    fixture.insert(3, "now(), to_jsonb(n), NULL").await;

    // Use a new source, because its first receive is a full search, which skips any number of keys
    // that have only delayed messages.
    let source =
        connect(&fixture.url).source(QUEUE, Order::ByKey, Provision::Assume).await.unwrap();
    assert_eq!(bodies(&receive(&*source).await), ["1", "2", "3"]);
}

#[tokio::test]
async fn a_receive_reads_few_large_headers_even_if_they_compress_well() {
    for fixture in with_and_without_index().await {
        let headers = "jsonb_build_object('x-pgmq-group', n, 'padding', repeat('x', 200000))";
        fixture.insert(60, &format!("now(), '0', {headers}")).await;

        // A receive reads the oldest rows until it has 4 MiB of headers, which takes 21 rows. With
        // the index, it also samples other keys, which can add 21 more.
        let received = fixture.receive().await.len();
        assert!((21..=42).contains(&received), "{received}");
    }
}

//! Follows the guide to batches, with Kafka and PostgreSQL.

use std::fs;

use pumphouse_e2e::{TIMEOUT, TestEnv};
use pumphouse_test_brokers::{Kafka, KafkaRecord, Postgres};
use serde_json::json;
use tokio::runtime::Runtime;

use crate::support::snapshots::JAVASCRIPT;
use crate::support::terminal::{Terminal, code_blocks, read_page};

pumphouse_e2e::tests! {
    a_bad_order_is_a_dead_letter_and_the_others_are_stored_once: kafka,
}

const BAD_ORDER: i64 = 42;

fn a_bad_order_is_a_dead_letter_and_the_others_are_stored_once() {
    let page = read_page("docs/guides/batches.md");
    // This test sends its own orders, with a bad one among them.
    let (steps, _) = page.split_once("## 5. Send orders").unwrap();
    let (_, schema) = code_blocks(steps).next().unwrap();

    let runtime = Runtime::new().unwrap();
    let postgres = runtime.block_on(Postgres::start()).unwrap();
    let url = runtime.block_on(postgres.create_database()).unwrap();
    let database = runtime.block_on(Postgres::connect(&url)).unwrap();
    runtime.block_on(database.batch_execute(schema)).unwrap();
    let count = |what: &str| -> i64 {
        let query = format!("SELECT count({what}) FROM public.orders");
        runtime.block_on(database.query_one(&query, &[])).unwrap().get(0)
    };

    let kafka = runtime.block_on(Kafka::start()).unwrap();
    runtime.block_on(kafka.create_topic("orders", 1, json!({}))).unwrap();
    let send = |ids: std::ops::Range<i64>| {
        let record = |id| {
            let currency = (id != BAD_ORDER).then_some("eur");
            KafkaRecord::new(
                &format!("{id}"),
                &json!({ "id": id, "currency": currency }).to_string(),
            )
        };
        runtime.block_on(kafka.send("orders", &Vec::from_iter(ids.map(record)))).unwrap();
    };
    send(0..100);

    let mut env = TestEnv::new("");
    let url = url.replace("postgres@", "orders:secret@");
    env.set_var("ORDERS_URL", &url);
    fs::create_dir(env.path("orders")).unwrap();
    let mut terminal = Terminal::with_snapshot(&env, &JAVASCRIPT);
    terminal.run("cd orders", "");
    terminal.run(&format!("export ORDERS_URL='{url}'"), "");
    let steps = steps.replace("localhost:9092", &kafka.address());
    // The bad order must use up its deliveries during the test.
    let steps = steps.replace("max_deliveries = 30", "max_deliveries = 3");
    code_blocks(&steps).skip(1).for_each(|block| terminal.follow(block));

    let host = terminal.host();
    let first_acks = [("outcome", "ack"), ("redelivered", "false")];
    host.wait_until(3 * TIMEOUT, "the first order", || count("*") > 0);
    host.wait_for_metric("pumphouse_deliveries_total", &first_acks, 99);
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 1);
    host.wait_for_metric("pumphouse_failed_batches_total", &[], 1);
    assert_eq!((count("*"), count("DISTINCT id")), (99, 99));

    let [dead_letter] = &*runtime.block_on(kafka.read("orders-dead-letter")).unwrap() else {
        panic!("not one dead letter")
    };
    assert!(dead_letter.text_headers()["rejectionMessage"].contains("TypeError"));

    // Rows of the same transaction have the same `xmin`. A busy machine may need a few batches.
    let transactions = || count("DISTINCT xmin::text");
    let before = transactions();
    send(100..200);
    host.wait_for_metric("pumphouse_deliveries_total", &first_acks, 199);
    assert_eq!((count("*"), count("DISTINCT id")), (199, 199));
    assert!(transactions() - before <= 10);

    let dev = r#"printf '{"id": 1, "currency": "eur"}\n{"id": 2}\n' | pumphouse dev --database env:ORDERS_URL"#;
    let failed = "↻ the batch failed, so each message runs alone: TypeError: …";
    // Only a call with both messages fails in this way. They may join it in either order.
    terminal.run(dev, &format!("…\n{failed}\n…\n✓ ack …\n…"));
}

//! Tests with third-party programs: pgmq's Python client, and PgBouncer.

use futures_util::future::join_all;
use pumphouse_broker_common::{Connection, Provision, Settings};
use pumphouse_contract::{HeaderValue, Headers};
use pumphouse_pgmq::{HoldsDeadLetters, Order};
use pumphouse_test_brokers::{PgBouncer, Postgres, run_pgmq_client};
use pumphouse_test_support::{ack, body, keyed, outgoing, reject};
use serde_json::{Value, json};

use crate::common::{Fixture, HOUR, bodies, connect, endpoint, server};

#[tokio::test]
async fn pgmqs_client_sends_messages_and_reads_their_dead_letters() {
    let server = server().await;
    let url = server.create_database().await.unwrap();
    Postgres::install_pgmq(&url).await.unwrap();
    let fixture = Fixture::at(&url, Order::ByKey).await;
    let send = r#"
headers = {"type": "order", "x-pgmq-group": "a", "price": 1.5, "tags": ["x", True]}
print(client.send("orders", {"name": "Zoë", "id": 2**70}, headers=headers))
client.send("orders", {"late": True}, delay=3600)"#;
    let msg_id = run_pgmq_client(&fixture.url, send).await.unwrap();

    let delivery = fixture.receive_one().await;
    let message = &delivery.message;
    assert_eq!(body(&delivery), r#"{"id": 1180591620717411303424, "name": "Zoë"}"#);
    assert_eq!(message.id.split_once('-').unwrap().0, msg_id.trim());
    assert_eq!(message.ordering_key.as_deref(), Some("a"));
    let price = HeaderValue::Number("1.5".into());
    let headers = [
        ("price", price),
        ("tags", r#"["x", true]"#.into()),
        ("type", "order".into()),
        ("pumphouse-json-headers", r#"["tags"]"#.into()),
    ];
    assert_eq!(message.headers, Headers::from_iter(headers));

    fixture.sink.publish(reject(&delivery, "no stock")).await.unwrap();
    fixture.sink.publish(outgoing(r#"{"from":"a handler"}"#)).await.unwrap();
    let read = r#"
copy, published = sorted(client.read("orders", qty=2), key=lambda it: it.msg_id)
assert copy.message == {"name": "Zoë", "id": 2**70}, copy
assert published.message == {"from": "a handler"}, published
print(json.dumps(copy.headers))"#;
    let headers = run_pgmq_client(&fixture.url, read).await.unwrap();

    let headers: Value = serde_json::from_str(&headers).unwrap();
    for (name, value) in [
        ("rejectionMessage", json!("no stock")),
        ("originalMessageId", json!(message.id)),
        ("x-pgmq-group", json!("a")),
        ("price", json!(1.5)),
        ("tags", json!(["x", true])),
    ] {
        assert_eq!(headers[name], value, "{headers}");
    }
}

#[tokio::test]
async fn pgmqs_client_sends_messages_without_pgmq() {
    let fixture = Fixture::new(Order::ByKey).await;
    let send = r#"
assert client.send("orders", [1]) == 1
client.send("Orders", [2], headers={"x-pgmq-group": "a"})
assert client.send_batch("orders", [[3], [4]], headers=[{}, {"x-pgmq-group": "b"}]) == [3, 4]
client.send("orders", [5], delay=3600)
client.send_batch("orders", [[6]], delay=3600)"#;
    run_pgmq_client(&fixture.url, send).await.unwrap();

    let deliveries = fixture.receive().await;
    assert_eq!(bodies(&deliveries), ["[1]", "[2]", "[3]", "[4]"]);
    let keys = Vec::from_iter(deliveries.iter().map(|it| it.message.ordering_key.as_deref()));
    assert_eq!(keys, [None, Some("a"), None, Some("b")]);
}

#[tokio::test]
async fn pgmq_can_be_installed_later_as_the_reference_says() {
    let fixture = Fixture::new(Order::Unordered).await;
    fixture.sink.publish(outgoing("[1]")).await.unwrap();

    let page = include_str!("../../../../../docs/brokers/postgres.md");
    fixture.execute(page.split('`').find(|code| code.starts_with("DROP FUNCTION")).unwrap()).await;
    Postgres::install_pgmq(&fixture.url).await.unwrap();
    connect(&fixture.url).sink("theirs", Provision::Create).await.unwrap();
    let theirs = endpoint("theirs", Settings::new(HoldsDeadLetters));
    assert_eq!(connect(&fixture.url).validate_sink(&theirs).await.unwrap().warnings, []);

    let columns = async |table: &str| {
        let query = format!(
            "SELECT array_agg((column_name, data_type, is_nullable, column_default, is_identity)
                ORDER BY column_name)
             FROM information_schema.columns WHERE table_name = '{table}'"
        );
        fixture.select(&query).await
    };
    assert_eq!(columns("q_orders").await, columns("q_theirs").await);
    assert_eq!(columns("a_orders").await, columns("a_theirs").await);

    let read = r#"
assert len(client.list_queues()) == 2
assert client.read("orders").message == [1]
assert client.archive("orders", 1)
assert client.drop_queue("orders")"#;
    run_pgmq_client(&fixture.url, read).await.unwrap();
}

#[tokio::test]
async fn everything_works_through_pgbouncer_in_transaction_mode() {
    let server = server().await;
    let pooler = PgBouncer::start(&server).await.unwrap();
    let url = server.create_database().await.unwrap().replace(&server.address(), &pooler.address());
    let fixture = Fixture::at(&url, Order::ByKey).await;

    // Run eight of these concurrently, so that the host has more connections than the pooler has
    // sessions.
    let round_trips = async |key: usize| {
        for _ in 0..5 {
            fixture.sink.publish(keyed("1", &key.to_string())).await.unwrap();
            for delivery in fixture.receive().await {
                fixture.source.extend(delivery.receipt.clone(), HOUR).await.unwrap();
                ack(&*fixture.source, &delivery).await;
            }
        }
    };
    join_all((0..8).map(round_trips)).await;
    while let batch @ [_, ..] = &*fixture.receive().await {
        join_all(batch.iter().map(|delivery| ack(&*fixture.source, delivery))).await;
    }
    assert_eq!(fixture.sink.depth().await.unwrap().messages, Some(0));

    // The host must leave no settings or prepared statements in the pooler's sessions, because
    // other clients get those sessions next.
    for _session in 0..2 {
        let changed = "SELECT name FROM pg_settings WHERE source = 'session'
                       AND name <> 'application_name' UNION SELECT name FROM pg_prepared_statements";
        let rows = fixture.admin.query_typed(changed, &[]).await.unwrap();
        assert_eq!(Vec::from_iter(rows.iter().map(|row| row.get::<_, String>(0))), [""; 0]);
    }
}

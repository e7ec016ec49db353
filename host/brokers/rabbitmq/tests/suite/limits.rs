//! Tests that a quorum queue's delivery limit never drops a message. The host refuses a
//! subscription whose retries could reach the limit, and republishes a message that gets close to
//! it.

use std::time::Duration;

use pumphouse_contract::Count;
use pumphouse_test_support::{count, outgoing, release, within_a_minute};
use serde_json::json;

use crate::common::{CLASSIC, Setup, assert_says, next, poll, server, wait_for_depth};

#[tokio::test]
async fn a_subscription_that_would_run_into_the_limit_is_refused() {
    let server = server().await;
    let default = Setup::with_default_limit(&server, "").await;
    let unstated = Setup { stated_limit: None, ..default.clone() };
    let unlimited = Setup::existing(&server, json!({ "x-delivery-limit": -1 }), "").await;
    let unlimited = Setup { stated_limit: None, ..unlimited };
    let higher = Setup::existing(&server, json!({ "x-delivery-limit": 50 }), "").await;
    let exchange =
        Setup::existing(&server, json!({ "x-dead-letter-exchange": "amq.fanout" }), "").await;
    let arguments = json!({ "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "moved" });
    let moving = Setup::existing(&server, arguments, "").await;
    let short = Setup::existing(&server, json!({ "x-max-length": 9 }), "").await;
    let arguments = json!({ "x-queue-type": "classic", "x-max-length-bytes": 9 });
    let short_classic = Setup::existing(&server, arguments, "").await;
    let native = "native = { delivery_limit = 50, dead_letter.queue = 'moved' }";

    for (queue, keys, refusal) in [
        (&default, "", Some("after 21 deliveries; set `max_deliveries` to at most 17")),
        (&default, "max_deliveries = 18", Some("at most 17")),
        (&default, "max_deliveries = 17", None),
        (&default, "native.delivery_limit = 6\nmax_deliveries = 4", Some("at most 3")),
        (&unstated, "max_deliveries = 3", Some("or state its limit as `native.delivery_limit`")),
        (&unlimited, "", Some("or state its limit as `native.delivery_limit`")),
        (&unlimited, "native.delivery_limit = -1", None),
        (&higher, "native.delivery_limit = 99\nmax_deliveries = 48", Some("at most 47")),
        (&default, &format!("{native}\nmax_deliveries = 30"), Some("`native` is set, but")),
        (&higher, "max_deliveries = 48", Some("at most 47")),
        (&higher, "max_deliveries = 47", None),
        (&moving, "", None),
        (&exchange, "", Some("name the queue behind its dead-letter exchange")),
        (&exchange, native, None),
        (&short, "max_deliveries = 3", Some("pushes out another one")),
        (&short_classic, CLASSIC, Some("pushes out another one")),
        (&short_classic, "source.rabbitmq.kind = 'classic'", None),
        (&short_classic, "max_deliveries = 2", Some("it is a classic queue")),
    ] {
        // The host checks the limit even with `provision = "assume"`, which skips other checks.
        let setup = Setup { keys: keys.to_owned(), provision: "assume", ..queue.clone() };
        match (setup.connect().await.try_source().await, refusal) {
            (Err(error), Some(text)) => assert_says(&error, text),
            (result, _) => {
                assert_eq!(result.err().map(|it| it.message).as_deref(), refusal, "{keys}")
            }
        }
    }
    server.create_queue("moved", &json!({})).await.unwrap();
    assert_eq!(moving.connect().await.try_source().await.unwrap().info.native_limit, Some(21));
}

#[tokio::test]
async fn a_hidden_policy_needs_the_operators_word_and_then_drops_nothing() {
    let server = server().await;
    let setup = Setup::new(&server, "max_deliveries = 2");
    server.set_policy(&setup.queue, &json!({ "delivery-limit": 5 })).await.unwrap();
    server.create_queue(&setup.queue, &json!({})).await.unwrap();
    assert_says(&setup.connect().await.source_error().await, "set `management_port`");

    let host = Setup { stated_limit: Some(5), ..setup.clone() }.connect().await;
    let source = host.source().await;
    host.send(&["a"]).await;
    for _ in 0..12 {
        release(&*source, &next(&*source).await, Duration::ZERO).await;
    }
    wait_for_depth(&server, &setup.queue, 1).await;
}

#[tokio::test]
async fn a_dead_letter_exchange_must_lead_to_a_queue() {
    let server = server().await;
    let arguments = json!({ "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "nowhere" });
    let host = Setup::existing(&server, arguments, "").await.connect().await;
    assert_says(&host.source_error().await, "queue nowhere must exist");

    let native = "native = { delivery_limit = 20, dead_letter.queue = 'QUEUE-moved' }";
    let arguments =
        json!({ "x-dead-letter-exchange": "amq.direct", "x-dead-letter-routing-key": "k" });
    let setup = Setup::existing(&server, arguments, native).await;
    let host = setup.connect().await;
    assert_says(&host.source_error().await, "be bound to the dead-letter exchange");

    let bind = format!("channel.queue_bind('{}-moved', 'amq.direct', 'k')", setup.queue);
    server.pika(&bind).await.unwrap();
    host.source().await;
}

#[tokio::test]
async fn a_queue_that_gets_a_limit_later_is_refused_then() {
    let server = server().await;
    let setup = Setup { provision: "assume", stated_limit: Some(20), ..Setup::new(&server, "") };
    let source = setup.connect().await.source().await;

    server.create_queue(&setup.queue, &json!({})).await.unwrap();
    assert_says(&poll(&*source, 1).await.unwrap_err(), "drops a message after 21 deliveries");
}

#[tokio::test]
async fn dead_letters_are_not_read_if_a_limit_could_drop_them() {
    let server = server().await;
    let moving = json!({ "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "moved" });
    for (arguments, refusal) in [
        (moving, "RabbitMQ removes it after 21"),
        (json!({ "x-delivery-limit": -1 }), "the host can't see it; set `management_port`"),
    ] {
        let setup = Setup::new(&server, "");
        server.create_queue(&format!("{}-dead", setup.queue), &arguments).await.unwrap();
        let host = setup.connect().await;
        assert_says(&host.dead_letter_reader().await.err().unwrap(), refusal);
        assert_says(&host.dead_letter_warnings().await, refusal);
    }
}

#[tokio::test]
async fn a_created_queue_for_dead_letters_keeps_what_a_hidden_policy_drops() {
    let server = server().await;
    let setup = Setup::new(&server, "");
    let dead = format!("{}-dead", setup.queue);
    server.set_policy(&dead, &json!({ "delivery-limit": 1 })).await.unwrap();
    let host = setup.connect().await;
    host.dead_letter_sink().await.unwrap().publish(outgoing("a")).await.unwrap();

    let reader = host.dead_letter_reader().await.unwrap().source;
    for _ in 0..2 {
        release(&*reader, &next(&*reader).await, Duration::ZERO).await;
    }
    wait_for_depth(&server, &format!("{dead}.dropped"), 1).await;
    assert_says(&host.dead_letter_warnings().await, &format!("wait in queue {dead}.dropped"));
}

/// A message can return more often than `max_deliveries` allows: if the host can't publish its dead
/// letter, it keeps returning the message to the queue.
#[tokio::test]
async fn c_14_a_message_outlives_the_limit_with_its_id_and_its_count() {
    let server = server().await;
    let setup = Setup::with_default_limit(&server, "max_deliveries = 17").await;
    let host = setup.connect().await;
    let source = host.source().await;
    host.send(&["a"]).await;

    let mut delivery = next(&*source).await;
    let first = delivery.message.clone();
    for expected in 1..45 {
        release(&*source, &delivery, Duration::ZERO).await;
        delivery = next(&*source).await;
        assert_eq!((&delivery.message, count(&delivery)), (&first, Count(expected)));
    }
    wait_for_depth(&server, &setup.queue, 1).await;
}

/// Pumphouse rejects a message that keeps killing its host. To recognize such a message, the next
/// host needs a count that rises and an id that stays the same, even if the sender has set no id.
#[tokio::test]
async fn c_17_lost_connections_count_and_drop_nothing() {
    let server = server().await;
    let limited = Setup::existing(&server, json!({ "x-delivery-limit": 6 }), "max_deliveries = 3");
    for mut setup in [limited.await, Setup::new(&server, CLASSIC)] {
        let proxy = setup.add_proxy().await;
        let source = setup.connect().await.source().await;
        server.pika(&format!("channel.basic_publish('', '{}', 'a')", setup.queue)).await.unwrap();

        let mut deliveries = Vec::new();
        for _ in 0..10 {
            let delivery = next(&*source).await;
            // If the host has republished the message, wait until the original is removed.
            // Otherwise, the disconnect would requeue both.
            wait_for_depth(&server, &setup.queue, 1).await;
            proxy.network().disconnect().await;
            within_a_minute(source.wait_until_lost(&delivery.receipt)).await;
            deliveries.push(delivery);
        }
        assert!(deliveries.is_sorted_by(|a, b| count(a) < count(b)), "{deliveries:?}");
        assert!(deliveries[1..].iter().all(|it| it.message.id == deliveries[1].message.id));
    }
}

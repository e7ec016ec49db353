//! Tests how the host creates and checks queues, exchanges and bindings.

use pumphouse_contract::ports::PublishError;
use pumphouse_test_support::{body, outgoing};

use crate::common::{Setup, assert_says, next, server};

const BOUND: &str =
    "source.rabbitmq.exchange = 'QUEUE-events'\nsource.rabbitmq.routing_keys = ['x.*', 'y #&=']";

#[tokio::test]
async fn create_makes_what_validate_misses() {
    let server = server().await;
    let mut setup = Setup::new(&server, BOUND);
    setup.queue += " é/%?";
    let checking = Setup { provision: "validate", ..setup.clone() }.connect().await;

    let error = checking.source_error().await;
    assert!(!error.is_retryable);
    for text in ["é/%? does not exist", "\"x.*\" from exchange", "\"y #&=\" from exchange"] {
        assert_says(&error, text);
    }
    assert_says(&checking.dead_letter_sink().await.err().unwrap(), "-dead does not exist");
    assert_says(&checking.event_sink().await.err().unwrap(), "-events does not exist");

    for host in [setup.connect().await, checking] {
        host.event_sink().await.unwrap();
        host.source().await;
        host.dead_letter_sink().await.unwrap();
        host.dead_letter_reader().await.unwrap();
    }
}

#[tokio::test]
async fn an_existing_queue_and_exchange_are_used_unchanged() {
    let server = server().await;
    let setup =
        Setup::new(&server, &format!("{BOUND}\nmax_deliveries = 3\nnative.delivery_limit = 20"));
    let declare = format!(
        "channel.exchange_declare('{0}-events', 'direct')\n\
         channel.queue_declare('{0}', durable=True, arguments={{'x-queue-type': 'quorum', 'x-message-ttl': 600000}})",
        setup.queue
    );
    server.pika(&declare).await.unwrap();
    let source = setup.connect().await.source().await;

    // Declare both again. RabbitMQ refuses a declaration that differs from what exists, so this
    // fails if the host has changed either.
    let publish = format!("channel.basic_publish('{}-events', 'x.*', 'a')", setup.queue);
    server.pika(&format!("{declare}\n{publish}")).await.unwrap();
    assert_eq!(body(&next(&*source).await), "a");
}

#[tokio::test]
async fn c_13_a_dead_letter_that_reaches_no_queue_is_not_confirmed() {
    let server = server().await;
    let keys =
        "dead_letter.rabbitmq.exchange = 'QUEUE-dlx'\ndead_letter.rabbitmq.routing_key = 'k'";
    let setup = Setup::new(&server, keys);
    let sink = setup.connect().await.dead_letter_sink().await.unwrap();
    sink.publish(outgoing("a")).await.unwrap();
    assert_eq!(sink.depth().await.unwrap().messages, Some(1));

    server
        .pika(&format!("channel.queue_unbind('{0}-dead', '{0}-dlx', 'k')", setup.queue))
        .await
        .unwrap();
    let error = sink.publish(outgoing("b")).await.unwrap_err();
    assert!(matches!(error, PublishError::Missing(..)));
    assert_says(&error, "check the exchange's bindings");

    // If another queue is bound to the exchange, RabbitMQ confirms a dead letter that never reaches
    // the dead-letter queue. So the host must notice the missing binding when it opens the sink.
    let audit = format!(
        "channel.queue_declare('{0}', durable=True)\nchannel.queue_bind('{0}', '{0}-dlx', '#')",
        setup.queue
    );
    server.pika(&audit).await.unwrap();
    let host = Setup { provision: "validate", ..setup }.connect().await;
    assert_says(&host.dead_letter_sink().await.err().unwrap(), "\"k\" from exchange");
}

#[tokio::test]
async fn c_15_a_created_native_policy_moves_the_message() {
    let server = server().await;
    let setup =
        Setup::new(&server, "native = { delivery_limit = 0, dead_letter.queue = 'QUEUE-dead' }");
    let host = setup.connect().await;
    let opened = host.try_source().await.unwrap();
    assert_eq!(opened.info.native_limit, Some(1));

    host.send(&["a"]).await;
    next(&*opened.source).await;
    opened.source.close().await;
    let moved = next(&*host.dead_letter_reader().await.unwrap().source).await;
    assert_eq!(body(&moved), "a");
    assert_says(
        &moved.message.headers.text("x-opt-deaths").unwrap(),
        "\"reason\":\"delivery_limit\"",
    );
}

#[tokio::test]
async fn a_long_name_leaves_room_for_the_queue_for_dropped_messages() {
    let server = server().await;
    let mut setup = Setup { events: "exchange = 'a'", ..Setup::new(&server, "") };
    setup.queue = format!("{:x<250}", setup.queue);
    let dropped = setup.connect().await.try_source().await.unwrap().info.native_queue.unwrap();
    assert_eq!(server.depth(&dropped.name).await.unwrap(), 0);
}

#[tokio::test]
async fn a_queue_to_publish_to_gets_a_dead_letter_exchange_only_if_it_is_a_source() {
    let server = server().await;
    let reader = "[tenants.acme.handlers.next]\ncomponent = 'next.wasm'\n\
                  [subscriptions.second]\nhandler = 'acme/next'\nsource.rabbitmq.queue = 'QUEUE-next'";
    for (keys, is_source) in [("", false), (reader, true)] {
        let setup = Setup { events: "queue = 'QUEUE-next'", ..Setup::new(&server, keys) };
        setup.connect().await.event_sink().await.unwrap();
        let dropped = format!("{}-next.dropped", setup.queue);
        assert_eq!(server.depth(&dropped).await.is_ok(), is_source);
    }
}

//! Tests that the host obeys the arguments and policies that a queue's owner has set, or else
//! refuses the queue. The host sees policies only if `management_port` is set.

use std::time::Duration;

use pumphouse_test_brokers::{RabbitMq, TcpProxy};
use pumphouse_test_support::{ack, body, count, eventually_some, release};
use serde_json::json;
use tempfile::NamedTempFile;

use crate::access::sign_in;
use crate::common::{Setup, assert_says, next, poll, server, wait_for_depth};

const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Lets the host read policies, as a user with the least privileged tag that allows it. Returns the
/// file with the user's password, which the caller must keep alive.
pub(crate) async fn read_policies(server: &RabbitMq, setup: &mut Setup) -> NamedTempFile {
    let (user, file) = sign_in(server, setup).await;
    let tag = format!("rabbit_auth_backend_internal:set_tags(<<{user:?}>>, [management], <<>>)");
    server.eval(&tag).await.unwrap();
    setup.section += &format!("\nmanagement_port = {}", server.management_port().unwrap());
    setup.stated_limit = None;
    setup.broker.check_interval = CHECK_INTERVAL;
    file
}

#[tokio::test]
async fn c_12_only_a_rejection_goes_to_the_dead_letter_exchange() {
    let server = server().await;
    for (kind, is_policy) in
        [("quorum", false), ("quorum", true), ("classic", false), ("classic", true)]
    {
        let mut setup =
            Setup::new(&server, &format!("source.rabbitmq.kind = '{kind}'\nmax_deliveries = 3"));
        let rejected = format!("{}-rejected", setup.queue);
        server.create_queue(&rejected, &json!({})).await.unwrap();
        let mut arguments = json!({ "x-queue-type": kind });
        if is_policy {
            let policy = json!({ "dead-letter-exchange": "", "dead-letter-routing-key": rejected });
            server.set_policy(&setup.queue, &policy).await.unwrap();
            setup.stated_limit = (kind == "quorum").then_some(20);
        } else {
            arguments["x-dead-letter-exchange"] = json!("");
            arguments["x-dead-letter-routing-key"] = json!(rejected);
        }
        server.create_queue(&setup.queue, &arguments).await.unwrap();

        let host = setup.connect().await;
        let source = host.source().await;
        host.send(&["good", "bad"]).await;
        let (good, bad) = (next(&*source).await, next(&*source).await);
        source.mark_rejected(&bad.receipt);
        ack(&*source, &good).await;
        ack(&*source, &bad).await;

        wait_for_depth(&server, &setup.queue, 0).await;
        wait_for_depth(&server, &rejected, 1).await;
        let read = format!(
            "_, it, body = channel.basic_get('{rejected}')\n\
             print(body.decode(), it.headers['x-first-death-reason'])"
        );
        assert_eq!(server.pika(&read).await.unwrap(), "bad rejected");
    }
}

#[tokio::test]
async fn s_8_a_retry_outlasts_the_time_to_live_and_is_counted() {
    let server = server().await;
    // Without the queue's time to live, the sender sets one.
    for (kind, has_ttl) in
        [("quorum", true), ("classic", true), ("quorum", false), ("classic", false)]
    {
        let mut setup =
            Setup::new(&server, &format!("source.rabbitmq.kind = '{kind}'\nmax_deliveries = 3"));
        setup.stated_limit = (kind == "quorum").then_some(20);
        let (arguments, properties) = match has_ttl {
            true => (json!({ "x-queue-type": kind, "x-message-ttl": 5_000 }), "None"),
            false => (json!({ "x-queue-type": kind }), "pika.BasicProperties(expiration='5000')"),
        };
        server.create_queue(&setup.queue, &arguments).await.unwrap();
        let source = setup.connect().await.source().await;

        // This sender sets neither a timestamp nor an id.
        let publish = format!("channel.basic_publish('', '{}', 'a', {properties})", setup.queue);
        server.pika(&publish).await.unwrap();
        release(&*source, &next(&*source).await, Duration::from_secs(6)).await;
        let retry = next(&*source).await;
        assert_eq!((body(&retry), count(&retry).0), ("a", 1), "{kind} {has_ttl}");
    }
}

#[tokio::test]
async fn a_created_queue_keeps_and_reports_what_an_unseen_policy_drops() {
    let server = server().await;
    let setup = Setup::new(&server, "max_deliveries = 10");
    server.set_policy(&setup.queue, &json!({ "delivery-limit": 5 })).await.unwrap();
    let host = setup.connect().await;

    let (opened, dropped) = (host.try_source().await.unwrap(), format!("{}.dropped", setup.queue));
    assert_eq!(opened.info.native_queue.unwrap().name, dropped);
    assert_eq!(opened.info.routes_rejections_to, None, "nobody reads that queue");
    for warnings in [host.source_warnings().await, host.dead_letter_warnings().await] {
        assert_eq!(warnings, "[]");
    }
    let source = opened.source;
    host.send(&["a"]).await;
    for _ in 0..6 {
        release(&*source, &next(&*source).await, Duration::ZERO).await;
    }
    wait_for_depth(&server, &dropped, 1).await;
    assert_says(&host.source_warnings().await, &format!("wait in queue {dropped}"));

    // The warning ends once a subscription has emptied that queue.
    let reader = Setup { queue: dropped, stated_limit: Some(-1), ..setup };
    let reader = reader.connect().await.source().await;
    let delivery = next(&*reader).await;
    assert_eq!(body(&delivery), "a");
    ack(&*reader, &delivery).await;
    assert!(!host.source_warnings().await.contains("wait in queue"));
}

#[tokio::test]
async fn a_created_queue_is_refused_if_a_known_policy_would_bypass_the_dead_letters() {
    let server = server().await;
    let mut setup = Setup::new(&server, "max_deliveries = 10");
    let _password = read_policies(&server, &mut setup).await;
    server.set_policy(&setup.queue, &json!({ "delivery-limit": 5 })).await.unwrap();
    assert_says(&setup.connect().await.source_error().await, "`max_deliveries` to at most 2");
}

#[tokio::test]
async fn a_policy_and_the_arguments_combine_as_in_rabbitmq() {
    let server = server().await;
    let (none, three) = (|| json!({}), "max_deliveries = 3");
    let argument = |limit: i64| json!({ "x-delivery-limit": limit });
    let limit = |limit: i64| json!({ "delivery-limit": limit });
    let native = "native = { delivery_limit = 50, dead_letter.queue = 'moved' }";
    let short = || json!({ "x-max-length": 9 });

    for (arguments, policy, keys, refusal) in [
        (none(), limit(-1), "", None),
        (none(), limit(50), "", Some("after 51 deliveries")),
        (argument(-1), limit(50), "", Some("after 51 deliveries")),
        (argument(5), limit(-1), "", Some("after 6 deliveries")),
        (argument(60), limit(50), "", Some("after 51 deliveries")),
        (none(), limit(50), native, Some("`native` is set, but")),
        (none(), json!({ "dead-letter-exchange": "amq.fanout" }), native, None),
        (none(), json!({ "max-length": 9 }), three, Some("pushes out")),
        (short(), limit(-1), "", None),
        (short(), json!({ "overflow": "reject-publish" }), three, None),
    ] {
        let mut setup = Setup::existing(&server, arguments.clone(), keys).await;
        setup.provision = "assume";
        let _password = read_policies(&server, &mut setup).await;
        server.set_policy(&setup.queue, &policy).await.unwrap();

        let host = setup.connect().await;
        match (host.try_source().await.err(), refusal) {
            (Some(error), Some(text)) => assert_says(&error, text),
            (None, None) => {}
            (error, _) => panic!("{arguments} {policy}: {error:?}"),
        }
    }
}

#[tokio::test]
async fn a_policy_decides_whether_dead_letters_can_be_read() {
    let server = server().await;
    let mut setup = Setup::new(&server, "");
    let _password = read_policies(&server, &mut setup).await;
    let (host, dead) = (setup.connect().await, format!("{}-dead", setup.queue));
    server.create_queue(&dead, &json!({})).await.unwrap();

    server.set_policy(&dead, &json!({ "delivery-limit": 5 })).await.unwrap();
    assert_says(&host.dead_letter_reader().await.err().unwrap(), "removes it after 6");
    server.set_policy(&dead, &json!({ "delivery-limit": -1 })).await.unwrap();
    assert!(host.dead_letter_reader().await.is_ok());
}

#[tokio::test]
async fn a_lower_limit_stops_the_source_and_drops_no_message_that_is_over_it() {
    let server = server().await;
    let mut setup = Setup::with_default_limit(&server, "max_deliveries = 10").await;
    let _password = read_policies(&server, &mut setup).await;
    let host = setup.connect().await;
    let source = host.source().await;
    let mut held = Vec::new();
    for body in ["deferred", "running"] {
        host.send(&[body]).await;
        for _ in 0..7 {
            release(&*source, &next(&*source).await, Duration::ZERO).await;
        }
        held.push(next(&*source).await);
    }
    release(&*source, &held[0], Duration::from_secs(600)).await;

    server.set_policy(&setup.queue, &json!({ "delivery-limit": 5 })).await.unwrap();
    let error = eventually_some("a refusal", async || poll(&*source, 1).await.err()).await;
    assert_says(&error, "its policy sets `delivery-limit`: RabbitMQ drops a message after 6");
    release(&*source, &held[1], Duration::ZERO).await;
    let sink = host.sink().await;
    let are_back = async || (sink.depth().await.unwrap().messages == Some(2)).then_some(());
    eventually_some("both messages in the queue", are_back).await;

    server.set_policy(&setup.queue, &json!({ "delivery-limit": 50 })).await.unwrap();
    let again = next(&*source).await;
    assert_eq!((body(&again), count(&again).0), ("running", 8));
}

#[tokio::test]
async fn a_limit_that_is_set_just_before_a_retry_drops_no_message() {
    let server = server().await;
    let mut setup = Setup::with_default_limit(&server, "max_deliveries = 10").await;
    let _password = read_policies(&server, &mut setup).await;
    setup.broker.check_interval = Duration::from_hours(1);
    let host = setup.connect().await;
    let (source, sink) = (host.source().await, host.sink().await);
    host.send(&["a"]).await;
    for _ in 0..6 {
        release(&*source, &next(&*source).await, Duration::ZERO).await;
    }
    let running = next(&*source).await;

    server.set_policy(&setup.queue, &json!({ "delivery-limit": 5 })).await.unwrap();
    release(&*source, &running, Duration::ZERO).await;
    let is_back = async || (sink.depth().await.unwrap().messages == Some(1)).then_some(());
    eventually_some("the message in its queue", is_back).await;
    assert_says(&poll(&*source, 1).await.unwrap_err(), "drops a message after 6");
}

/// RabbitMQ would drop a deferred message that is over a new limit. The host saves it by publishing
/// a copy, for which it needs the payload. But it keeps only 32 MiB of payloads, enough for 16 of
/// these 18 messages. The other two must stay in the host until the limit is raised again.
#[tokio::test]
async fn a_message_over_a_new_limit_stays_in_the_host_if_it_cannot_be_republished() {
    const MESSAGES: u64 = 18;
    let server = server().await;
    let mut setup = Setup::with_default_limit(&server, "max_deliveries = 10").await;
    let _password = read_policies(&server, &mut setup).await;
    let host = setup.connect().await;
    let (source, sink) = (host.source().await, host.sink().await);
    for _ in 0..MESSAGES {
        host.send(&[&"x".repeat(2_000_000)]).await;
        release(&*source, &next(&*source).await, Duration::from_secs(600)).await;
    }

    for (limit, depth) in [(0, 16), (50, MESSAGES)] {
        server.set_policy(&setup.queue, &json!({ "delivery-limit": limit })).await.unwrap();
        let are_back = async || (sink.depth().await.unwrap().messages == Some(depth)).then_some(());
        eventually_some("the messages in their queue", are_back).await;
    }
}

#[tokio::test]
async fn a_check_covers_the_queue_to_which_rabbitmq_moves_messages() {
    let server = server().await;
    let native = "native = { delivery_limit = 5, dead_letter.queue = 'QUEUE-moved' }";
    let mut setup = Setup::new(&server, native);
    let _password = read_policies(&server, &mut setup).await;
    let moved = format!("{}-moved", setup.queue);
    server.create_queue(&moved, &json!({})).await.unwrap();
    server.set_policy(&setup.queue, &json!({ "message-ttl": 9 })).await.unwrap();

    let info = setup.connect().await.try_source().await.unwrap().info;
    assert_says(&format!("{:?}", info.warnings), &format!("{moved}: dead letters can't be listed"));
    assert_says(&info.description.unwrap(), &format!("expired messages to the queue {moved}"));
}

#[tokio::test]
async fn a_new_consumer_timeout_returns_a_deferred_message_without_ending_its_delay() {
    let server = server().await;
    let mut setup =
        Setup::new(&server, "source.rabbitmq.kind = 'classic'\nsource.rabbitmq.republish = true");
    let _password = read_policies(&server, &mut setup).await;
    let host = setup.connect().await;
    let (source, sink) = (host.source().await, host.sink().await);
    host.send(&["a"]).await;
    release(&*source, &next(&*source).await, Duration::from_secs(600)).await;

    server.set_policy(&setup.queue, &json!({ "consumer-timeout": 1_000 })).await.unwrap();
    for _ in 0..2 {
        let is_back = async || (sink.depth().await.unwrap().messages == Some(1)).then_some(());
        eventually_some("the message in its queue", is_back).await;
        assert!(poll(&*source, 1).await.unwrap().is_empty());
    }
}

#[tokio::test]
async fn the_host_follows_a_dead_letter_exchange_or_says_that_it_cannot() {
    let server = server().await;
    let mut setup = Setup { has_dead_letter: false, ..Setup::new(&server, "max_deliveries = 3") };
    let retry_loop = "
for name, to, more in ('QUEUE', 'QUEUE-wait', {}), ('QUEUE-wait', 'QUEUE', {'x-message-ttl': 9}):
    arguments = {'x-queue-type': 'quorum', 'x-dead-letter-exchange': to} | more
    channel.exchange_declare(name, 'direct')
    channel.queue_declare(name, durable=True, arguments=arguments)
    channel.queue_bind(name, name, 'k')";
    server.pika(&retry_loop.replace("QUEUE", &setup.queue)).await.unwrap();
    setup.stated_limit = Some(20);
    let warnings = setup.connect().await.source_warnings().await;
    assert_says(&warnings, "their number is unknown (`management_port` isn't set)");
    assert_says(&warnings, "if that leads back");

    let _password = read_policies(&server, &mut setup).await;
    let (host, wait) = (setup.connect().await, format!("{}-wait", setup.queue));
    assert_says(&host.source_warnings().await, "leads back to it, so rejected messages return");
    let info = host.try_source().await.unwrap().info;
    assert_eq!(info.routes_rejections_to.unwrap(), format!("the exchange {wait}"));
    assert_eq!(info.native_queue.unwrap().name, wait);

    setup.has_dead_letter = true;
    assert_eq!(setup.connect().await.source_warnings().await, "[]");
}

#[tokio::test]
async fn an_outage_of_the_management_api_shows_but_stops_no_open_source() {
    let server = server().await;
    let mut setup = Setup::new(&server, "");
    let _password = read_policies(&server, &mut setup).await;
    let port = server.management_port().unwrap();
    let proxy = TcpProxy::start(&format!("127.0.0.1:{port}")).await.unwrap();
    let proxy_port = proxy.address().replace("127.0.0.1:", "= ");
    setup.section = setup.section.replace(&format!("= {port}"), &proxy_port);
    let host = setup.connect().await;
    let source = host.source().await;

    drop(proxy);
    host.send(&["a"]).await;
    assert_eq!(body(&next(&*source).await), "a");
    let problem = eventually_some("a problem", async || source.problem()).await;
    assert_says(&problem, "can't read the policy through `management_port`");
    assert!(host.source_error().await.is_retryable);
}

#[tokio::test]
async fn a_user_that_cannot_read_policies_gets_advice() {
    let server = server().await;
    let mut setup = Setup::new(&server, "");
    let _password = sign_in(&server, &mut setup).await;
    setup.section += &format!("\nmanagement_port = {}", server.management_port().unwrap());
    assert_says(&setup.connect().await.source_error().await, "the tag `management`");
}

//! What a queue's owner has set up is obeyed, or the host refuses it.

use std::time::Duration;

use pumphouse_test_brokers::{RabbitMq, TcpProxy};
use pumphouse_test_support::{ack, body, eventually, eventually_some, release, within_a_minute};
use serde_json::json;
use tempfile::NamedTempFile;

use crate::access::sign_in;
use crate::common::{Setup, assert_says, next, poll, server, wait_for_depth};

const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Lets the host read policies, with the weakest tag for that. Returns the password's file.
async fn read_policies(server: &RabbitMq, setup: &mut Setup) -> NamedTempFile {
    let (user, file) = sign_in(server, setup).await;
    let tag = format!("rabbit_auth_backend_internal:set_tags(<<{user:?}>>, [management], <<>>)");
    server.eval(&tag).await.unwrap();
    setup.section += &format!("\nmanagement_port = {}", server.management_port().unwrap());
    setup.broker.check_interval = CHECK_INTERVAL;
    file
}

#[tokio::test]
async fn c_12_only_a_rejection_goes_to_the_dead_letter_exchange() {
    let server = server().await;
    for (kind, is_policy) in
        [("quorum", false), ("quorum", true), ("classic", false), ("classic", true)]
    {
        let setup =
            Setup::new(&server, &format!("source.rabbitmq.kind = '{kind}'\nmax_deliveries = 3"));
        let rejected = format!("{}-rejected", setup.queue);
        server.create_queue(&rejected, &json!({})).await.unwrap();
        let mut arguments = json!({ "x-queue-type": kind });
        if is_policy {
            let policy = json!({ "dead-letter-exchange": "", "dead-letter-routing-key": rejected });
            server.set_policy(&setup.queue, &policy).await.unwrap();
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
async fn a_created_queue_keeps_and_reports_what_an_unseen_policy_drops() {
    let server = server().await;
    let mut setup = Setup::new(&server, "max_deliveries = 10");
    setup.broker.check_interval = CHECK_INTERVAL;
    server.set_policy(&setup.queue, &json!({ "delivery-limit": 5 })).await.unwrap();
    let host = setup.connect().await;
    assert_says(&host.subscription.source.warning.unwrap(), "delivery limit is unverified");

    let (opened, dropped) = (host.try_source().await.unwrap(), format!("{}.dropped", setup.queue));
    assert_eq!(opened.info.native_queue.unwrap().name, dropped);
    let source = opened.source;
    host.send(&["a"]).await;
    for _ in 0..6 {
        release(&*source, &next(&*source).await, Duration::ZERO).await;
    }
    let problem = eventually_some("a problem", async || source.problem()).await;
    assert_says(&problem, &format!("{dropped} (1 waiting)"));

    // A subscription for that queue solves the problem.
    let reader = Setup { queue: dropped, ..setup }.connect().await.source().await;
    let delivery = next(&*reader).await;
    assert_eq!(body(&delivery), "a");
    ack(&*reader, &delivery).await;
    eventually("no problem", || source.problem().is_none()).await;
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
        assert_eq!(host.subscription.source.warning, None);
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
async fn a_new_policy_stops_the_source_until_it_is_safe() {
    let server = server().await;
    let mut setup = Setup::with_default_limit(&server, "max_deliveries = 10").await;
    let _password = read_policies(&server, &mut setup).await;
    let host = setup.connect().await;
    let source = host.source().await;
    host.send(&["a"]).await;
    let delivery = next(&*source).await;

    server.set_policy(&setup.queue, &json!({ "delivery-limit": 5 })).await.unwrap();
    within_a_minute(source.wait_until_lost(&delivery.receipt)).await;
    assert_says(&poll(&*source, 1).await.unwrap_err(), "drops a message after 6 deliveries");

    server.set_policy(&setup.queue, &json!({ "delivery-limit": 50 })).await.unwrap();
    assert_eq!(body(&next(&*source).await), "a");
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

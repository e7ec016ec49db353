//! Tests which topics and subscriptions the host creates, which it leaves unchanged, and when it
//! sends no request to Pub/Sub. `native(7, &dead)` configures Pub/Sub's own dead-letter policy,
//! which moves a message to the topic `dead` after 7 deliveries.

use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use pumphouse_pubsub::{Mode, Provision, ProvisionError, Pubsub, SinkSpec, SourceSpec};
use pumphouse_pump::SystemClock;
use tokio::net::TcpListener;

use super::{
    UNREACHABLE, assert_each, clients, connect, differences, emulator, native, settings, spec,
    subscription, topic, unique,
};
use crate::common;
use crate::rest_proxy::RestProxy;

#[tokio::test]
async fn create_applies_the_configured_settings() {
    let (pubsub, raw) = clients().await;
    let (name, dead) = (unique("orders"), unique("orders-dead"));
    let config = SourceSpec {
        mode: Mode::Pull,
        ordered: true,
        lease: Duration::from_millis(42_500),
        native: native(7, &dead),
        ..spec(&name, Provision::Create)
    };
    let source = pubsub.source(config.clone()).await.expect("a source");
    assert!(source.capabilities().count_advances, "C-8: there is a policy");
    let created = raw.read(&name).await.expect("created");
    assert_eq!(created.topic, topic(&name));
    assert_eq!(created.ack_deadline_seconds, 43, "rounded up");
    assert!(created.enable_message_ordering);
    let policy = created.dead_letter_policy.expect("a policy");
    assert_eq!((policy.dead_letter_topic, policy.max_delivery_attempts), (topic(&dead), 7));
    let destination = raw.read(&dead).await.expect("a subscription for dead letters");
    assert_eq!(destination.topic, topic(&dead));
    for provision in [Provision::Validate, Provision::Create, Provision::Assume] {
        let again = SourceSpec { provision, ..config.clone() };
        let again = pubsub.source(again).await.unwrap_or_else(|it| panic!("{provision:?}: {it}"));
        assert!(again.capabilities().count_advances);
    }
}

/// The host needs these settings to warn about delivery limits and retention (F-2, F-3, F-7).
#[tokio::test]
async fn f_2_facts_come_from_the_subscription() {
    let endpoint = emulator().await;
    let pubsub = connect(&endpoint).await;
    let (name, dead) = (unique("facts"), unique("facts-dead"));
    let config = SourceSpec {
        ordered: true,
        lease: Duration::from_secs(30),
        native: native(9, &dead),
        ..spec(&name, Provision::Create)
    };
    pubsub.source(config.clone()).await.expect("a source");
    let properties =
        pubsub.properties(&SourceSpec::new(&name, Provision::Assume)).await.expect("facts");
    assert_eq!(properties.native_limit, Some(9));
    assert_eq!(properties.retention, Some(Duration::from_secs(7 * 24 * 60 * 60)));
    assert_eq!(properties.ack_deadline, Duration::from_secs(30));

    let plain = unique("facts");
    let source = pubsub.source(spec(&plain, Provision::Create)).await.expect("a source");
    assert!(!source.capabilities().count_advances, "F-3: nothing counts without a policy");
    let properties = pubsub.properties(&spec(&plain, Provision::Assume)).await.expect("facts");
    assert_eq!(properties.native_limit, None);
    let absent = pubsub.properties(&spec(&unique("absent"), Provision::Assume)).await;
    let error = absent.expect_err("there is none");
    assert!(error.to_string().contains("does not exist"), "{error}");
}

/// Another program may have created the dead-letter policy, which makes Pub/Sub count deliveries
/// (F-2).
#[tokio::test]
async fn f_2_an_existing_policy_enables_counting_even_if_not_configured() {
    let endpoint = emulator().await;
    let pubsub = connect(&endpoint).await;
    let (name, dead) = (unique("found"), unique("found-dead"));
    let created = SourceSpec { native: native(5, &dead), ..spec(&name, Provision::Create) };
    pubsub.source(created).await.expect("a source");
    for provision in [Provision::Create, Provision::Validate] {
        let source = pubsub.source(spec(&name, provision)).await.expect("a source");
        assert!(source.capabilities().count_advances, "{provision:?}");
    }
    // With `Assume`, the host doesn't ask Pub/Sub for the policy, and `spec` configures none. So
    // the host expects no delivery counts.
    let assumed = pubsub.source(spec(&name, Provision::Assume)).await.expect("a source");
    assert!(!assumed.capabilities().count_advances, "nothing was asked, and none is configured");
}

#[tokio::test]
async fn c_15_create_never_changes_an_existing_subscription() {
    let (pubsub, raw) = clients().await;
    let (name, dead, other) = (unique("kept"), unique("kept-dead"), unique("kept-dead"));
    let created = SourceSpec { native: native(5, &dead), ..spec(&name, Provision::Create) };
    pubsub.source(created.clone()).await.expect("a source");
    let before = raw.read(&name).await;
    let different = SourceSpec {
        native: native(8, &other),
        ordered: true,
        mode: Mode::Pull,
        lease: Duration::from_secs(90),
        ..created.clone()
    };
    let found = differences(&pubsub, different).await;
    let texts = [
        "ordering is off",
        "is 60 s, but",
        "max_delivery_attempts is 5, expected 8",
        "dead-letter topic",
    ];
    assert_each(&found, &texts);
    assert!(found[2].contains(&topic(&dead)) && found[2].contains(&topic(&other)), "{found:?}");
    assert!(!raw.has_topic(&other).await, "nothing is created if there are differences");
    // Without `native`, any policy is accepted, and none is added.
    pubsub.source(spec(&name, Provision::Create)).await.expect("a source");
    assert_eq!(raw.read(&name).await, before);
    let plain = unique("kept");
    pubsub.source(spec(&plain, Provision::Create)).await.expect("a source");
    let different = SourceSpec { native: native(5, &dead), ..spec(&plain, Provision::Create) };
    assert_each(&differences(&pubsub, different).await, &["it has no dead-letter policy"]);
    assert!(raw.read(&plain).await.is_some_and(|it| it.dead_letter_policy.is_none()));
}

/// A host that loses the race reads the subscription that the winner has created.
#[tokio::test]
async fn hosts_can_create_the_same_subscription_concurrently() {
    let endpoint = emulator().await;
    for _ in 0..10 {
        let (name, dead) = (unique("raced"), unique("raced-dead"));
        let config = SourceSpec { native: native(5, &dead), ..spec(&name, Provision::Create) };
        let host = || async {
            let pubsub = connect(&endpoint).await;
            pubsub.source(config.clone()).await.map(drop)?;
            pubsub.sink(SinkSpec::new(&dead, Provision::Create)).await.map(drop)
        };
        let (one, two, three) = tokio::join!(host(), host(), host());
        assert_eq!((one, two, three), (Ok(()), Ok(()), Ok(())));
    }
}

#[tokio::test]
async fn assume_calls_nothing() {
    let pubsub = connect(UNREACHABLE).await;
    for mode in [Mode::Pull, Mode::Stream] {
        let assumed =
            SourceSpec { mode, native: native(5, "dead"), ..spec("orders", Provision::Assume) };
        let source = pubsub.source(assumed).await.expect("no call is needed");
        assert!(source.capabilities().count_advances, "as the configuration says");
    }
    pubsub.sink(SinkSpec::new("dead", Provision::Assume)).await.expect("no call is needed");
}

#[tokio::test]
async fn an_unreachable_or_silent_broker_is_a_retryable_error() {
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let silent = format!("http://{}", silent.local_addr().expect("an address"));
    for endpoint in [UNREACHABLE, &silent] {
        let mut settings = settings(endpoint);
        settings.timeouts.admin = Duration::from_millis(300);
        let pubsub =
            Pubsub::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection");
        let check = |error: pumphouse_pubsub::ProvisionError| {
            assert!(error.is_retryable(), "{error}");
            let has_timed_out = error.to_string().contains("no answer within 300ms");
            assert!(has_timed_out || endpoint == UNREACHABLE, "{error}");
        };
        for provision in [Provision::Create, Provision::Validate] {
            let error = pubsub.source(spec("orders", provision)).await.err().expect("unavailable");
            check(error);
            let error =
                pubsub.sink(SinkSpec::new("orders", provision)).await.err().expect("unavailable");
            check(error);
        }
        let error =
            pubsub.properties(&spec("orders", Provision::Assume)).await.expect_err("unavailable");
        check(error);
    }
}

#[tokio::test]
async fn the_error_page_of_a_proxy_does_not_mean_that_a_subscription_is_missing() {
    let (proxy, name) = (RestProxy::start(&emulator().await).await, unique("page"));
    proxy.respond(
        &subscription(&name),
        StatusCode::NOT_FOUND,
        "<html>no route for Bearer ya29</html>",
    );

    let pubsub = connect(proxy.endpoint()).await;
    let error = pubsub.source(spec(&name, Provision::Create)).await.err().expect("an error");
    let text = error.to_string();
    assert!(error.is_retryable() && text.contains("404") && !text.contains("Bearer"), "{text}");
}

#[tokio::test]
async fn a_percent_sign_in_an_id_names_the_same_resource_in_rest_and_grpc() {
    let (pubsub, name) = (connect(&emulator().await).await, unique("half") + "%41+50%");
    let source = common::open(&pubsub, common::spec(&name)).await;
    pubsub.source(spec(&name, Provision::Validate)).await.expect("it exists");

    common::sink(&pubsub, &name).await.publish(common::outgoing("a")).await.expect("published");
    common::receive_one(source.as_ref()).await;
}

#[tokio::test]
async fn a_subscription_cannot_dead_letter_to_its_own_topic() {
    let spec =
        SourceSpec { native: native(5, &topic("orders")), ..spec("orders", Provision::Validate) };
    let error = connect(UNREACHABLE).await.source(spec).await.err().expect("an error");
    let ProvisionError::Invalid { problem, .. } = error else { panic!("{error}") };
    assert_each(&[problem], &["its own topic"]);
}

/// A full name may belong to another project.
#[tokio::test]
async fn full_names_are_used_unchanged() {
    let (pubsub, raw) = clients().await;
    let name = unique("named");
    let elsewhere = format!("projects/elsewhere/topics/{name}");
    let config = SourceSpec {
        topic: Some(elsewhere.clone()),
        ..SourceSpec::new(subscription(&name), Provision::Create)
    };
    pubsub.source(config).await.expect("a source");
    assert_eq!(raw.read(&name).await.map(|it| it.topic), Some(elsewhere));
    assert!(!raw.has_topic(&name).await);
}

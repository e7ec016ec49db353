//! Tests whether the host accepts, warns about or refuses each type, flag, argument and policy key
//! of a queue.
//!
//! The rows cover the keys in RabbitMQ's `rabbit_amqqueue:declare_args` and `rabbit_policies`.
//! `limits.rs` and `policies.rs` have more combinations with the delivery limit.
//!
//! `alternate-exchange` and the keys for sharding apply to exchanges. They only choose the queues
//! that get a message, so they have no rows.

use pumphouse_broker_common::{ProvisionError, Warning};
use pumphouse_test_brokers::{RabbitMq, unique};

use self::Decision::{Refuses, Warns, Works};
use self::Place::{Arguments, Flags, OperatorPolicy, Policy};
use crate::common::{CLASSIC, Setup, assert_says, server};
use crate::policies::read_policies;

#[derive(Debug, Clone, Copy)]
enum Decision {
    Works,
    Warns(&'static str),
    Refuses(&'static str),
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Place {
    Flags,
    Arguments,
    Policy,
    OperatorPolicy,
}

const ALL: &[Place] = &[Arguments, Policy, OperatorPolicy];
const BOTH: &[Place] = &[Arguments, Policy];
const UNREADABLE: Decision = Warns("can't be listed or redriven");

/// Each row has a queue's type, its settings, and the places in which to try those settings. Then
/// come the expected decisions for three uses of the queue: as a source without `dead_letter`, as a
/// queue of dead letters, and as a queue that a handler publishes to.
#[rustfmt::skip]
const ROWS: &[(&str, &str, &[Place], [Decision; 3])] = &[
    ("classic", "", &[Arguments], [Works; 3]),
    ("quorum", "", &[Arguments], [Works, UNREADABLE, Works]),
    ("stream", "max-age=1D stream-max-segment-size-bytes=99999 stream-filter-size-bytes=32 initial-cluster-size=1",
        &[Arguments], [Refuses("its type is \"stream\""); 3]),
    ("classic", "transient", &[Flags], [Warns("isn't durable"); 3]),
    ("classic", "auto-delete", &[Flags], [Warns("auto-delete"), UNREADABLE, Warns("auto-delete")]),
    ("classic", "exclusive", &[Flags], [Refuses("exclusive"), UNREADABLE, Warns("exclusive")]),
    ("classic", "expires=3600000", ALL, [Warns("`expires`"); 3]),
    ("classic", "message-ttl=9", ALL, [Warns("`message-ttl`"); 3]),
    ("classic", "max-length=9", ALL, [Warns("removes the oldest"); 3]),
    ("classic", "max-length-bytes=9 overflow=drop-head", ALL, [Warns("removes the oldest"); 3]),
    ("classic", "max-length=9 overflow=reject-publish", ALL, [Works; 3]),
    ("classic", "max-length=9 overflow=reject-publish-dlx", BOTH, [Works; 3]),
    ("quorum", "max-length=9 overflow=reject-publish-dlx", &[Policy],
        [Refuses("pushes out"), Warns("removes the oldest"), Warns("removes the oldest")]),
    ("quorum", "delivery-limit=2", ALL, [Refuses("after 3 deliveries"), UNREADABLE, Works]),
    ("classic", "dead-letter-exchange=missing", BOTH, [Warns("has no queue for them"), Works, Works]),
    ("classic", "dead-letter-exchange= dead-letter-routing-key=missing", BOTH, [Warns("does not exist"), Works, Works]),
    ("classic", "dead-letter-exchange= dead-letter-routing-key=QUEUE", BOTH, [Warns("leads back"), Works, Works]),
    ("quorum", "delivery-limit=-1 dead-letter-exchange= dead-letter-routing-key=kept dead-letter-strategy=at-least-once",
        &[Arguments], [Warns("at most once"), Works, Works]),
    ("quorum", "message-ttl=9 dead-letter-exchange= dead-letter-routing-key=kept dead-letter-strategy=at-least-once overflow=reject-publish",
        BOTH, [Works, Warns("`message-ttl`"), Works]),
    ("classic", "single-active-consumer=true", &[Arguments], [Warns("doesn't keep the order"), Warns("hides"), Works]),
    ("classic", "consumer-timeout=60000", BOTH, [Warns("after 60s"), Works, Works]),
    ("classic", "federation-upstream-set=all", &[Policy], [Warns("federated"); 3]),
    ("classic", "federation-upstream=other", &[Policy], [Warns("federated"); 3]),
    // These settings exist since RabbitMQ 4.3. The older test server stores them, but ignores them.
    ("quorum", "delivery-limit=-1 delayed-retry-type=all delayed-retry-min=9 delayed-retry-max=9 consumer-disconnected-timeout=9",
        &[Arguments], [Works, Warns("hides"), Works]),
    // Priorities change the order, but the host promises no order on RabbitMQ anyway.
    ("classic", "max-priority=5", &[Arguments], [Works; 3]),
    // These only say where messages are stored.
    ("classic", "queue-mode=lazy queue-version=2 queue-leader-locator=balanced", BOTH, [Works; 3]),
    ("quorum", "delivery-limit=-1 max-in-memory-length=9 max-in-memory-bytes=9 quorum-initial-group-size=1",
        &[Arguments], [Works; 3]),
    ("quorum", "delivery-limit=-1 target-group-size=1", &[Policy], [Works; 3]),
];

async fn create(server: &RabbitMq, name: &str, kind: &str, settings: &str, place: Place) {
    let mut arguments = vec![format!(r#"{{<<"x-queue-type">>, longstr, <<"{kind}">>}}"#)];
    let mut policy = Vec::new();
    for (key, value) in settings.split(' ').filter_map(|setting| setting.split_once('=')) {
        let (value_type, value) = match value {
            "true" => ("bool", value.to_owned()),
            _ if value.parse::<i64>().is_ok() => ("long", value.to_owned()),
            _ => ("longstr", format!("<<{:?}>>", value.replace("QUEUE", name))),
        };
        match place {
            Arguments => arguments.push(format!(r#"{{<<"x-{key}">>, {value_type}, {value}}}"#)),
            _ => policy.push(format!(r#"{{<<"{key}">>, {value}}}"#)),
        }
    }

    if !policy.is_empty() {
        let (set, policy) = (if place == Policy { "set" } else { "set_op" }, policy.join(","));
        let set = format!(
            r#"ok = rabbit_policy:{set}(<<"/">>, <<"{name}">>, <<"^{name}$">>, [{policy}], 0, <<"queues">>, <<>>)"#
        );
        server.eval(&set).await.unwrap();
    }
    let (is_durable, is_auto_delete) = (settings != "transient", settings == "auto-delete");
    let owner = if settings == "exclusive" { "whereis(rabbit_sup)" } else { "none" };
    let declare = format!(
        "{{new, _}} = rabbit_amqqueue:declare(control:queue(<<{name:?}>>), {is_durable}, {is_auto_delete}, [{}], {owner}, <<>>), ok",
        arguments.join(",")
    );
    server.eval(&declare).await.unwrap();
}

/// Validates one queue for the three uses in `ROWS`, and returns the three results. Also asserts
/// that opening the queue succeeds or fails as its validation does.
async fn validate(
    setup: &Setup,
    name: &str,
    kind: &str,
) -> Vec<Result<Vec<Warning>, ProvisionError>> {
    let kind = if kind == "classic" { kind } else { "quorum" };
    let keys = format!("source.rabbitmq.kind = '{kind}'\nmax_deliveries = 3");
    let source = Setup { queue: name.to_owned(), keys, has_dead_letter: false, ..setup.clone() };
    let host = source.connect().await;
    let result = host.connection.validate_source(&host.subscription.source).await;
    let result = result.map(|info| info.warnings);
    let opened = host.try_source().await.map(|opened| opened.info.warnings);
    assert_eq!(opened, result.clone().map_err(Into::into));

    let mut results = vec![result];
    let dead_letter = setup.connect().await.subscription.dead_letter.unwrap().endpoint;
    let grant = Setup { events: "queue = 'QUEUE-dead'", has_dead_letter: false, ..setup.clone() };
    let grant = grant.connect().await.subscription.bindings[0].publishes_to["events"].clone();
    for sink in [dead_letter, grant] {
        let result = host.connection.validate_sink(&sink).await;
        assert_eq!(host.connection.open_sink(&sink).await.is_ok(), result.is_ok());
        results.push(result.map(|info| info.warnings));
    }
    results
}

#[tokio::test]
async fn each_setting_works_or_warns_or_is_refused() {
    let server = server().await;
    let mut setup = Setup { provision: "validate", ..Setup::new(&server, "") };
    let _password = read_policies(&server, &mut setup).await;
    create(&server, "kept", "classic", "", Arguments).await;

    let mut mistakes = Vec::new();
    for (kind, settings, places, decisions) in ROWS {
        for place in *places {
            setup.queue = unique("orders");
            let name = format!("{}-dead", setup.queue);
            create(&server, &name, kind, settings, *place).await;

            for (decision, result) in decisions.iter().zip(validate(&setup, &name, kind).await) {
                let is_right = match (decision, &result) {
                    (Works, Ok(warnings)) => warnings.is_empty(),
                    (Warns(text), Ok(warnings)) => warnings
                        .iter()
                        .any(|it| matches!(it, Warning::Setting(it) if it.contains(text))),
                    (Refuses(text), Err(error)) => error.to_string().contains(text),
                    _ => false,
                };
                if !is_right {
                    mistakes.push(format!(
                        "{kind} {settings} in {place:?}: {decision:?}, but {result:?}"
                    ));
                }
            }
        }
    }
    assert!(mistakes.is_empty(), "{mistakes:#?}");
}

#[tokio::test]
async fn a_check_creates_nothing_and_passes_what_the_host_creates() {
    let server = server().await;
    let native = "native = { delivery_limit = 5, dead_letter.queue = 'QUEUE-moved' }";
    let limit = "native.delivery_limit = 5";
    for (keys, has_dead_letter) in
        [("", true), ("", false), (CLASSIC, true), (native, false), (limit, true)]
    {
        let mut setup = Setup { has_dead_letter, ..Setup::new(&server, keys) };
        let _password = read_policies(&server, &mut setup).await;
        let host = setup.connect().await;

        let missing = host.connection.validate_source(&host.subscription.source).await;
        assert_says(&missing.unwrap_err(), "does not exist");
        assert_eq!(host.try_source().await.unwrap().info.warnings, []);
        for sink in host.subscription.outputs() {
            assert_says(&host.connection.validate_sink(sink).await.unwrap_err(), "does not exist");
            host.connection.open_sink(sink).await.unwrap();
            assert_eq!(host.connection.validate_sink(sink).await.unwrap().warnings, []);
        }
    }
}

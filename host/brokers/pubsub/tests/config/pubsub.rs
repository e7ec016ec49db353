//! Pub/Sub in the configuration: valid settings, errors and warnings.

use std::time::Duration;

use pumphouse_broker_common::Provision;
use pumphouse_config::{Code, Config};
use pumphouse_contract::Rule;
use pumphouse_contract::ports::Ordering;
use pumphouse_pubsub::{Mode, PubsubSettings, SourceSpec};

use crate::common::{
    at_key, diagnostics, errors, parse_invalid, parse_valid, section_of, warnings, with_handler,
    with_pubsub,
};

const DEAD: &str = "dead_letter = { pubsub.topic = \"orders-dead\" }\n";
const NATIVE: &str =
    "native = { max_delivery_attempts = 5, dead_letter.topic = \"orders-native\" }\n";
const F3: Code = Code::Rule(Rule::F3);
const F5: Code = Code::Rule(Rule::F5);

fn source(config: &Config) -> &SourceSpec {
    config.subscriptions[0].source.endpoint.settings().expect("a source on this broker")
}

/// A valid subscription with Pub/Sub's own dead-letter policy and a `dead_letter` destination.
/// `more` has further keys for its source.
fn valid_source(more: &str) -> String {
    with_pubsub(&format!("subscription = \"orders-work\"{more}"), &format!("{DEAD}{NATIVE}"))
}

#[test]
fn every_key_of_the_section_is_read() {
    let config = parse_valid(
        r#"
        [pubsub]
        project = "example.com:my-project"
        endpoint = "http://127.0.0.1:8085/"
        credentials_file = "key.json"
        "#,
    );
    let pubsub: PubsubSettings = section_of(&config).expect("a section");
    assert_eq!(pubsub.credentials_file, Some("conf/key.json".into()));
    assert_eq!(pubsub.project.as_deref(), Some("example.com:my-project"));
    assert_eq!(pubsub.endpoint.as_deref(), Some("http://127.0.0.1:8085"));
    let absent: PubsubSettings =
        section_of(&parse_valid(&valid_source(""))).expect("the default section");
    assert_eq!((absent.project, absent.endpoint), (None, None));
    assert_eq!(source(&parse_valid(&valid_source(""))).provision, Provision::Validate);
}

#[test]
fn a_source_inherits_from_its_section_subscription_and_handler() {
    // `concurrency` belongs to the subscription, and `provision` to the section. The lease follows
    // from the handler's default deadline.
    let rest = "concurrency = 3\n[pubsub]\nprovision = \"assume\"\n";
    let config = parse_valid(&(valid_source("") + rest));
    let spec = source(&config);
    assert_eq!((spec.provision, spec.lease), (Provision::Assume, Duration::from_secs(40)));
    assert_eq!(spec.concurrency, 3);
}

#[test]
fn every_key_of_a_source_its_destinations_and_its_policy_is_read() {
    let config = parse_valid(&with_pubsub(
        r#"subscription = "projects/p/subscriptions/orders-work", topic = "orders", mode = "pull", ordered = true"#,
        r#"
        dead_letter = { pubsub.topic = "projects/q/topics/dead" }
        invalid_message = { pubsub.topic = "orders-invalid" }
        native = { max_delivery_attempts = 7, dead_letter.topic = "orders-native" }
        "#,
    ));
    let spec = source(&config);
    assert_eq!(spec.subscription, "projects/p/subscriptions/orders-work");
    assert_eq!(spec.topic.as_deref(), Some("orders"));
    assert_eq!((spec.mode, spec.ordered), (Mode::Pull, true));
    let subscription = &config.subscriptions[0];
    let dead = &subscription.dead_letter.as_ref().expect("a destination").endpoint;
    assert_eq!(dead.name, "projects/q/topics/dead");
    let invalid = subscription.invalid_message.as_ref().map(|sink| sink.endpoint.name.as_str());
    assert_eq!(invalid, Some("orders-invalid"));
    let native = spec.native.as_ref().expect("a policy");
    assert_eq!((subscription.native_limit(), native.max_delivery_attempts), (Some(7), 7));
    assert_eq!(native.dead_letter, "orders-native");
}

#[test]
fn the_defaults_of_a_source() {
    let config = parse_valid(&valid_source(""));
    let spec = source(&config);
    assert_eq!((spec.mode, spec.ordered, spec.max_buffered), (Mode::Stream, false, 1000));
    assert_eq!(spec.topic, None);
    assert_eq!(config.subscriptions[0].source.capabilities.ordering, Ordering::None);
    assert_eq!(source(&parse_valid(&valid_source(", max_buffered = 7"))).max_buffered, 7);
}

#[test]
fn an_ordered_source_pulls_by_default_and_its_stream_gets_a_warning() {
    let ordered = valid_source(", ordered = true");
    assert_eq!((source(&parse_valid(&ordered)).mode, warnings(&ordered)), (Mode::Pull, vec![]));

    let stream = valid_source(", ordered = true, mode = \"stream\"");
    assert_eq!(warnings(&stream), at_key("source.pubsub.mode", Code::OrderedStream));
    assert_eq!(warnings(&stream.replace("max_deliveries = 3", "max_deliveries = 1")), []);
}

#[test]
fn names_follow_googles_rules() {
    let long = "a".repeat(255);
    for good in ["abc", "a-1._~+%", "Orders", &long, "projects/p-1/subscriptions/abc", "a.goog"] {
        let text = with_pubsub(&format!("subscription = \"{good}\""), &format!("{DEAD}{NATIVE}"));
        assert_eq!(errors(&text), [], "{good}");
    }
    let longer = "a".repeat(256);
    for bad in [
        "ab",
        "1ab",
        "-ab",
        "a b c",
        "äbc",
        "goog-orders",
        &longer,
        "projects/p/topics/abc",
        "projects//subscriptions/abc",
        "projects/p/subscriptions/ab",
        "subscriptions/abc",
        "projects/p/subscriptions/abc/d",
    ] {
        let text = with_pubsub(&format!("subscription = \"{bad}\""), "");
        assert_eq!(errors(&text), at_key("source.pubsub.subscription", Code::WrongValue), "{bad}");
    }
    let topic = with_pubsub(
        "subscription = \"abc\", topic = \"projects/p/subscriptions/abc\"",
        &format!("{DEAD}{NATIVE}"),
    );
    assert_eq!(errors(&topic), at_key("source.pubsub.topic", Code::WrongValue));
    let project = errors("[pubsub]\nproject = \"a b\"\n");
    assert_eq!(project, [("pubsub.project".to_owned(), Code::WrongValue)]);
}

#[test]
fn invalid_sources_are_refused() {
    let table = [
        (", mode = \"pull\", max_buffered = 5", "source.pubsub.max_buffered", Code::Contradiction),
        (", max_buffered = 0", "source.pubsub.max_buffered", Code::WrongValue),
        (", mode = \"push\"", "source.pubsub.mode", Code::WrongValue),
        (", orderd = true", "source.pubsub.orderd", Code::UnknownKey),
        (", envelope = \"raw\"", "source.pubsub.envelope", Code::UnknownKey),
    ];
    for (more, key, code) in table {
        assert_eq!(errors(&valid_source(more)), at_key(key, code), "{more}");
    }
    let create = valid_source("") + "[pubsub]\nprovision = \"create\"\n";
    assert_eq!(errors(&create), at_key("source.pubsub.topic", Code::Missing));
    let suggested = parse_invalid(&valid_source(", orderd = true"));
    assert_eq!(suggested.iter().next().expect("an error").nearest.as_deref(), Some("ordered"));
    let destination = with_pubsub(
        "subscription = \"abc\"",
        &format!("dead_letter = {{ pubsub = {{}} }}\n{NATIVE}"),
    );
    assert_eq!(errors(&destination), at_key("dead_letter.pubsub.topic", Code::Missing));
    let order = valid_source("") + "ordering = \"key\"\n";
    assert_eq!(errors(&order), at_key("ordering", Code::S1));
    assert!(parse_invalid(&order).to_string().contains("source.pubsub.ordered = true"));
    assert_eq!(errors(&(valid_source(", ordered = true") + "ordering = \"key\"\n")), []);
}

/// S-2: on Pub/Sub, delays last at most ten minutes.
#[test]
fn s_2_delays_above_ten_minutes_are_refused() {
    let with = |rest: &str| valid_source("") + rest;
    assert_eq!(errors(&with("retry.max_backoff = \"10m\"\n")), []);
    let long = "retry = { backoff = \"1s\", max_backoff = \"11m\" }\n";
    assert_eq!(errors(&with(long)), at_key("retry.max_backoff", Code::S2));
    let longer = "retry = { backoff = \"601s\", max_backoff = \"11m\" }\n";
    assert_eq!(errors(&with(longer)), at_key("retry.backoff", Code::S2));
    let deadline = |time: &str| with(&format!("[tenants.acme.limits]\ndeadline = \"{time}\"\n"));
    assert_eq!(errors(&deadline("2h")), [], "its lease is renewed");
}

/// Pub/Sub counts deliveries only if there is a dead-letter policy (C-8). Without one, the host
/// warns that `max_deliveries` has no effect (F-3). With one, it warns if the policy's limit isn't
/// above `max_deliveries` (F-2).
#[test]
fn f_2_and_f_3_depend_on_the_dead_letter_policy() {
    let text = |native: &str, budget: &str| {
        with_pubsub("subscription = \"orders-work\"", &format!("{DEAD}{native}"))
            .replace("max_deliveries = 3", &format!("max_deliveries = {budget}"))
    };
    let f2 = Code::Rule(Rule::F2);
    assert_eq!(warnings(&text(NATIVE, "3")), []);
    assert_eq!(warnings(&text(NATIVE, "5")), at_key("max_deliveries", f2));
    assert_eq!(warnings(&text("", "3")), at_key("max_deliveries", F3));
    assert_eq!(warnings(&text("", "1")), [], "a budget of one needs no count");
    let reported = diagnostics(&text("", "3")).to_string();
    assert!(
        reported.contains("without a dead-letter policy reports no delivery count")
            && reported.contains("max_deliveries = 3"),
        "{reported}"
    );
    assert_eq!(warnings(&text("", "-1")), [], "the retention ends the retries");
    // An invalid policy gets only its own error, and no warning about a missing policy (F-3).
    let wrong = text("native = { max_delivery_attempts = 4, dead_letter.topic = \"abc\" }\n", "3");
    assert_eq!((errors(&wrong).len(), warnings(&wrong)), (1, vec![]));
}

/// The subscription `second` reads the dead letters of the first one. The host must notice that
/// even if `second` names no topic. It then warns that `max_deliveries` has no effect, because a
/// dead letter's count never grows (F-3).
#[test]
fn c_7_a_subscription_that_reads_dead_letters_is_detected() {
    for (dead, spec) in [
        ("{ topic = \"dead\" }", "{ subscription = \"dead\" }"),
        ("{ topic = \"dead\" }", "{ subscription = \"other\", topic = \"dead\" }"),
        (
            "{ topic = \"dead\" }",
            "{ subscription = \"other\", topic = \"projects/p/topics/dead\" }",
        ),
        ("{ topic = \"dead\" }", "{ subscription = \"projects/p/subscriptions/dead\" }"),
    ] {
        let text = with_pubsub(
            "subscription = \"orders-work\"",
            &format!(
                "dead_letter.pubsub = {dead}\n{NATIVE}[subscriptions.second]\nsource.pubsub = {spec}\nhandler = \"acme/orders\"\nmax_deliveries = 3\ndead_letter.pubsub.topic = \"deader\"\nnative = {{ max_delivery_attempts = 9, dead_letter.topic = \"deadest\" }}\n"
            ),
        );
        let config = parse_valid(&text);
        let copies: Vec<bool> =
            config.subscriptions.iter().map(|it| it.reads_dead_letters).collect();
        assert_eq!(copies, [false, true], "{dead} {spec}");
        let f3 = ("subscriptions.second.max_deliveries".to_owned(), F3);
        assert_eq!(warnings(&text), [f3], "{dead} {spec}");
    }
}

fn with_dead_letter(name: &str, source: &str, dead: &str) -> String {
    format!(
        "[subscriptions.{name}]\nsource.pubsub = {source}\nhandler = \"acme/orders\"\nmax_deliveries = 1\ndead_letter.pubsub = {dead}\n"
    )
}

/// Dead letters would go in a circle through one or two subscriptions. That is an error, however
/// the topics are spelled.
#[test]
fn rejected_messages_cannot_loop_on_pubsub() {
    let topics = ["\"orders\"", "\"projects/p/topics/orders\""];
    for from in topics {
        for to in topics {
            for section in ["", "[pubsub]\nproject = \"p\"\n"] {
                let text = with_handler(&with_dead_letter(
                    "a",
                    &format!("{{ subscription = \"work\", topic = {from} }}"),
                    &format!("{{ topic = {to} }}"),
                )) + section;
                let reported = errors(&text);
                let expected = [("subscriptions.a.dead_letter".to_owned(), F5)];
                assert_eq!(reported, expected, "{from} {to} {section}");
            }
        }
    }
    let pair = with_dead_letter(
        "a",
        "{ subscription = \"work\", topic = \"one\" }",
        "{ topic = \"two\" }",
    ) + &with_dead_letter("b", "{ subscription = \"two\" }", "{ topic = \"one\" }");
    let reported = parse_invalid(&with_handler(&pair));
    let matches: Vec<_> = reported.iter().filter(|it| it.code == F5).collect();
    assert_eq!(matches.len(), 1, "{reported}");
    assert!(matches[0].message.contains("`a`") && matches[0].message.contains("`b`"), "{reported}");
}

#[test]
fn another_project_is_another_topic() {
    let elsewhere = with_dead_letter(
        "a",
        "{ subscription = \"work\", topic = \"orders\" }",
        "{ topic = \"projects/q/topics/orders\" }",
    );
    let known = with_handler(&elsewhere) + "[pubsub]\nproject = \"p\"\n";
    assert_eq!(errors(&known), []);
    let unknown = with_handler(&elsewhere);
    assert_eq!(errors(&unknown).len(), 1, "it may be the same, as far as the file says");
    // This is no loop: the subscription is named `dead`, but it reads the topic `orders`.
    let source = "{ subscription = \"dead\", topic = \"orders\" }";
    assert_eq!(errors(&with_handler(&with_dead_letter("a", source, "{ topic = \"dead\" }"))), []);
    let native = with_pubsub(
        "subscription = \"work\", topic = \"orders\"",
        &format!(
            "{DEAD}native = {{ max_delivery_attempts = 5, dead_letter.topic = \"orders\" }}\n"
        ),
    );
    assert_eq!(errors(&native), at_key("native.dead_letter.topic", F5));
}

#[test]
fn c_16_the_service_agent_can_be_configured_and_must_not_be_empty() {
    let with = |agent: &str| {
        valid_source("").replace("native = {", &format!("native = {{ service_agent = \"{agent}\","))
    };
    for agent in ["agent@example.com", "serviceAccount:agent@example.com"] {
        let config = parse_valid(&with(agent));
        let native = source(&config).native.as_ref().expect("a policy");
        assert_eq!(native.service_agent.as_deref(), Some("serviceAccount:agent@example.com"));
    }
    for agent in ["", "serviceAccount:", "agent"] {
        assert_eq!(errors(&with(agent)), at_key("native.service_agent", Code::WrongValue));
    }
}

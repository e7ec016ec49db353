//! RocketMQ in the configuration: valid settings, errors and warnings.

use pumphouse_broker_common::Provision;
use pumphouse_config::{Code, Config, Secret, Setting, SinkConfig, load};
use pumphouse_contract::Rule;
use pumphouse_contract::ports::Ordering;
use pumphouse_rocketmq::{AccessKeys, Kind, RocketmqSection, SinkSpec, SourceSpec, Start, Tls};

use crate::brokers;
use crate::common::{
    at_key, errors, parse_invalid, parse_valid, section_of, warnings, with_handler, with_rocketmq,
};

const DEAD: &str = "dead_letter = { rocketmq.topic = \"orders-dead\" }\n";
const F5: Code = Code::Rule(Rule::F5);

fn source(config: &Config) -> &SourceSpec {
    config.subscriptions[0].source.endpoint.settings().expect("a source on this broker")
}

fn sink(config: &SinkConfig) -> &SinkSpec {
    config.endpoint.settings().expect("a destination on this broker")
}

fn rocketmq_section(config: &Config) -> Option<RocketmqSection> {
    section_of(config)
}

/// A valid subscription with a destination.
fn valid_source(more: &str) -> String {
    with_rocketmq(&format!("topic = \"orders\", group = \"orders-work\"{more}"), DEAD)
}

fn section(keys: &str) -> String {
    format!("[rocketmq]\nname_servers = [\"mq:9876\"]\n{keys}\n")
}

#[test]
fn every_key_of_the_section_is_read() {
    let config = parse_valid(
        r#"
        [rocketmq]
        name_servers = ["127.0.0.1:9876", "mq-2.example.com:9876", "[::1]:9876"]
        namespace = "acme"
        access_key = "pumphouse"
        secret_key = { file = "secret.txt" }
        tls = { ca_file = "ca.pem", cert_file = "me.pem", key_file = "/keys/me.pem" }
        "#,
    );
    let rocketmq = rocketmq_section(&config).expect("a section");
    let servers = ["127.0.0.1:9876", "mq-2.example.com:9876", "[::1]:9876"];
    assert_eq!(rocketmq.settings.name_servers, servers);
    assert_eq!(rocketmq.settings.namespace.as_deref(), Some("acme"));
    let access = AccessKeys {
        key: Setting::Text("pumphouse".into()),
        secret: Secret::File("conf/secret.txt".into()),
    };
    assert_eq!(rocketmq.access_keys, Some(access));
    let tls = Tls {
        ca_file: Some("conf/ca.pem".into()),
        cert_file: Some("conf/me.pem".into()),
        key_file: Some("/keys/me.pem".into()),
    };
    assert_eq!(rocketmq.settings.tls, Some(tls));
    let text = valid_source("").replace("[rocketmq]", "[rocketmq]\nprovision = \"assume\"");
    assert_eq!(source(&parse_valid(&text)).provision, Provision::Assume);
}

#[test]
fn the_defaults_of_the_section() {
    let rocketmq = rocketmq_section(&parse_valid(&valid_source(""))).expect("a section");
    assert_eq!(
        (rocketmq.settings.namespace, rocketmq.access_keys, rocketmq.settings.tls),
        (None, None, None)
    );
    assert_eq!(source(&parse_valid(&valid_source(""))).provision, Provision::Validate);
    let encrypted = rocketmq_section(&parse_valid(&section("tls = {}"))).expect("a section");
    assert_eq!(encrypted.settings.tls, Some(Tls::default()));
    assert_eq!(rocketmq_section(&parse_valid("")), None, "the section is optional");
}

#[test]
fn invalid_sections_are_refused() {
    let table = [
        ("[rocketmq]\n".to_owned(), "name_servers", Code::Missing),
        ("[rocketmq]\nname_servers = []\n".to_owned(), "name_servers", Code::WrongValue),
        ("[rocketmq]\nname_servers = \"mq:9876\"\n".to_owned(), "name_servers", Code::WrongType),
        ("[rocketmq]\nname_servers = [\"mq\"]\n".to_owned(), "name_servers", Code::WrongValue),
        ("[rocketmq]\nname_servers = [\"mq:0\"]\n".to_owned(), "name_servers", Code::WrongValue),
        ("[rocketmq]\nname_servers = [\"a;b:1\"]\n".to_owned(), "name_servers", Code::WrongValue),
        ("[rocketmq]\nname_servers = [\"::1:9\"]\n".to_owned(), "name_servers", Code::WrongValue),
        ("[rocketmq]\nname_servers = [7]\n".to_owned(), "name_servers", Code::WrongType),
        (section("namespace = \"a%b\""), "namespace", Code::WrongValue),
        (section("namespace = \"a b\""), "namespace", Code::WrongValue),
        (section("access_key = \"a\""), "secret_key", Code::Missing),
        (section("secret_key = { env = \"S\" }"), "access_key", Code::Missing),
        (section("access_key = \"a\"\nsecret_key = \"b\""), "secret_key", Code::LiteralSecret),
        (section("tls = { cert_file = \"a.pem\" }"), "tls.key_file", Code::Missing),
        (section("tls = { key_file = \"a.pem\" }"), "tls.cert_file", Code::Missing),
        (section("tls = true"), "tls", Code::WrongType),
        (section("name_server = \"mq:9876\""), "name_server", Code::UnknownKey),
        (section("endpoint = \"http://mq\""), "endpoint", Code::UnknownKey),
    ];
    for (text, key, code) in table {
        assert_eq!(errors(&text), [(format!("rocketmq.{key}"), code)], "{text}");
    }
    let without = valid_source("").replace("[rocketmq]\nname_servers = [\"127.0.0.1:9876\"]\n", "");
    assert_eq!(errors(&without), [("rocketmq.name_servers".to_owned(), Code::Missing)]);
    let output = parse_invalid(&section("access_key = \"a\"\nsecret_key = \"hush\"")).render(false);
    assert!(!output.contains("hush"), "{output}");
}

#[test]
fn every_key_of_a_source_and_its_destinations_is_read() {
    let config = parse_valid(&with_rocketmq(
        "topic = \"orders\", group = \"work\", kind = \"fifo\", tags = \"paid||shipped\", start = \"latest\"",
        r#"
        dead_letter = { rocketmq.topic = "dead" }
        invalid_message = { rocketmq.topic = "invalid" }
        "#,
    ));
    let spec = source(&config);
    assert_eq!((spec.topic.as_str(), spec.group.as_str()), ("orders", "work"));
    assert_eq!(spec.tags.as_deref(), Some("paid || shipped"));
    assert_eq!((spec.kind, spec.start), (Kind::Fifo, Start::Latest));
    let subscription = &config.subscriptions[0];
    let dead = subscription.dead_letter.as_ref().map(sink).expect("a destination");
    assert_eq!(dead.kind, Kind::Fifo);
    let invalid = subscription.invalid_message.as_ref().expect("a destination");
    assert_eq!(sink(invalid).kind, Kind::Fifo);
    assert_eq!(sink(invalid).topic, "invalid");
    assert_eq!(subscription.source.capabilities.ordering, Ordering::Key);
}

#[test]
fn the_defaults_of_a_source_and_the_kind_of_its_destinations() {
    let config = parse_valid(&valid_source(""));
    let spec = source(&config);
    assert_eq!((spec.kind, spec.start), (Kind::Normal, Start::Earliest));
    assert_eq!(spec.tags, None);
    assert_eq!(config.subscriptions[0].source.capabilities.ordering, Ordering::None);
    for (kind, expected) in [("", Kind::Normal), (", kind = \"fifo\"", Kind::Fifo)] {
        let config = parse_valid(&valid_source(kind));
        let dead = config.subscriptions[0].dead_letter.as_ref().map(sink);
        assert_eq!(dead.map(|dead| dead.kind), Some(expected), "{kind}");
    }
    let from_elsewhere = section("")
        + &with_handler(
            "[subscriptions.orders]\nsource.embedded.queue = \"ordered\"\nhandler = \"acme/orders\"\nmax_deliveries = 3\ndead_letter.rocketmq.topic = \"dead\"\n",
        );
    let config = parse_valid(&from_elsewhere);
    let dead = config.subscriptions[0].dead_letter.as_ref().map(sink);
    assert_eq!(dead.map(|dead| dead.kind), Some(Kind::Normal));
}

#[test]
fn names_follow_rocketmqs_rules() {
    let (topic, group) = ("a".repeat(127), "a".repeat(120));
    assert_eq!(
        errors(&with_rocketmq(&format!("topic = \"{topic}\", group = \"{group}\""), DEAD)),
        []
    );
    let (longer, wider) = (topic + "a", group + "a");
    for bad in ["a b", "a.b", "ä", "acme%orders", "%DLQ%a%g", "rmq_sys_x", "TBW102", "a|b", &longer]
    {
        let text = with_rocketmq(&format!("topic = \"{bad}\", group = \"g\""), DEAD);
        assert_eq!(errors(&text), at_key("source.rocketmq.topic", Code::WrongValue), "{bad}");
    }
    for bad in ["a b", "a.b", "acme%work", &wider] {
        let text = with_rocketmq(&format!("topic = \"t\", group = \"{bad}\""), DEAD);
        assert_eq!(errors(&text), at_key("source.rocketmq.group", Code::WrongValue), "{bad}");
    }
    let percent = parse_invalid(&valid_source("").replace("\"orders\"", "\"acme%orders\""));
    assert!(percent.to_string().contains("`rocketmq.namespace`"), "{percent}");
}

#[test]
fn a_groups_retry_and_dead_letter_topics_can_be_used() {
    let fifo = "topic = \"orders\", group = \"g\", kind = \"fifo\"";
    let config = parse_valid(&with_rocketmq(fifo, DEAD));
    assert_eq!(source(&config).unread_topics, ["%RETRY%g", "%DLQ%g"]);

    let retries = with_dead_letter("retries", "{ topic = \"%RETRY%g\", group = \"g\" }", "%DLQ%g");
    let text = with_rocketmq(fifo, "dead_letter.rocketmq.topic = \"%DLQ%g\"\n") + &retries;
    assert_eq!(warnings(&text), []);
    assert!(source(&parse_valid(&text)).unread_topics.is_empty());

    let other_group = with_rocketmq("topic = \"%RETRY%g\", group = \"h\"", DEAD);
    assert_eq!(errors(&other_group), at_key("source.rocketmq.group", Code::Contradiction));
    let destination = with_rocketmq(fifo, "dead_letter.rocketmq.topic = \"%RETRY%g\"\n");
    assert_eq!(errors(&destination), at_key("dead_letter.rocketmq.topic", Code::WrongValue));
}

#[test]
fn a_name_and_its_namespace_are_not_too_long_together() {
    let with = |topic: usize, group: usize| {
        let source =
            format!("topic = \"{}\", group = \"{}\"", "t".repeat(topic), "g".repeat(group));
        with_rocketmq(&source, DEAD).replace("[rocketmq]", "[rocketmq]\nnamespace = \"acme\"")
    };
    // The limits are 127 characters for a topic and 120 for a group, and `acme%` takes five.
    assert_eq!(errors(&with(122, 115)), []);
    assert_eq!(errors(&with(123, 115)), at_key("source.rocketmq.topic", Code::WrongValue));
    assert_eq!(errors(&with(122, 116)), at_key("source.rocketmq.group", Code::WrongValue));
}

#[test]
fn invalid_sources_and_destinations_are_refused() {
    let table = [
        (", kind = \"delay\"", "source.rocketmq.kind", Code::WrongValue),
        (", tags = \"*\"", "source.rocketmq.tags", Code::WrongValue),
        (", tags = \"a ||\"", "source.rocketmq.tags", Code::WrongValue),
        (", tags = \"a b\"", "source.rocketmq.tags", Code::WrongValue),
        (", tags = \"a | b\"", "source.rocketmq.tags", Code::WrongValue),
        (", tag = \"a\"", "source.rocketmq.tag", Code::UnknownKey),
        (", envelope = \"raw\"", "source.rocketmq.envelope", Code::UnknownKey),
        (", embedded.queue = \"q\"", "source.rocketmq.embedded", Code::UnknownKey),
    ];
    for (more, key, code) in table {
        assert_eq!(errors(&valid_source(more)), at_key(key, code), "{more}");
    }
    let word = parse_invalid(&valid_source(", kind = \"fif\""));
    let error = word.iter().next().expect("an error");
    assert_eq!(error.nearest.as_deref(), Some("fifo"));
    assert_eq!(error.allowed.as_deref(), Some("`\"normal\"`, `\"fifo\"`"));
    let no_group = with_rocketmq("topic = \"orders\"", DEAD);
    assert_eq!(errors(&no_group), at_key("source.rocketmq.group", Code::Missing));
    let no_topic = with_rocketmq("group = \"orders\"", DEAD);
    assert_eq!(errors(&no_topic), at_key("source.rocketmq.topic", Code::Missing));
    let group = with_rocketmq(
        "topic = \"orders\", group = \"work\"",
        "dead_letter.rocketmq = { topic = \"dead\", group = \"g\" }\n",
    );
    assert_eq!(errors(&group), at_key("dead_letter.rocketmq.group", Code::UnknownKey));
}

#[test]
fn s_1_only_a_fifo_topic_keeps_an_order() {
    let order = valid_source("") + "ordering = \"key\"\n";
    assert_eq!(errors(&order), at_key("ordering", Code::S1));
    assert!(parse_invalid(&order).to_string().contains("source.rocketmq.kind = \"fifo\""));
    assert_eq!(errors(&(valid_source(", kind = \"fifo\"") + "ordering = \"key\"\n")), []);
}

#[test]
fn a_topic_has_one_kind_wherever_it_is_named() {
    let reader = |more: &str| {
        valid_source(", kind = \"fifo\"")
            + &format!(
                "[subscriptions.second]\nsource.rocketmq = {{ topic = \"orders-dead\", group = \"g\"{more} }}\nhandler = \"acme/orders\"\nmax_deliveries = 1\ndead_letter.rocketmq.topic = \"deader\"\n"
            )
    };
    assert_eq!(errors(&reader(", kind = \"fifo\"")), []);
    let key = "subscriptions.second.source.rocketmq.kind".to_owned();
    assert_eq!(errors(&reader("")), [(key, Code::Contradiction)]);
    let reported = parse_invalid(&reader("")).to_string();
    assert!(reported.contains("`subscriptions.orders.dead_letter.rocketmq`"), "{reported}");
}

fn with_dead_letter(name: &str, source: &str, dead: &str) -> String {
    format!(
        "[subscriptions.{name}]\nsource.rocketmq = {source}\nhandler = \"acme/orders\"\nmax_deliveries = 1\ndead_letter.rocketmq = {{ topic = \"{dead}\" }}\n"
    )
}

/// A loop is found even if the subscriptions have different consumer groups, with or without a
/// namespace.
#[test]
fn rejected_messages_cannot_loop_on_rocketmq() {
    for keys in ["", "namespace = \"acme\""] {
        let self_loop = with_dead_letter("a", "{ topic = \"one\", group = \"g\" }", "one");
        let reported = errors(&(section(keys) + &with_handler(&self_loop)));
        assert_eq!(reported, [("subscriptions.a.dead_letter".to_owned(), F5)], "{keys}");
        let pair = with_dead_letter("a", "{ topic = \"one\", group = \"g\" }", "two")
            + &with_dead_letter("b", "{ topic = \"two\", group = \"h\" }", "one");
        let reported = parse_invalid(&(section(keys) + &with_handler(&pair)));
        let matches: Vec<_> = reported.iter().filter(|it| it.code == F5).collect();
        assert_eq!(matches.len(), 1, "{reported}");
        assert!(
            matches[0].message.contains("`a`") && matches[0].message.contains("`b`"),
            "{reported}"
        );
    }
    let other = with_dead_letter("a", "{ topic = \"one\", group = \"g\" }", "One");
    assert_eq!(errors(&(section("") + &with_handler(&other))), [], "names are case-sensitive");
}

#[test]
fn a_topics_address_includes_the_namespace() {
    let text = valid_source("").replace("[rocketmq]", "[rocketmq]\nnamespace = \"acme\"");
    let facts = parse_valid(&text).facts();
    assert_eq!(facts[0].source.to_string(), "rocketmq acme%orders");
    assert_eq!(parse_valid(&valid_source("")).facts()[0].source.to_string(), "rocketmq orders");
}

/// The host notices that `second` reads a dead-letter topic, whatever its consumer group. It then
/// warns that `max_deliveries` has no effect, because a dead letter's count never grows (C-7, F-3).
#[test]
fn c_7_a_subscription_that_reads_dead_letters_is_detected() {
    let text = valid_source("")
        + "[subscriptions.second]\nsource.rocketmq = { topic = \"orders-dead\", group = \"any\" }\nhandler = \"acme/orders\"\nmax_deliveries = 3\ndead_letter.rocketmq.topic = \"deader\"\n";
    let copies: Vec<bool> =
        parse_valid(&text).subscriptions.iter().map(|it| it.reads_dead_letters).collect();
    assert_eq!(copies, [false, true]);
    let f3 = ("subscriptions.second.max_deliveries".to_owned(), Code::Rule(Rule::F3));
    assert_eq!(warnings(&text), [f3]);
}

#[test]
fn missing_certificate_files_are_reported() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("p.toml");
    std::fs::write(folder.path().join("me.pem"), "x").expect("written");
    let text =
        section("tls = { ca_file = \"ca.pem\", cert_file = \"me.pem\", key_file = \"me.pem\" }");
    std::fs::write(&path, text).expect("written");
    let report = load(&path, &brokers()).expect_err("no such file");
    let reported: Vec<_> = report.iter().map(|it| (it.key.as_str(), it.code)).collect();
    assert_eq!(reported, [("rocketmq.tls.ca_file", Code::MissingFile)]);
}

//! Tests the positions and messages of configuration errors. These tests are here rather than in
//! `host/config` because they need several brokers, or a cloud broker.

use std::path::{Path, PathBuf};

use pumphouse_config::{Code, Diagnostic, load};

use crate::brokers;
use crate::common::{
    errors, parse_invalid, single_error, with_handler, with_sqs, with_subscription,
};
use crate::keys::{KEYS, Key, assignment};

/// The files in `tests/invalid`, each with the key and the code of its error. In each file, `#
/// here` marks the wrong line.
const WRONG_FILES: [(&str, &str, Code); 6] = [
    ("top_level", "tennants", Code::UnknownKey),
    ("pump", "subscriptions.orders.max_delivery", Code::UnknownKey),
    ("nested_table", "tenants.acme.handlers.orders.grants.loging", Code::UnknownKey),
    ("array_of_tables", "subscriptions", Code::WrongType),
    ("other_broker", "subscriptions.orders.source.embedded.topic", Code::UnknownKey),
    ("duplicate", "subscriptions.orders.max_deliveries", Code::DuplicateKey),
];

fn wrong_file(name: &str) -> PathBuf {
    Path::new("tests/invalid").join(format!("{name}.toml"))
}

fn marked_line(path: &Path) -> usize {
    let text = std::fs::read_to_string(path).expect("a file");
    text.lines().position(|line| line.ends_with("# here")).expect("a mark") + 1
}

#[test]
fn an_error_has_the_right_line_and_key() {
    for (name, key, code) in WRONG_FILES {
        let path = wrong_file(name);
        let report = load(&path, &brokers()).expect_err(name);
        let matches: Vec<&Diagnostic> = report.iter().collect();
        assert_eq!(matches.len(), 1, "{report}");
        assert_eq!((matches[0].line, matches[0].code), (marked_line(&path), code), "{name}");
        assert_eq!(
            (matches[0].key.as_str(), matches[0].file.as_path()),
            (key, path.as_path()),
            "{name}"
        );
    }
}

/// Compares the complete error output, without colours, with a snapshot.
#[test]
fn a_finding_shows_its_line_and_the_nearest_name() {
    for (name, ..) in WRONG_FILES {
        let report = load(&wrong_file(name), &brokers()).expect_err(name);
        insta::assert_snapshot!(format!("wrong_{name}"), report.render(false));
    }
}

#[test]
fn a_number_is_within_its_bounds() {
    for Key { path, allowed } in KEYS.iter() {
        let Some(range) = allowed.strip_prefix("integer from ") else { continue };
        let bounds: Vec<i64> = range.split(" to ").flat_map(str::parse).collect();
        let (min, max) = (bounds[0], bounds[1]);
        for (value, within) in [(min, true), (max, true), (min - 1, false), (max + 1, false)] {
            let reported = errors(&assignment(path, value));
            let refused = reported.contains(&(path.clone(), Code::WrongValue));
            assert_eq!(refused, !within, "{path} = {value}: {reported:?}");
        }
    }
}

#[test]
fn a_source_names_one_broker_and_its_queue() {
    let table: &[(&str, &str, Code)] = &[
        ("{}", "source", Code::Missing),
        ("{ embedded = {} }", "source.embedded.queue", Code::Missing),
        ("{ sqs.topic = \"t\" }", "source.sqs.queue", Code::Missing),
        ("{ sqs.queue = \"a\", embedded.queue = \"a\" }", "source.sqs", Code::Contradiction),
        ("{ sqs.queue = \"a b\" }", "source.sqs.queue", Code::WrongValue),
        ("{ sqs.queue = \".fifo\" }", "source.sqs.queue", Code::WrongValue),
        ("{ sqs.queue = \"arn:aws:sns:r:1:q\" }", "source.sqs.queue", Code::WrongValue),
        ("{ sqs.queue = \"https://x/q\" }", "source.sqs.queue", Code::WrongValue),
        (
            "{ sqs = { queue = \"q\", topic = \"arn:aws:sqs:r:1:t\" } }",
            "source.sqs.topic",
            Code::WrongValue,
        ),
        (
            "{ sqs = { queue = \"q.fifo\", topic = \"t\" } }",
            "source.sqs.topic",
            Code::Contradiction,
        ),
        (
            "{ sqs = { queue = \"q.fifo\", topic = \"t\" } }",
            "source.sqs.topic",
            Code::Contradiction,
        ),
        ("{ embedded.queue = \"a b\" }", "source.embedded.queue", Code::WrongValue),
        ("{ pubsub.topic = \"events\" }", "source.pubsub.subscription", Code::Missing),
        (
            "{ pubsub.subscription = \"abc\", sqs.queue = \"a\" }",
            "source.pubsub",
            Code::Contradiction,
        ),
        (
            "{ pubsub.queue = \"q\", pubsub.subscription = \"abc\" }",
            "source.pubsub.queue",
            Code::UnknownKey,
        ),
        ("{ rocketmq.topic = \"t\" }", "source.rocketmq.group", Code::Missing),
        ("{ sqz.queue = \"t\" }", "source.sqz", Code::UnknownKey),
        ("\"orders\"", "source", Code::WrongType),
    ];
    for (source, key, code) in table {
        let error = single_error(&with_handler(&format!(
            "[subscriptions.s]\nsource = {source}\nhandler = \"acme/orders\"\n"
        )));
        assert_eq!((error.key, error.code), (format!("subscriptions.s.{key}"), *code), "{source}");
    }
    let none = single_error(&with_handler("[subscriptions.s]\nhandler = \"acme/orders\"\n"));
    assert_eq!((none.key.as_str(), none.code), ("subscriptions.s.source", Code::Missing));
}

#[test]
fn a_destination_takes_no_keys_of_a_source() {
    let error = single_error(&with_sqs(
        "queue = \"a\"",
        "dead_letter = { sqs = { queue = \"b\", envelope = \"raw\" } }\n",
    ));
    assert_eq!(
        (error.key.as_str(), error.code),
        ("subscriptions.orders.dead_letter.sqs.envelope", Code::UnknownKey)
    );
}

#[test]
fn a_misplaced_key_gets_a_hint() {
    let error = single_error(&with_subscription("backoff = \"1s\"\n"));
    assert_eq!(error.nearest.as_deref(), Some("retry.backoff"));
    let error = single_error("[embedded]\nregion = \"eu-west-1\"\n");
    assert_eq!(error.message, "`embedded` has no key `region`; it belongs to `sqs`");
    let error = single_error("[sqs]\nproject = \"demo\"\n");
    assert_eq!(error.message, "`sqs` has no key `project`; it belongs to `pubsub`");
}

#[test]
fn a_literal_secret_is_refused_and_not_repeated() {
    for value in [
        "\"hunter2\"",
        "{ value = \"hunter2\" }",
        "{ env = \"A\", file = \"hunter2\" }",
        "[\"hunter2\"]",
    ] {
        let text = format!(
            "[rocketmq]\nname_servers = [\"mq:1\"]\naccess_key = \"me\"\nsecret_key = {value}\nregon = 1\n"
        );
        let report = parse_invalid(&text);
        assert!(report.iter().any(|it| it.key == "rocketmq.secret_key"), "{report}");
        let output = format!("{}{}{report:?}", report.render(true), report);
        assert!(!output.contains("hunter2"), "{output}");
        assert!(report.render(false).contains("regon = 1"), "{report}");
    }
    let report = parse_invalid("[sqs]\nendpoint = \"https://me:hunter2@example.org\"\n");
    assert!(!format!("{}{report:?}", report.render(false)).contains("hunter2"));
}

#[test]
fn the_password_in_a_url_is_never_repeated() {
    let url = "postgres://me:hunter2@db/shop";
    for text in [
        format!("[tenants.a.handlers.b]\ngrants.settings.db = \"{url}\"\ncomponnt = 1\n"),
        format!("[tenants.a.handlers.b]\ngrants.settings.db = \"{url}\n"),
        format!("[tenants.a.handlers.b]\ngrants.http = [{{ host = \"{url}\" }}]\n"),
        format!("[sqs]\nendpoint = \"{url}\"\n"),
    ] {
        let report = parse_invalid(&text);
        let output = format!("{}{report}{report:?}", report.render(false));
        assert!(!output.contains("hunter2"), "{output}");
    }
}

#[test]
fn a_syntax_error_has_a_position() {
    let error = single_error("[host]\nshutdown_timeout = \n");
    assert_eq!((error.code, error.line), (Code::Syntax, 2));
    let table = single_error("[host]\n[sqs]\n[host]\n");
    assert_eq!((table.key.as_str(), table.code, table.line), ("host", Code::DuplicateKey, 3));
    let inner = single_error("[subscriptions.s]\nretry = { backoff = \"1s\", backoff = \"2s\" }\n");
    assert_eq!(
        (inner.key.as_str(), inner.code),
        ("subscriptions.s.retry.backoff", Code::DuplicateKey)
    );
    assert!(inner.message.contains("first set in line 2"), "{}", inner.message);
}

#[test]
fn a_key_that_repeats_an_earlier_table_is_the_duplicate() {
    let error = single_error("[host.admin]\n[host]\nadmin.listen = \"127.0.0.1:1\"\n");
    assert_eq!((error.key.as_str(), error.code, error.line), ("host.admin", Code::DuplicateKey, 3));
    assert!(error.message.contains("first set in line 1"), "{}", error.message);
}

#[test]
fn an_endpoint_needs_a_scheme() {
    let report = parse_invalid("[sqs]\nendpoint = \"localhost:9324\"\n");
    assert!(report.iter().any(|it| it.key == "sqs.endpoint"), "{report}");
}

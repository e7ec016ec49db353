//! Errors: their positions and messages.

use std::path::Path;

use pumphouse_config::{Code, check, load};

use crate::brokers;
use crate::common::{
    diagnostics, errors, parse_invalid, single_error, with_handler, with_subscription,
};

const WRONG_IN_MANY_WAYS: &str = r#"
[host]
shutdown_timeout = 30
admin.listen = "localhost:9180"

[tenants.acme.handlers.orders]
component = "orders.wasm"
limits = { memory = "64", deadline = "0s", concurrency = 0 }

[subscriptions.a]
source = { embedded.queue = "a" }
handler = "acme/order"
dispach = "concurrent"
max_deliveries = 3
retry = { backoff = "1 s", jitter = "ful" }
dead_letter = { embedded.queue = "b" }

[subscriptions.b]
source = { embedded.queue = "b" }
handler = "acme/orders"
max_deliveries = 1
dead_letter = { embedded.queue = "a" }
concurrency = "many"
"#;

#[test]
fn all_errors_are_reported_together_in_file_order() {
    let reported = errors(WRONG_IN_MANY_WAYS);
    let keys: Vec<&str> = reported.iter().map(|(key, _)| key.as_str()).collect();
    assert_eq!(
        keys,
        [
            "host.shutdown_timeout",
            "host.admin.listen",
            "tenants.acme.handlers.orders.limits.memory",
            "tenants.acme.handlers.orders.limits.deadline",
            "tenants.acme.handlers.orders.limits.concurrency",
            "subscriptions.a.handler",
            "subscriptions.a.dispach",
            "subscriptions.a.retry.backoff",
            "subscriptions.a.retry.jitter",
            "subscriptions.a.dead_letter",
            "subscriptions.b.concurrency",
        ]
    );
    insta::assert_snapshot!("many", diagnostics(WRONG_IN_MANY_WAYS).render(false));
}

#[test]
fn an_error_displays_as_one_line() {
    let report = parse_invalid("[embedded]\nmod = 1\n");
    assert_eq!(
        report.to_string(),
        "conf/pumphouse.toml:2:1: error[unknown-key]: embedded.mod: unknown key `mod` in `embedded`; did you mean `mode`? allowed: `mode`"
    );
}

#[test]
fn an_error_has_fields_for_json() {
    let report = parse_invalid("[embedded]\nmod = 1\n");
    let fields = report.iter().next().expect("an error").fields();
    let names: Vec<&str> = fields.iter().map(|(name, _)| *name).collect();
    assert_eq!(
        names,
        ["severity", "code", "file", "line", "column", "key", "message", "allowed", "nearest"]
    );
    assert!(fields.contains(&("code", "unknown-key".to_owned())), "{fields:?}");
    assert!(fields.contains(&("line", "2".to_owned())), "{fields:?}");
}

#[test]
fn an_error_explains_why_a_value_is_wrong() {
    let table: &[(&str, &str, Code, &str)] = &[
        (
            "shutdown_timeout = 30",
            "host.shutdown_timeout",
            Code::WrongType,
            "with its unit, such as `\"30s\"`",
        ),
        (
            "shutdown_timeout = \"30\"",
            "host.shutdown_timeout",
            Code::WrongValue,
            "invalid duration",
        ),
        ("shutdown_timeout = \"0s\"", "host.shutdown_timeout", Code::WrongValue, "out of range"),
        ("shutdown_timeout = \"25h\"", "host.shutdown_timeout", Code::WrongValue, "out of range"),
        ("state = \"\"", "host.state", Code::WrongValue, "empty"),
        ("log.level = \"inf\"", "host.log.level", Code::WrongValue, "unknown value"),
        ("log = \"json\"", "host.log", Code::WrongType, "expected a table, found a string"),
        ("max_instances = 0", "host.max_instances", Code::WrongValue, "0 is out of range"),
        ("max_instances = 1.5", "host.max_instances", Code::WrongType, "found a float"),
        ("admin.listen = \"x\"", "host.admin.listen", Code::WrongValue, "invalid address"),
    ];
    for (line, key, code, expected) in table {
        let error = single_error(&format!("[host]\n{line}\n"));
        assert_eq!((error.key.as_str(), error.code, error.line), (*key, *code, 2), "{line}");
        assert!(error.message.contains(expected), "{line}: {}", error.message);
    }
}

#[test]
fn a_build_without_a_broker_lists_those_that_it_has() {
    let text = with_handler(
        "[kafka]\n[subscriptions.orders]\nsource.kafka.topic = \"a\"\nhandler = \"acme/orders\"",
    );
    let report = parse_invalid(&text);

    for key in ["kafka", "subscriptions.orders.source.kafka"] {
        let error = report.iter().find(|error| error.key == key).expect(key);
        assert_eq!(error.code, Code::UnknownKey);
        assert!(error.message.ends_with("; the brokers of this build are `embedded`"), "{error}");
    }
}

#[test]
fn a_key_in_the_wrong_section_names_the_right_one() {
    let valid = with_subscription("");
    for (before, after, hint) in [
        ("admin.listen = 'off'", "", "in `[host]`"),
        ("", "admin.listen = 'off'", "in `[host]`"),
        ("", "grants.logging = true", "in `[tenants.NAME.handlers.NAME]`"),
        ("", "host.state = 'state'", "at the top level"),
        ("tenants.other.max_deliveries = 3", "", "in `[subscriptions.NAME]`"),
    ] {
        let error = single_error(&format!("{before}\n{valid}{after}"));
        assert!(error.message.ends_with(&format!("; it belongs {hint}")), "{error}");
    }
}

#[test]
fn an_unknown_handler_names_the_nearest() {
    let error = single_error(&with_handler(
        "[subscriptions.s]\nsource = { embedded.queue = \"q\" }\nhandler = \"acme/order\"\n",
    ));
    assert_eq!((error.code, error.nearest.as_deref()), (Code::UnknownName, Some("acme/orders")));
    for wrong in ["orders", "acme/", "/orders", "a/b/c"] {
        let error = single_error(&with_handler(&format!(
            "[subscriptions.s]\nsource = {{ embedded.queue = \"q\" }}\nhandler = \"{wrong}\"\n"
        )));
        assert_eq!(error.code, Code::WrongValue, "{wrong}");
    }
}

#[test]
fn invalid_subscription_settings_are_refused() {
    let table = [
        ("retry.backoff = \"5m\"\n", "retry.backoff", Code::Contradiction),
        ("concurrency = 0\n", "concurrency", Code::WrongValue),
        ("retry.window = \"0s\"\n", "retry.window", Code::WrongValue),
        ("deduplicate.key = \"heder:x\"\n", "deduplicate.key", Code::WrongValue),
        ("deduplicate.key = \"header:\"\n", "deduplicate.key", Code::WrongValue),
    ];
    for (line, key, code) in table {
        let error = single_error(&with_subscription(line));
        assert_eq!(
            (error.key, error.code),
            (format!("subscriptions.orders.{key}"), code),
            "{line}"
        );
    }
}

#[test]
fn names_with_special_characters_are_refused() {
    let report = parse_invalid("[subscriptions.\"a b\"]\n[tenants.\"\"]\n");
    let reported: Vec<(&str, Code)> = report.iter().map(|it| (it.key.as_str(), it.code)).collect();
    assert!(reported.contains(&("subscriptions.\"a b\"", Code::WrongValue)), "{report}");
    assert!(reported.contains(&("tenants.\"\"", Code::WrongValue)), "{report}");
}

#[test]
fn an_unreadable_file_is_reported() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("p.toml");
    let code =
        |path: &Path| load(path, &brokers()).expect_err("refused").iter().next().map(|d| d.code);
    assert_eq!(code(&path), Some(Code::Unreadable));
    assert_eq!(code(folder.path()), Some(Code::Unreadable));
    std::fs::write(&path, b"[host]\nstate = \"\xff\"\n").expect("a file");
    let report = load(&path, &brokers()).expect_err("no UTF-8");
    let error = report.iter().next().expect("an error");
    assert_eq!((error.code, error.line, error.column), (Code::Unreadable, 2, 10));
    std::fs::write(&path, "#".repeat((16 << 20) + 1)).expect("a file");
    assert_eq!(code(&path), Some(Code::Unreadable));
}

#[test]
fn a_missing_component_fails_a_check_and_not_a_start() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("p.toml");
    std::fs::write(&path, with_handler("")).expect("a file");
    assert!(load(&path, &brokers()).is_ok());
    let report = check(&path, &brokers(), None, |_| Ok([].into())).expect_err("no component");
    let error = report.iter().next().expect("an error");
    assert_eq!(
        (error.key.as_str(), error.code, error.line),
        ("tenants.acme.handlers.orders.component", Code::MissingFile, 2)
    );
    std::fs::write(folder.path().join("orders.wasm"), b"").expect("a file");
    assert!(check(&path, &brokers(), None, |_| Ok([].into())).is_ok());
}

#[test]
fn a_secret_is_not_repeated_even_if_its_key_is_unknown() {
    for text in [
        "[rocketmq]\nsecret_key = 'hunter2'",
        "sqs.connections.us = { region = 'r', AWS_SECRET_ACCESS_KEY=\"hunter2\" }",
        "[host]\nadmin.tokens = \"hunter2\"",
        "[host]\npassword = \"hunter2",
    ] {
        let output = parse_invalid(text).render(false);
        assert!(output.contains("*******") && !output.contains("hunter2"), "{output}");
    }
}

#[test]
fn check_refuses_a_shared_store_if_the_program_has_none() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("p.toml");
    std::fs::write(&path, "host.store.env = \"DATABASE_URL\"").expect("a file");

    let report = check(&path, &brokers(), None, |_| Ok([].into())).expect_err("an error");
    assert!(report.to_string().contains("without the feature `postgres`"), "{report}");
}

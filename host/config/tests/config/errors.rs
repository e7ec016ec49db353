//! Errors: their positions and messages.

use std::path::{Path, PathBuf};

use pumphouse_config::{Code, Diagnostic, check, load, parse};

use crate::common::{
    diagnostics, errors, full_build, parse_invalid, single_error, with_handler, with_pubsub,
    with_rocketmq, with_sqs, with_subscription,
};
use crate::keys::{KEYS, Key, assignment};

/// Each file with its error's key and code. `# here` marks the wrong line in the file.
const WRONG_FILES: [(&str, &str, Code); 6] = [
    ("top_level", "tennants", Code::UnknownKey),
    ("pump", "subscriptions.orders.max_delivery", Code::UnknownKey),
    ("nested_table", "tenants.acme.handlers.orders.grants.loging", Code::UnknownKey),
    ("array_of_tables", "subscriptions", Code::WrongType),
    ("other_transport", "subscriptions.orders.source.embedded.topic", Code::UnknownKey),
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
        let report = load(&path, &full_build()).expect_err(name);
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

/// The complete output, without colours.
#[test]
fn a_finding_shows_its_line_and_the_nearest_name() {
    for (name, ..) in WRONG_FILES {
        let report = load(&wrong_file(name), &full_build()).expect_err(name);
        insta::assert_snapshot!(format!("wrong_{name}"), report.render(false));
    }
}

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
    let report = parse_invalid("[embedded]\nstor = 1\n");
    assert_eq!(
        report.to_string(),
        "conf/pumphouse.toml:2:1: error[unknown-key]: embedded.stor: unknown key `stor` in `embedded`; did you mean `store`? allowed: `store`"
    );
}

#[test]
fn an_error_has_fields_for_json() {
    let report = parse_invalid("[embedded]\nstor = 1\n");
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
fn a_source_names_one_transport_and_its_queue() {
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
            "{ sqs = { queue = \"q\", topic = \"t.fifo\" } }",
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
        "dead_letter = { sqs = { queue = \"b\", topic = \"t\" } }\n",
    ));
    assert_eq!(
        (error.key.as_str(), error.code),
        ("subscriptions.orders.dead_letter.sqs.topic", Code::UnknownKey)
    );
}

#[test]
fn a_build_without_a_transport_lists_those_that_it_has() {
    for (name, text, allowed) in [
        ("sqs", with_sqs("queue = \"a\"", "[sqs]"), "`embedded`, `pubsub`, `rocketmq`"),
        (
            "pubsub",
            with_pubsub("subscription = \"abc\"", "[pubsub]"),
            "`embedded`, `sqs`, `rocketmq`",
        ),
        (
            "rocketmq",
            with_rocketmq("topic = \"a\", group = \"b\"", ""),
            "`embedded`, `sqs`, `pubsub`",
        ),
    ] {
        let mut build = full_build();
        build.0.retain(|(transport, _)| transport.key() != name);
        let report = parse(&text, Path::new("p.toml"), &build).expect_err(name);
        for key in [name.to_owned(), format!("subscriptions.orders.source.{name}")] {
            let error = report.iter().find(|error| error.key == key).expect(&key);
            assert_eq!(error.code, Code::Unsupported);
            assert_eq!(error.message, format!("this build has no transport `{name}`"));
            assert_eq!(error.allowed.as_deref(), Some(allowed));
        }
    }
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
        format!("[tenants.a.handlers.b]\ngrants.config.db = \"{url}\"\ncomponnt = 1\n"),
        format!("[tenants.a.handlers.b]\ngrants.config.db = \"{url}\n"),
        format!("[tenants.a.handlers.b]\ngrants.http = [{{ host = \"{url}\" }}]\n"),
        format!("[sqs]\nendpoint = \"{url}\"\n"),
    ] {
        let report = parse_invalid(&text);
        let output = format!("{}{report}{report:?}", report.render(false));
        assert!(!output.contains("hunter2"), "{output}");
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
fn an_unreadable_file_is_reported() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("p.toml");
    let code =
        |path: &Path| load(path, &full_build()).expect_err("refused").iter().next().map(|d| d.code);
    assert_eq!(code(&path), Some(Code::Unreadable));
    assert_eq!(code(folder.path()), Some(Code::Unreadable));
    std::fs::write(&path, b"[host]\nstate = \"\xff\"\n").expect("a file");
    let report = load(&path, &full_build()).expect_err("no UTF-8");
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
    assert!(load(&path, &full_build()).is_ok());
    let report = check(&path, &full_build(), |_| Ok([].into())).expect_err("no component");
    let error = report.iter().next().expect("an error");
    assert_eq!(
        (error.key.as_str(), error.code, error.line),
        ("tenants.acme.handlers.orders.component", Code::MissingFile, 2)
    );
    std::fs::write(folder.path().join("orders.wasm"), b"").expect("a file");
    assert!(check(&path, &full_build(), |_| Ok([].into())).is_ok());
}

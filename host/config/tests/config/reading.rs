//! The meaning of valid configurations.

use std::path::Path;

use pumphouse_config::{Secret, parse};
use pumphouse_contract::{FaultKind, OnFault, Policy};

use crate::brokers;
use crate::common::{parse_valid, single_error, with_handler, with_subscription};

/// The defaults are: no limit on deliveries, a backoff from 1 s to 1 min with equal jitter, no
/// retry window, and a fault defers the message.
#[test]
fn the_defaults_of_a_subscription_are_those_of_the_contract() {
    let config = parse_valid(&with_handler(
        "[subscriptions.s]\nsource = { embedded.queue = \"q\" }\nhandler = \"acme/orders\"\n",
    ));
    let subscription = &config.subscriptions[0];
    assert_eq!(subscription.policy, Policy::default());
    assert_eq!(subscription.concurrency, 16);
    assert!(subscription.uses_store_queue() && subscription.invalid_message.is_none());
    assert!(!subscription.reads_dead_letters);
}

/// A subscription whose source is another subscription's `dead_letter` gets `reads_dead_letters`
/// without setting the key (C-7). The test calls dead letters "copies", because each is a copy of a
/// rejected message.
#[test]
fn c_7_a_reader_of_a_rejection_destination_reads_copies() {
    let config = parse_valid(&with_subscription(
        "[subscriptions.dead]\nsource = { embedded.queue = \"dead\" }\nhandler = \"acme/orders\"\n",
    ));
    let copies: Vec<(&str, bool)> = config
        .subscriptions
        .iter()
        .map(|subscription| (subscription.name.as_str(), subscription.reads_dead_letters))
        .collect();
    assert_eq!(copies, [("dead", true), ("orders", false)]);
}

#[test]
fn a_secret_is_read_from_its_file_or_variable() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("key");
    for saved in [&b"s3c\n"[..], b"\xef\xbb\xbfs3c\r\n", b"\xff\xfes\x003\0c\0\r\0\n\0"] {
        std::fs::write(&path, saved).expect("a file");
        assert_eq!(Secret::File(path.clone()).resolve().expect("a secret"), "s3c");
    }
    std::fs::write(&path, "\n").expect("a file");
    assert!(Secret::File(path).resolve().is_err(), "an empty file holds no secret");
    assert!(Secret::File(folder.path().join("absent")).resolve().is_err());
    assert!(Secret::Env("PUMPHOUSE_TEST_THAT_NOBODY_SETS".into()).resolve().is_err());
}

#[test]
fn paths_that_need_a_shell_are_errors() {
    for path in ["~/x", "$HOME/x", "/srv/${NAME}"] {
        let text = format!(
            "host.state = {path:?}\n[tenants.a.handlers.b]\ncomponent = {path:?}\ngrants.secrets.c.file = {path:?}"
        );
        let errors = parse(&text, Path::new("p.toml"), &brokers()).expect_err("errors");
        let about_paths =
            errors.iter().filter(|error| error.to_string().contains("write the whole path"));
        assert_eq!(about_paths.count(), 3, "{path}");
    }
}

#[test]
fn on_fault_can_differ_by_kind() {
    let text = |value| with_subscription(&format!("on_fault = {value}"));
    let read = |value| parse_valid(&text(value)).subscriptions.remove(0).policy.on_fault;
    let memory = OnFault::RejectOnly(vec![FaultKind::Memory]);
    assert_eq!(read(r#"{ error = "defer", memory = "reject" }"#), memory);
    let OnFault::RejectOnly(kinds) = read(r#"{ default = "reject", error = "defer" }"#) else {
        panic!()
    };
    assert!(kinds.contains(&FaultKind::Trap) && !kinds.contains(&FaultKind::Error));
    assert!(single_error(&text(r#"{ memroy = "reject" }"#)).message.contains("unknown key"));
}

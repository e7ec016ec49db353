//! Effective settings, and the effects of a reload.
#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod common;

use common::{every, sound, with_pubsub, with_rocketmq, with_sqs, with_subscription};
use pumphouse_config::{Changes, Config, Delta};
use pumphouse_contract::review;

/// S-1: the output of `check`, and that of `check --verbose` for the first two.
#[test]
fn s_1_each_subscription_is_one_sentence() {
    let dead = "dead_letter = { pubsub.topic = \"orders-dead\" }\n";
    let texts = [
        with_subscription("concurrency = 1\n"),
        with_sqs(
            "queue = \"arn:aws:sqs:eu-west-1:123456789012:orders.fifo\"",
            "retry = { backoff = \"2s\", max_backoff = \"5m\", jitter = \"none\" }\n\
             deduplicate = { key = \"header:order\", ttl = \"48h\" }\n\
             native = { max_receive_count = 2 }\n",
        ),
        with_sqs("queue = \"orders\"", "dead_letter = { sqs.queue = \"orders-dead\" }\n")
            .replace("max_deliveries = 3", "max_deliveries = 20"),
        with_sqs("queue = \"orders\"", "").replace("max_deliveries = 3", "max_deliveries = 1"),
        with_pubsub("subscription = \"orders-work\"", &format!("{dead}retry.window = \"30m\"\n")),
        with_pubsub("subscription = \"orders-work\"", dead),
        with_rocketmq("topic = \"orders\", group = \"work\"", "retry.window = \"1h\"\n"),
    ];
    let mut shown = String::new();
    for (index, text) in texts.iter().enumerate() {
        let config = sound(text);
        let build = every();
        for one in config.effective(&build) {
            shown += &format!("{one}\n");
            let rows = one.rows().into_iter().filter(|_| index < 2);
            rows.for_each(|(name, value)| shown += &format!("  {name}: {value}\n"));
        }
    }
    insta::assert_snapshot!(shown);
}

/// C-15: the lower of `max_deliveries` and the native limit applies.
#[test]
fn c_15_the_lower_limit_is_in_force() {
    let limit = |budget: &str, native: &str| {
        let rest = format!("dead_letter = {{ sqs.queue = \"d\" }}\n{native}");
        let text = with_sqs("queue = \"q\"", &rest)
            .replace("max_deliveries = 3", &format!("max_deliveries = {budget}"));
        let (config, build) = (sound(&text), every());
        config.effective(&build)[0].delivery_limit()
    };
    let native = "native = { max_receive_count = 5 }\n";
    assert_eq!(limit("-1", ""), None);
    assert_eq!(limit("-1", native), Some(5));
    assert_eq!(limit("3", ""), Some(3));
    assert_eq!(limit("3", native), Some(3));
    assert_eq!(limit("10", native), Some(5));
    assert_eq!(limit("0", ""), Some(1));
}

/// F-2: a caller can add the broker's real limit to the facts.
#[test]
fn f_2_the_brokers_own_limit_can_be_added() {
    let config = sound(&with_sqs("queue = \"q\"", "dead_letter = { sqs.queue = \"d\" }\n"));
    let mut facts = config.facts();
    assert_eq!(review(&facts), []);
    facts[0].native_limit = Some(3);
    assert!(review(&facts)[0].text.contains("the effective limit is 3"));
}

fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

fn changes(old: &str, new: &str) -> Changes {
    Config::changes(&sound(old), &sound(new))
}

fn restarted(subscriptions: &[&str], handlers: &[&str]) -> Changes {
    Changes {
        subscriptions: Delta { restarted: names(subscriptions), ..Delta::default() },
        handlers: Delta { restarted: names(handlers), ..Delta::default() },
        ..Changes::default()
    }
}

const SECOND: &str =
    "[subscriptions.second]\nsource = { sqs.queue = \"q\" }\nhandler = \"acme/orders\"\n";

#[test]
fn a_reload_touches_what_changed() {
    let one = with_subscription("");
    let two = format!("{one}{SECOND}");
    assert!(changes(&one, &one).is_empty());
    assert!(changes(&two, &format!("# a comment\n{two}")).is_empty());
    assert_eq!(changes(&one, &two).subscriptions.started, ["second"]);
    assert_eq!(changes(&two, &one).subscriptions.stopped, ["second"]);
    assert_eq!(
        changes(&two, &two.replace("max_deliveries = 3", "max_deliveries = 4")),
        restarted(&["orders"], &[])
    );
    let region = format!("{two}[sqs]\nregion = \"eu-west-1\"\n");
    assert_eq!(changes(&two, &region), restarted(&["second"], &[]));
}

#[test]
fn a_handlers_limits_restart_what_it_handles() {
    let one = with_subscription("");
    let own = format!("{one}[tenants.acme.handlers.orders.grants]\nlogging = true\n");
    assert_eq!(changes(&one, &own), restarted(&["orders"], &["acme/orders"]));
    let tenants = format!("{one}[tenants.acme.limits]\nconcurrency = 3\n");
    let both = restarted(&["orders"], &["acme/orders"]);
    assert_eq!(changes(&one, &tenants), Changes { tenants: names(&["acme"]), ..both });
    let other = format!("{one}[tenants.acme.handlers.other]\ncomponent = \"other.wasm\"\n");
    let change = changes(&one, &other);
    assert_eq!(
        (change.subscriptions, change.handlers.started),
        (Delta::default(), names(&["acme/other"]))
    );
}

/// The exceptions are a new rate, and the first limit of concurrent calls.
#[test]
fn a_tenants_share_changes_without_a_restart() {
    let one = with_subscription("");
    let share = |line: &str| changes(&one, &format!("{one}[tenants.acme.limits]\n{line}\n"));
    for line in ["weight = 7", "max_running = 2", "log_rate = \"1KiB\""] {
        let change = share(line);
        assert_eq!(change, Changes { tenants: names(&["acme"]), ..Changes::default() }, "{line}");
        assert!(!change.is_empty());
    }
    // Adding the first limit restarts the subscription. Changing the limit doesn't.
    let first = share("concurrency = 9");
    assert_eq!(first.subscriptions, restarted(&["orders"], &[]).subscriptions);
    let limited = |number: u32| format!("{one}[tenants.acme.limits]\nconcurrency = {number}\n");
    let other = Changes { tenants: names(&["acme"]), ..Changes::default() };
    assert_eq!(changes(&limited(9), &limited(8)), other);
    let rate = share("messages_rate = 10");
    assert_eq!(rate, Changes { tenants: names(&["acme"]), ..restarted(&["orders"], &[]) });
    // `cpu` applies to each call, not to all handlers together.
    assert_eq!(share("cpu = \"1s\""), restarted(&["orders"], &["acme/orders"]));
}

#[test]
fn a_grant_that_changed_restarts_the_handler() {
    let with = |grants: &str| {
        with_subscription(&format!("[tenants.acme.handlers.orders.grants]\n{grants}\n"))
    };
    let wide = with(
        "http = [{ host = \"a.example.com\" }, { host = \"b.example.com\" }]\nsecrets.token = { env = \"A\" }",
    );
    for narrow in [
        "http = [{ host = \"a.example.com\" }]\nsecrets.token = { env = \"A\" }",
        "http = [{ host = \"a.example.com\" }, { host = \"b.example.com\" }]",
        "http = [{ host = \"a.example.com\" }, { host = \"b.example.com\", methods = [\"GET\"] }]\nsecrets.token = { env = \"A\" }",
        "",
    ] {
        assert_eq!(
            changes(&wide, &with(narrow)),
            restarted(&["orders"], &["acme/orders"]),
            "{narrow}"
        );
    }
}

#[test]
fn what_needs_a_new_process_is_named() {
    let at_restart =
        |lines: &str| changes(&with_subscription(""), &with_subscription(lines)).at_restart;
    assert_eq!(
        at_restart("[host]\nstate = \"other\"\nadmin.listen = \"off\"\n"),
        ["host.state", "host.admin.listen"]
    );
    assert_eq!(
        at_restart("[host]\nshutdown_timeout = \"5s\"\nlog.level = \"debug\"\n"),
        ["host.shutdown_timeout", "host.log"]
    );
    assert_eq!(
        at_restart("[host]\nmax_instances = 1\nhttp.ca_file = \"ca.pem\"\n"),
        ["host.max_instances", "host.http.ca_file"]
    );
    assert_eq!(at_restart("[embedded]\nstore = \"memory\"\n"), ["embedded.store"]);
    assert_eq!(at_restart("[tenants.acme]\nlimits = { memory = \"65MiB\" }\n"), ["limits.memory"]);
    assert!(at_restart("[tenants.acme]\nlimits = { memory = \"1MiB\" }\n").is_empty());
}

/// The pool's slots always have room for the default limit.
#[test]
fn a_memory_limit_up_to_the_default_needs_no_restart() {
    let with = |memory: &str| {
        with_subscription(&format!("[tenants.acme]\nlimits = {{ memory = \"{memory}\" }}\n"))
    };
    assert!(changes(&with("1MiB"), &with("64MiB")).at_restart.is_empty());
    assert_eq!(changes(&with("1MiB"), &with("65MiB")).at_restart, ["limits.memory"]);
}

//! The effects of a reload.

use pumphouse_config::{Changes, Config, Delta};

use crate::common::{parse_valid, with_subscription};

fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

fn changes(old: &str, new: &str) -> Changes {
    Config::changes(&parse_valid(old), &parse_valid(new))
}

fn restarted(subscriptions: &[&str], handlers: &[&str]) -> Changes {
    Changes {
        subscriptions: Delta { restarted: names(subscriptions), ..Delta::default() },
        handlers: Delta { restarted: names(handlers), ..Delta::default() },
        ..Changes::default()
    }
}

#[test]
fn a_changed_handler_restarts_its_subscriptions() {
    let base = with_subscription("");
    let with_grant = format!("{base}[tenants.acme.handlers.orders.grants]\nlogging = false\n");
    assert_eq!(changes(&base, &with_grant), restarted(&["orders"], &["acme/orders"]));
    let tenants = format!("{base}[tenants.acme.limits]\nconcurrency = 3\n");
    let both = restarted(&["orders"], &["acme/orders"]);
    assert_eq!(changes(&base, &tenants), Changes { tenants: names(&["acme"]), ..both });
    let other = format!("{base}[tenants.acme.handlers.other]\ncomponent = \"other.wasm\"\n");
    let change = changes(&base, &other);
    assert_eq!(
        (change.subscriptions, change.handlers.started),
        (Delta::default(), names(&["acme/other"]))
    );
}

/// Most limits that a tenant's handlers share can change without restarting a subscription. The
/// exceptions are a new `messages_rate`, and adding a `concurrency` where the tenant had none.
#[test]
fn a_tenants_shared_limits_change_without_a_restart() {
    let base = with_subscription("");
    let change_limit =
        |line: &str| changes(&base, &format!("{base}[tenants.acme.limits]\n{line}\n"));
    for line in ["weight = 7", "max_running = 2", "storage = \"1MiB\"", "log_rate = \"1KiB\""] {
        let change = change_limit(line);
        assert_eq!(change, Changes { tenants: names(&["acme"]), ..Changes::default() }, "{line}");
        assert!(!change.is_empty());
    }
    // Adding the first limit restarts the subscription. Changing the limit doesn't.
    let first = change_limit("concurrency = 9");
    assert_eq!(first.subscriptions, restarted(&["orders"], &[]).subscriptions);
    let limited = |number: u32| format!("{base}[tenants.acme.limits]\nconcurrency = {number}\n");
    let other = Changes { tenants: names(&["acme"]), ..Changes::default() };
    assert_eq!(changes(&limited(9), &limited(8)), other);
    let rate = change_limit("messages_rate = 10");
    assert_eq!(rate, Changes { tenants: names(&["acme"]), ..restarted(&["orders"], &[]) });
    // `cpu` applies to each call, not to all handlers together.
    assert_eq!(change_limit("cpu = \"1s\""), restarted(&["orders"], &["acme/orders"]));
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
fn keys_that_need_a_restart_are_listed() {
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
    assert_eq!(at_restart("[host]\nstore.env = \"URL\"\n"), ["host.store"]);
    assert_eq!(at_restart("[embedded]\nmode = \"memory\"\n"), ["embedded.mode"]);
    assert!(at_restart("[tenants.acme]\nlimits = { memory = \"4GiB\" }\n").is_empty());
}

#[test]
fn a_reload_names_the_handlers_whose_marks_or_states_it_forgets() {
    let plain = with_subscription("");
    let marks = with_subscription("deduplicate = {}\n");
    let several = plain.replace(
        r#"handler = "acme/orders""#,
        r#"handlers = [{ handler = "acme/orders" }, { handler = "acme/stats" }]"#,
    );
    let parse = |text: &str| {
        parse_valid(&format!("{text}[tenants.acme.handlers.stats]\n[tenants.acme.handlers.new]\n"))
    };

    // Each case replaces `from` with `to` in the file `old`. `expected` lists the handlers that
    // lose their records of handled messages.
    for (old, from, to, expected) in [
        (&plain, "acme/orders", "acme/new", ""),
        (&marks, "acme/orders", "acme/new", "acme/orders"),
        (&marks, "subscriptions.orders", "subscriptions.new", ""),
        (&marks, "{}", r#"{ key = "header:id" }"#, "acme/orders"),
        (&marks, "{}", r#"{ ttl = "48h" }"#, ""),
        (&marks, "component", "grants.database.url.env = \"URL\"\ncomponent", "acme/orders"),
        (&several, "acme/stats", "acme/new", "acme/stats"),
        (&several, r#", { handler = "acme/stats" }"#, "", ""),
        (&several, "subscriptions.orders", "subscriptions.new", "acme/orders acme/stats"),
    ] {
        let (old, new) = (parse(old), parse(&old.replace(from, to)));
        let forgotten = Config::forgotten_handlers(&old, &new);
        let handlers: Vec<_> = forgotten.into_iter().map(|(_, handler)| handler).collect();
        assert_eq!(handlers.join(" "), expected, "{from} -> {to}");
    }
}

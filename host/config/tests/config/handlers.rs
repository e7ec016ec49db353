//! Several handlers for one subscription: `handlers`, `when` and `unmatched` (C-20).

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_config::{Code, Config};
use pumphouse_contract::Rule;
use pumphouse_contract::routing::{Field, Unmatched};

use crate::common::{at_key, diagnostics, errors, parse_valid, single_error, warnings};

const BOTH: &str = r#"handlers = ["acme/billing", "acme/shipping"]"#;
const SHIPPING: &str = "tenants.acme.handlers.shipping";

/// The subscription `orders` with these lines, and handlers for it.
fn with(lines: &str) -> String {
    format!(
        r#"
        [tenants.acme.handlers.billing]
        [tenants.acme.handlers.shipping]
        [tenants.other.handlers.billing]

        [subscriptions.orders]
        source.embedded.queue = "orders"
        max_deliveries = 3
        dead_letter.embedded.queue = "dead"
        {lines}
        "#
    )
}

/// Billing gets every message, and shipping has this condition.
fn shipping_when(condition: &str) -> String {
    format!(r#"handlers = ["acme/billing", {{ handler = "acme/shipping", when = {condition} }}]"#)
}

#[test]
fn every_key_of_a_list_is_read_in_both_spellings() {
    let inline = parse_valid(&with(
        r#"unmatched = "ack"
        handlers = [
          { handler = "acme/shipping", when = { body.detail.express = true, body."a.b" = [1, ""] } },
          { handler = "acme/billing", when.headers."ce.type" = "placed" },
        ]"#,
    ));
    let sections = parse_valid(&with(
        r#"unmatched = "ack"
        [[subscriptions.orders.handlers]]
        handler = "acme/shipping"
        [subscriptions.orders.handlers.when.body]
        detail = { express = "true" }
        "a.b" = ["1", ""]
        [[subscriptions.orders.handlers]]
        handler = "acme/billing"
        when.headers."ce.type" = ["placed"]"#,
    ));
    assert_eq!(inline, sections);

    let texts = |texts: &[&str]| texts.iter().map(|&it| it.to_owned()).collect::<Vec<_>>();
    let shipping = BTreeMap::from([
        (Field::Body(texts(&["detail", "express"])), texts(&["true"])),
        (Field::Body(texts(&["a.b"])), texts(&["1", ""])),
    ]);
    let billing = BTreeMap::from([(Field::Header("ce.type".into()), texts(&["placed"]))]);

    let subscription = &inline.subscriptions[0];
    let read = subscription.bindings.iter().map(|it| (it.handler.as_str(), &it.condition.0));
    assert_eq!(Vec::from_iter(read), [("acme/shipping", &shipping), ("acme/billing", &billing)]);
    assert_eq!(subscription.unmatched, Unmatched::Ack);
    assert_eq!(subscription.handler_name(), "acme/*");
}

#[test]
fn one_entry_without_a_condition_is_the_same_as_handler() {
    let plain = parse_valid(&with(r#"handler = "acme/billing""#));
    assert_eq!(plain.subscriptions[0].handler_name(), "acme/billing");

    for entry in [r#""acme/billing""#, r#"{ handler = "acme/billing" }"#] {
        assert_eq!(parse_valid(&with(&format!("handlers = [{entry}]"))), plain);
    }
}

#[track_caller]
fn assert_error(lines: &str, key: &str, advice: &str) {
    let error = single_error(&with(lines));
    assert_eq!(error.key, format!("subscriptions.orders.{key}"), "{error}");
    assert!(error.to_string().contains(advice), "{error}");
}

#[test]
fn a_wrong_list_gets_one_error_with_advice() {
    for (lines, key, advice) in [
        ("", "handler", "or a list in `handlers`"),
        (r#"handler = ["acme/billing"]"#, "handler", "or a list in `handlers`"),
        (&format!("{BOTH}\nhandler = \"acme/billing\""), "handler", "move this handler"),
        ("handlers = []", "handlers", "add at least one handler"),
        (r#"handlers = "acme/billing""#, "handlers", "expected a list"),
        ("handlers = [1]", "handlers[0]", "`handler`, `when`"),
        ("handlers = [{ when.body.a = 1 }]", "handlers[0].handler", "`handler` is missing"),
        (r#"handlers = ["billing"]"#, "handlers[0].handler", "TENANT/HANDLER"),
        (&BOTH.replace("shipping", "shiping"), "handlers[1].handler", "mean `acme/shipping`?"),
        (&BOTH.replace("shipping", "billing"), "handlers[1].handler", "a list of values"),
        (
            &BOTH.replace("acme/shipping", "other/billing"),
            "handlers[1].handler",
            "different tenants",
        ),
        ("handler = \"acme/billing\"\nwhen.body.a = 1", "when", "in an entry of `handlers`"),
        (&format!("{BOTH}\nunmatched = \"drop\""), "unmatched", "`\"reject\"`, `\"ack\"`"),
    ] {
        assert_error(lines, key, advice);
    }
}

#[test]
fn a_wrong_condition_gets_one_error_with_advice() {
    for (condition, key, advice) in [
        ("{}", "when", "remove `when` to get every message"),
        ("{ headers = {} }", "when", "`when` is empty"),
        (r#""placed""#, "when", "`headers`, `body`"),
        ("{ header.type = 1 }", "when.header", "did you mean `headers`?"),
        ("{ source = 1 }", "when.source", "`headers.source` for a header, or `body.source`"),
        (r#"{ "body.type" = 1 }"#, r#"when."body.type""#, "remove the quotes"),
        ("{ headers.ce.type = 1 }", "when.headers", r#"`headers."ce.type"`"#),
        (r#"{ body = "placed" }"#, "when.body", "body.NAME"),
        ("{ body.a.b = [] }", "when.body.a.b", "add at least one"),
        ("{ body.a = {} }", "when.body.a", "found a table"),
        ("{ body.a = [1, [2]] }", "when.body.a", "found an array"),
        ("{ body.a = 1.5 }", "when.body.a", "in quotes"),
    ] {
        assert_error(&shipping_when(condition), &format!("handlers[1].{key}"), advice);
    }
}

#[test]
fn errors_in_several_entries_are_reported_together_at_their_lines() {
    let text = with(
        r#"handlers = [
          "acme/biling",
          { handler = "acme/shipping", when.type = "placed" },
          "acme/shipping",
        ]"#,
    );
    let first = text.lines().position(|line| line.contains("biling")).expect("the line") + 1;
    let lines: Vec<_> = diagnostics(&text).iter().map(|error| error.line).collect();
    assert_eq!(lines, [first, first + 1, first + 2]);
}

#[test]
fn a_list_has_at_most_32_handlers() {
    let list_of = |length: usize| {
        let names: Vec<_> = (0..length).map(|index| format!("acme/h{index}")).collect();
        let tables = (0..length).map(|index| format!("[tenants.acme.handlers.h{index}]\n"));
        with(&format!("handlers = {names:?}\n{}", tables.collect::<String>()))
    };
    assert_eq!(errors(&list_of(32)), []);
    assert_eq!(errors(&list_of(33)), at_key("handlers", Code::WrongValue));
}

#[test]
fn unmatched_gets_a_warning_if_every_message_has_a_handler() {
    let warned = |list: &str| warnings(&with(&format!("{list}\nunmatched = \"ack\"")));
    let list = shipping_when("{ body.a = 1 }");
    assert_eq!(warned(&list), at_key("unmatched", Code::Contradiction));
    assert_eq!(warned(&list.replace("\"acme/billing\",", "")), []);
    assert_eq!(warned("handlers = [{ handler = \"acme/billing\", when = {} }]"), []);
}

#[test]
fn the_rules_for_destinations_apply_to_each_handler() {
    let publishing_to = |queue: &str| {
        errors(&with(&format!(
            "{BOTH}\n[tenants.acme.handlers.billing.grants.publish]\nnext.embedded.queue = \"bills\"\n\
             [{SHIPPING}.grants.publish]\nnext.embedded.queue = \"{queue}\""
        )))
    };
    let key = format!("{SHIPPING}.grants.publish.next");
    assert_eq!(publishing_to("parcels"), []);
    assert_eq!(publishing_to("orders"), [(key.clone(), Code::Rule(Rule::F5))]);
    assert_eq!(publishing_to("dead"), [(key, Code::Shared)]);
}

#[test]
fn a_second_subscription_of_the_source_is_refused_unless_it_changes_nothing() {
    let second = "[subscriptions.second]\nsource.embedded.queue = \"orders\"";
    let (billing, shipping) = (r#"handler = "acme/billing""#, r#"handler = "acme/shipping""#);
    let file = |first: &str, other: &str| with(&format!("{first}\n{second}\n{other}"));
    let with_marks = format!("{billing}\ndeduplicate.key = \"id\"");

    for (first, other, advice) in [
        (billing, shipping, BOTH),
        (BOTH, billing, BOTH),
        (BOTH, BOTH, "remove one"),
        (&with_marks, billing, "remove one"),
    ] {
        let error = single_error(&file(first, other));
        assert_eq!(error.code, Code::Shared);
        assert!(error.message.contains(advice), "{error}");
    }
    parse_valid(&file(billing, billing));
}

#[test]
fn the_lease_covers_the_sum_of_the_deadlines() {
    let config = parse_valid(&with(&format!("{BOTH}\n[{SHIPPING}.limits]\ndeadline = \"5s\"")));
    // Billing's default deadline, shipping's deadline, and the lease's margin.
    assert_eq!(config.facts()[0].lease, Duration::from_secs(30 + 5 + 10));
}

#[test]
fn only_a_handler_that_gets_every_message_limits_the_concurrency() {
    let max_messages = |list: &str| {
        let config = parse_valid(&with(&format!("{list}\n[{SHIPPING}.limits]\nconcurrency = 2")));
        config.effective_concurrency(None)["orders"].max_messages
    };
    assert_eq!(max_messages(BOTH), 2);
    assert_eq!(max_messages(&shipping_when("{ body.a = 1 }")), 384);
}

#[test]
fn a_change_of_any_handler_or_condition_restarts_the_subscription() {
    let old = parse_valid(&with(BOTH));
    for lines in [
        format!("{BOTH}\n[{SHIPPING}.grants]\nlogging = false"),
        shipping_when("{ body.a = 1 }"),
        r#"handlers = ["acme/shipping", "acme/billing"]"#.to_owned(),
    ] {
        let changes = Config::changes(&old, &parse_valid(&with(&lines)));
        assert_eq!(changes.subscriptions.restarted, ["orders"], "{lines}");
    }
}

#[test]
fn s_1_the_effective_settings_show_each_handler_and_its_condition() {
    let config = parse_valid(&with(
        r#"handlers = [
          { handler = "acme/billing", when.headers.type = ["placed", "changed"] },
          { handler = "acme/shipping", when = { body.a.b = true, body."a.b" = 1 } },
        ]"#,
    ));
    let effective = config.effective_subscriptions()[0];
    assert_eq!(
        effective.to_string(),
        "orders: embedded orders → acme/billing + acme/shipping, up to 3 deliveries within about 3s, then embedded dead; unmatched messages are rejected"
    );
    assert_eq!(
        BTreeMap::from_iter(effective.rows())["handlers"],
        r#"acme/billing when headers.type = "placed" or "changed"; acme/shipping when body.a.b = "true", body."a.b" = "1""#
    );
}

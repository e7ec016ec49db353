//! Tests how the configuration reads and checks plans and shared subscriptions.

use std::time::Duration;

use pumphouse_config::{Code, Config};
use pumphouse_contract::settings::BacklogLimit;
use pumphouse_contract::{Budget, Rule};

use crate::common::{errors, parse_valid, warnings};

fn shop(plan: &str, subscription: &str) -> String {
    format!(
        r#"
        [plans.paid.handlers.events]
        [plans.free]
        handlers.events.limits.deadline = "5s"
        {plan}

        [subscriptions.events]
        source.sqs.queue = "events"
        tenant = "header:customer"
        handler = "events"
        {subscription}
        "#
    )
}

#[test]
fn every_key_of_a_shared_subscription_applies_to_its_source_or_to_each_tenant() {
    let text = shop(
        "limits = { memory = '8MiB', backlog = { messages = 7, size = '1MiB' } }",
        "concurrency = 3\nmax_deliveries = 4\ndeduplicate = {}\ndead_letter.sqs.queue = 'lost'",
    );
    let config = parse_valid(&text);
    assert_eq!(warnings(&text), []);
    assert_eq!(config.plans["free"].backlog, BacklogLimit { messages: 7, bytes: 1 << 20 });
    let shared = &config.subscriptions[0];
    assert_eq!((shared.policy.budget, &shared.deduplicate), (Budget::Unlimited, &None));
    assert!(!shared.uses_store_queue());

    let ann = config.for_tenant("ann", "free").unwrap();
    let (own, limits) = (&ann.subscriptions[0], ann.handlers["ann/events"].limits);
    assert_eq!((&*own.name, own.concurrency, own.delivery_limit()), ("events@ann", 3, Some(4)));
    assert!(own.uses_store_queue() && own.deduplicate.is_some());
    assert_eq!((limits.memory, limits.deadline), (8 << 20, Duration::from_secs(5)));
    assert_eq!(
        config.effective_subscriptions()[0].to_string().split_once(", ").unwrap().0,
        "events: SQS events → events of the tenant in the header customer"
    );
}

#[test]
fn a_plan_refuses_the_grants_that_its_tenants_would_share() {
    for (key, value) in [
        ("database", "{ url.env = 'URL' }"),
        ("aws_role", "'arn:aws:iam::123456789012:role/all'"),
        ("google_service_account", "'all@shop.iam.gserviceaccount.com'"),
        ("secrets", "{ key.env = 'KEY' }"),
        ("tcp", "[{ host = 'redis:6379', private = true }]"),
    ] {
        let text = shop(&format!("handlers.events.grants.{key} = {value}"), "max_deliveries = 1");
        assert_eq!(
            errors(&text),
            [(format!("plans.free.handlers.events.grants.{key}"), Code::Grant)]
        );
    }
}

#[test]
fn a_mistake_is_reported_once_at_its_key() {
    let at = |key: &str, code| vec![(format!("subscriptions.events.{key}"), code)];
    let text = shop("", "max_deliveries = 1");
    for (old, new, expected) in [
        ("handler = \"events\"", "handler = 'evnts'", at("handler", Code::UnknownName)),
        ("handler = \"events\"", "handler = 'ann/events'", at("handler", Code::WrongValue)),
        ("header:customer", "customer", at("tenant", Code::WrongValue)),
        ("max_deliveries = 1", "retry.backoff = '2m'", at("retry.backoff", Code::Contradiction)),
        (
            "max_deliveries = 1",
            "dead_letter.sqs.queue = 'events'",
            at("dead_letter", Code::Rule(Rule::F5)),
        ),
    ] {
        assert_eq!(errors(&text.replace(old, new)), expected, "{new}");
    }
}

#[test]
fn only_a_change_of_a_plan_or_a_shared_subscription_restarts_the_tenants() {
    let old = parse_valid(&shop("", ""));
    let restarts = |text: &str| Config::changes(&old, &parse_valid(text)).plans;
    assert!(restarts(&shop("limits.memory = '8MiB'", "")));
    assert!(restarts(&shop("", "concurrency = 2")));
    assert!(!restarts(&shop("", "[tenants.acme]")));
}

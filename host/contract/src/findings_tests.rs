//! Tests of `findings.rs`, which warns about risky settings of subscriptions. The *native limit* is
//! the broker's own limit on deliveries.

use super::*;

fn queue(name: &str) -> Address {
    Address { broker: "embedded", name: name.into() }
}

fn valid(name: &str) -> SubscriptionInfo {
    SubscriptionInfo {
        name: name.into(),
        source: queue(name),
        reads_dead_letters: false,
        budget: Budget::Deliveries(3),
        handlers: 1,
        native_limit: None,
        advisory_limit: None,
        uncounted_because: None,
        backoff: Duration::from_secs(1),
        max_backoff: Duration::from_secs(60),
        window: None,
        lease: Duration::from_secs(40),
        dead_letter: Some(queue("dead")),
        invalid_message: None,
        fed_by: None,
        publishes_to: Vec::new(),
        deduplicate_ttl: None,
        retention: None,
        expects_retention: false,
    }
}

fn found(subscriptions: &[SubscriptionInfo]) -> Vec<(Rule, Severity)> {
    review(subscriptions).iter().map(|finding| (finding.rule, finding.severity)).collect()
}

fn text(one: SubscriptionInfo) -> String {
    review(&[one]).iter().map(|finding| finding.text.clone()).collect::<Vec<_>>().join("\n")
}

#[test]
fn a_valid_subscription_has_no_findings() {
    assert_eq!(found(&[valid("a")]), []);
}

#[test]
fn each_rule_reports_its_own_finding() {
    use Rule::{F1, F2, F3, F4, F6, F7};
    let s = Duration::from_secs;
    let windowed =
        || SubscriptionInfo { budget: Budget::Unlimited, window: Some(s(600)), ..valid("a") };
    let table: Vec<(SubscriptionInfo, Rule, &str)> = vec![
        (
            SubscriptionInfo { budget: Budget::Suspicious(0), ..valid("a") },
            F1,
            "max_deliveries = 0",
        ),
        (
            SubscriptionInfo { budget: Budget::Suspicious(-4), ..valid("a") },
            F1,
            "write -1 for no limit, or 1",
        ),
        (SubscriptionInfo { native_limit: Some(3), ..valid("a") }, F2, "the effective limit is 3"),
        (
            SubscriptionInfo { uncounted_because: Some("no policy".into()), ..valid("a") },
            F3,
            "= 3, which can't be enforced: no policy",
        ),
        (
            SubscriptionInfo { reads_dead_letters: true, ..valid("a") },
            F3,
            "keeps its delivery count",
        ),
        (SubscriptionInfo { budget: Budget::Unlimited, ..valid("a") }, F4, "without a limit"),
        (SubscriptionInfo { backoff: Duration::ZERO, ..valid("a") }, F6, "without backoff"),
        (SubscriptionInfo { backoff: Duration::ZERO, ..windowed() }, F6, "without backoff"),
        (
            SubscriptionInfo { deduplicate_ttl: Some(s(699)), ..windowed() },
            F7,
            "699 s, and it can come back for 700 s",
        ),
        (
            SubscriptionInfo { deduplicate_ttl: Some(s(1)), ..valid("a") },
            F7,
            "1 s, and it can come back for 123 s",
        ),
        (
            SubscriptionInfo {
                retention: Some(s(600)),
                deduplicate_ttl: Some(s(599)),
                ..valid("a")
            },
            F7,
            "for 600 s",
        ),
    ];
    for (one, rule, says) in table {
        assert_eq!(found(std::slice::from_ref(&one)), [(rule, Severity::Warning)], "{one:?}");
        assert!(text(one).contains(says), "{says}");
    }
}

#[test]
fn f_6_applies_whenever_there_are_retries() {
    let rules = |budget| {
        let found = found(&[SubscriptionInfo { budget, backoff: Duration::ZERO, ..valid("a") }]);
        Vec::from_iter(found.into_iter().map(|(rule, _)| rule))
    };
    assert_eq!(rules(Budget::Unlimited), [Rule::F4, Rule::F6]);
    assert_eq!(rules(Budget::Deliveries(1)), []);
}

#[test]
fn f_7_the_limit_that_is_reached_first_applies() {
    let deduplicate_ttl = Some(Duration::from_secs(123));
    // Three deliveries end within 123 s (three leases of 40 s, and delays of 1 s and 2 s), so the
    // much longer window doesn't matter.
    let window = Some(Duration::from_hours(1));
    assert_eq!(found(&[SubscriptionInfo { deduplicate_ttl, window, ..valid("a") }]), []);
}

#[test]
fn f_4_any_limit_is_enough() {
    let unlimited = || SubscriptionInfo { budget: Budget::Unlimited, ..valid("a") };
    // A retry window or the broker's own limit can replace `max_deliveries`.
    let windowed = SubscriptionInfo { window: Some(Duration::from_secs(60)), ..unlimited() };
    let native = SubscriptionInfo { native_limit: Some(5), ..unlimited() };
    assert_eq!(found(&[windowed]), []);
    assert_eq!(found(&[native]), []);
}

#[test]
fn f_2_a_limit_that_only_other_clients_apply_does_not_bound_retries() {
    let advised = |limit| SubscriptionInfo { advisory_limit: Some(limit), ..valid("a") };
    assert_eq!(found(&[advised(4)]), []);
    assert_eq!(found(&[advised(3)]), [(Rule::F2, Severity::Warning)]);
    assert!(text(advised(3)).contains("the effective limit is 3, but other clients"));
    let unlimited = SubscriptionInfo { budget: Budget::Unlimited, ..advised(5) };
    assert_eq!(found(&[unlimited]), [(Rule::F4, Severity::Warning)], "no bound");
}

#[test]
fn f_2_max_deliveries_may_be_less_than_the_brokers_limit() {
    assert_eq!(found(&[SubscriptionInfo { native_limit: Some(4), ..valid("a") }]), []);
}

#[test]
fn f_2_each_further_handler_can_need_one_more_delivery() {
    let with = |budget, limit| SubscriptionInfo {
        budget: Budget::Deliveries(budget),
        handlers: 3,
        native_limit: Some(limit),
        ..valid("a")
    };
    assert!(text(with(9, 10)).contains("its 3 handlers can need 11 deliveries"));
    assert_eq!(found(&[with(8, 10)]), [(Rule::F2, Severity::Warning)]);
    assert_eq!(found(&[with(7, 10)]), []);
    assert_eq!(found(&[with(1, 2)]), [], "without retries, no handler waits");

    let deduplicate_ttl = Some(Duration::from_secs(123));
    assert!(text(SubscriptionInfo { deduplicate_ttl, ..with(3, 10) }).contains("for 215 s"));
}

#[test]
fn f_3_one_delivery_is_always_enforceable() {
    let one = SubscriptionInfo {
        budget: Budget::Deliveries(1),
        uncounted_because: Some("no policy".into()),
        ..valid("a")
    };
    assert_eq!(found(&[one]), []);
}

#[test]
fn f_3_a_budget_for_rejected_copies_is_not_enforceable() {
    let reader = SubscriptionInfo { dead_letter: Some(queue("deader")), ..valid("dead") };
    assert_eq!(found(&[valid("a"), reader]), [(Rule::F3, Severity::Warning)]);
}

/// Each loop is reported once, also if it leads through other subscriptions.
#[test]
fn f_5_rejected_messages_must_not_return_to_their_source() {
    let to = |name: &str, dead: &str| SubscriptionInfo {
        budget: Budget::Deliveries(1),
        dead_letter: Some(queue(dead)),
        ..valid(name)
    };
    let error = [(Rule::F5, Severity::Error)];
    assert_eq!(found(&[to("a", "a")]), error);
    assert_eq!(found(&[to("a", "b"), to("b", "a")]), error);
    assert_eq!(found(&[to("x", "a"), to("a", "b"), to("b", "c"), to("c", "a")]), error);
    let invalid = SubscriptionInfo { invalid_message: Some(queue("a")), ..to("a", "d") };
    assert_eq!(found(&[invalid]), error);
    let chain = review(&[to("a", "b"), to("b", "a")]).remove(0).text;
    assert!(chain.contains("`a`") && chain.contains("`b`"), "{chain}");
    assert_eq!(found(&[to("a", "b"), to("b", "c")]), []);
}

#[test]
fn f_5_a_loop_can_lead_through_published_messages() {
    let orders = SubscriptionInfo { publishes_to: vec![queue("shipping")], ..valid("orders") };
    assert_eq!(found(&[orders.clone(), valid("shipping")]), []);

    let shipping = SubscriptionInfo { dead_letter: Some(queue("orders")), ..valid("shipping") };
    let last = review(&[orders, shipping]).pop().unwrap();
    assert_eq!((last.rule, last.severity), (Rule::F5, Severity::Error));
    assert_eq!(
        last.text,
        "published messages would go in a loop: `orders` (reads embedded orders) publishes to `shipping` (reads embedded shipping) rejects back to embedded orders"
    );
}

//! Cases for the findings that the host reports about a configuration, given the settings of the
//! broker's queues (F-1 to F-7).
//!
//! An *advisory* limit is a delivery limit that only other clients apply.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use pumphouse_contract::{Budget, Finding, Rule, Severity, SubscriptionInfo, review};

use super::{Case, Holds, NotApplicable, Verdict, case};
use crate::backend::{QueueOptions, Role};
use crate::configuration::DeliveryLimit;
use crate::fixture::{Fixture, Queues, ensure_eq};

pub(super) const CASES: &[Case] = &[
    case!("F-1", "", suspicious, "`max_deliveries` of 0 or below −1 causes a warning"),
    case!(
        "F-2",
        "",
        native_first,
        "if `max_deliveries` isn't below the queue's native limit, a warning names the effective limit",
        unless = "the queue has no delivery limit"
    ),
    case!(
        "F-2",
        "advisory",
        advisory,
        "a limit that only other clients apply causes a warning, but isn't a native limit",
        unless = "the broker has no such limit"
    ),
    case!("F-3", "", unenforceable, "a delivery limit that can't be enforced causes a warning"),
    case!("F-4", "", unbounded, "retries without any limit or window cause a warning"),
    case!("F-5", "", loops, "a loop is an error"),
    case!("F-6", "", no_backoff, "retries without backoff cause a warning"),
    case!(
        "F-7",
        "",
        short_ttl,
        "deduplication that expires before the last possible redelivery causes a warning"
    ),
];

/// Describes a valid subscription to these queues, with the settings that the broker reports.
pub(crate) async fn facts(queues: &Queues) -> Result<SubscriptionInfo> {
    let found = queues.facts().await?;
    let address = |role| queues.fixture.address(&queues.queue(role));
    Ok(SubscriptionInfo {
        name: "orders".to_owned(),
        source: address(Role::Source),
        reads_dead_letters: false,
        budget: Budget::Deliveries(3),
        handlers: 1,
        native_limit: found.native_limit,
        advisory_limit: found.advisory_limit,
        uncounted_because: None,
        backoff: Duration::from_secs(1),
        max_backoff: Duration::from_secs(60),
        window: None,
        lease: Duration::from_secs(40),
        dead_letter: Some(address(Role::DeadLetter)),
        invalid_message: Some(address(Role::Invalid)),
        fed_by: None,
        publishes_to: Vec::new(),
        deduplicate_ttl: None,
        retention: found.retention,
        expects_retention: false,
    })
}

/// Checks that there is exactly one finding, with this rule and these texts.
fn only_finding(subscriptions: &[SubscriptionInfo], rule: Rule, texts: &[&str]) -> Result<Finding> {
    let mut found = review(subscriptions);
    ensure_eq(&format!("findings {found:?}"), found.len(), 1)?;
    let finding = found.pop().context("no finding")?;
    ensure_eq("the rule", finding.rule, rule)?;
    for text in texts {
        ensure!(finding.text.contains(text), "{:?} does not say {text:?}", finding.text);
    }
    Ok(finding)
}

fn ensure_warning(subscriptions: &[SubscriptionInfo], rule: Rule, texts: &[&str]) -> Result<()> {
    ensure_eq("the severity", only_finding(subscriptions, rule, texts)?.severity, Severity::Warning)
}

async fn valid_subscription(fixture: &Fixture) -> Result<SubscriptionInfo> {
    let valid = facts(&fixture.create_queues().await?).await?;
    ensure_eq("findings of a valid subscription", review(std::slice::from_ref(&valid)), vec![])?;
    Ok(valid)
}

async fn suspicious(fixture: Fixture) -> Result<Verdict> {
    let valid = valid_subscription(&fixture).await?;
    for budget in [0, -2] {
        let suspicious = SubscriptionInfo { budget: Budget::Suspicious(budget), ..valid.clone() };
        ensure_warning(
            &[suspicious],
            Rule::F1,
            &["`orders`", &budget.to_string(), "-1 for", "1 for"],
        )?;
    }
    Ok(Holds)
}

async fn native_first(fixture: Fixture) -> Result<Verdict> {
    let limit = fixture.configuration().native_limit(4);
    let queues = fixture
        .create_queues_with(QueueOptions { native: Some(limit), ..QueueOptions::default() })
        .await?;
    let facts = facts(&queues).await?;
    let with = |budget| SubscriptionInfo { budget: Budget::Deliveries(budget), ..facts.clone() };
    ensure_eq("findings below the limit", review(&[with(limit - 1)]), vec![])?;
    if !fixture.configuration().has_native_limit() {
        ensure_eq("the broker's own limit", facts.native_limit, None)?;
        let without_limit = SubscriptionInfo { advisory_limit: None, ..with(limit) };
        ensure_eq("findings at any budget", review(&[without_limit]), vec![])?;
        return Ok(NotApplicable);
    }
    ensure_eq("the queue's native limit", facts.native_limit, Some(limit))?;
    let effective = format!("the effective limit is {limit}");
    let budget = format!("max_deliveries = {limit}");
    ensure_warning(&[with(limit)], Rule::F2, &["`orders`", &budget, &effective])?;
    ensure_warning(&[with(9)], Rule::F2, &["max_deliveries = 9", &effective])?;
    Ok(Holds)
}

async fn advisory(fixture: Fixture) -> Result<Verdict> {
    let has_advisory_limit = fixture.configuration().delivery_limit == DeliveryLimit::Advisory;
    let options =
        QueueOptions { native: has_advisory_limit.then_some(4), ..QueueOptions::default() };
    let facts = facts(&fixture.create_queues_with(options).await?).await?;
    let with = |budget| SubscriptionInfo { budget: Budget::Deliveries(budget), ..facts.clone() };
    if !has_advisory_limit {
        ensure_eq("the advisory limit", facts.advisory_limit, None)?;
        return Ok(NotApplicable);
    }
    ensure_eq("the group's advisory limit", facts.advisory_limit, Some(4))?;
    ensure_eq("the broker's own limit", facts.native_limit, None)?;
    ensure_eq("findings below the limit", review(&[with(3)]), vec![])?;
    let texts = ["`orders`", "max_deliveries = 9", "the effective limit is 9", "stop at 4"];
    ensure_warning(&[with(9)], Rule::F2, &texts)?;
    Ok(Holds)
}

async fn unenforceable(fixture: Fixture) -> Result<Verdict> {
    let valid = valid_subscription(&fixture).await?;
    let reader = SubscriptionInfo {
        name: "reader".to_owned(),
        source: valid.dead_letter.clone().context("no destination")?,
        dead_letter: Some(fixture.address("elsewhere")),
        invalid_message: None,
        ..valid.clone()
    };
    let texts = ["`reader`", "= 3", "can't be enforced", "rejection destination of `orders`"];
    ensure_warning(&[valid.clone(), reader.clone()], Rule::F3, &texts)?;
    let declared = SubscriptionInfo { reads_dead_letters: true, ..reader };
    ensure_warning(&[declared], Rule::F3, &["`reader`", "keeps its delivery count"])?;
    if fixture.configuration().has_optional_counter {
        let queues = fixture
            .create_queues_with(QueueOptions { without_counter: true, ..QueueOptions::default() })
            .await?;
        let counts = queues.source().await?.capabilities().count_advances;
        ensure_eq("whether a source without a policy counts", counts, false)?;
        let without_counter = SubscriptionInfo {
            uncounted_because: Some("there is no policy".to_owned()),
            ..facts(&queues).await?
        };
        ensure_warning(&[without_counter], Rule::F3, &["`orders`", "= 3", "there is no policy"])?;
    }
    Ok(Holds)
}

async fn unbounded(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture
        .create_queues_with(QueueOptions { without_counter: true, ..QueueOptions::default() })
        .await?;
    let reported = SubscriptionInfo { budget: Budget::Unlimited, ..facts(&queues).await? };
    let found = review(std::slice::from_ref(&reported)).len();
    ensure_eq("findings with the broker's retention", found, reported.retention.map_or(1, |_| 0))?;
    let unbounded = SubscriptionInfo { retention: None, ..reported };
    ensure_warning(std::slice::from_ref(&unbounded), Rule::F4, &["`orders`", "without a limit"])?;
    let windowed = SubscriptionInfo { window: Some(Duration::from_secs(9)), ..unbounded };
    ensure_eq("findings with a window", review(&[windowed]), vec![])?;
    let limit = fixture.configuration().native_limit(4);
    let queues = fixture
        .create_queues_with(QueueOptions { native: Some(limit), ..QueueOptions::default() })
        .await?;
    let limited =
        SubscriptionInfo { budget: Budget::Unlimited, retention: None, ..facts(&queues).await? };
    let found = review(std::slice::from_ref(&limited)).len();
    ensure_eq(
        "findings with the broker's own limit",
        found,
        usize::from(limited.native_limit.is_none()),
    )?;
    Ok(Holds)
}

async fn loops(fixture: Fixture) -> Result<Verdict> {
    let valid = valid_subscription(&fixture).await?;
    let to_itself = SubscriptionInfo {
        dead_letter: Some(valid.source.clone()),
        // A higher limit would cause a second finding: the subscription would read dead letters,
        // whose count never advances, so the limit couldn't be enforced (F-3).
        budget: Budget::Deliveries(1),
        ..valid
    };
    let finding = only_finding(&[to_itself], Rule::F5, &["`orders`", "go in a loop"])?;
    ensure_eq("the severity", finding.severity, Severity::Error)?;
    Ok(Holds)
}

async fn no_backoff(fixture: Fixture) -> Result<Verdict> {
    let immediate =
        SubscriptionInfo { backoff: Duration::ZERO, ..valid_subscription(&fixture).await? };
    let window = Some(Duration::from_mins(30));
    let windowed = SubscriptionInfo { budget: Budget::Unlimited, window, ..immediate.clone() };
    for subscription in [immediate, windowed] {
        ensure_warning(&[subscription], Rule::F6, &["`orders`", "without backoff"])?;
    }
    Ok(Holds)
}

async fn short_ttl(fixture: Fixture) -> Result<Verdict> {
    let valid = valid_subscription(&fixture).await?;
    let with = |ttl, window| SubscriptionInfo {
        deduplicate_ttl: Some(Duration::from_secs(ttl)),
        window: Some(Duration::from_secs(window)),
        budget: Budget::Unlimited,
        native_limit: None,
        ..valid.clone()
    };
    let weeks = 30 * 24 * 3_600;
    ensure_eq("findings with a long TTL", review(&[with(weeks, 600)]), vec![])?;
    match valid.retention {
        Some(retention) => {
            let short = with(retention.as_secs() - 1, 600);
            ensure_warning(&[short], Rule::F7, &[&format!("for {} s", retention.as_secs())])?;
        }
        // 700 s is the window of 600 s, plus the maximum backoff and the lease.
        None => ensure_warning(&[with(699, 600)], Rule::F7, &["699 s", "for 700 s"])?,
    }
    Ok(Holds)
}

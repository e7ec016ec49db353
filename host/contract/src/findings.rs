//! Findings: settings that probably don't do what their author wants. They are reported before any message is received.
//!
//! All rules run, also if an earlier one found something. Only errors prevent a start.

use std::collections::HashMap;
use std::fmt;
use std::time::Duration;

use crate::Reason;
use crate::policy::{Budget, Destinations};

/// A source or destination. Two spellings of the same queue have the same address.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Address {
    /// The transport's key in the configuration, for example `sqs`.
    pub transport: &'static str,
    /// The canonical name.
    pub name: String,
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.transport, self.name)
    }
}

/// The rule behind a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Rule {
    /// `max_deliveries` is 0 or less than −1.
    F1,
    /// The broker's own limit applies before `max_deliveries`.
    F2,
    /// `max_deliveries` can't be enforced.
    F3,
    /// Messages may be retried forever.
    F4,
    /// A destination is missing, or leads back to its source.
    F5,
    /// Messages are retried without a delay.
    F6,
    /// Messages may return after their marks for deduplication have expired.
    F7,
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number = match self {
            Self::F1 => 1,
            Self::F2 => 2,
            Self::F3 => 3,
            Self::F4 => 4,
            Self::F5 => 5,
            Self::F6 => 6,
            Self::F7 => 7,
        };
        write!(f, "F-{number}")
    }
}

/// Whether a finding prevents the start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Severity {
    /// The host starts.
    Warning,
    /// The host doesn't start.
    Error,
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Warning => "warning",
            Self::Error => "error",
        })
    }
}

/// A finding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The rule.
    pub rule: Rule,
    /// Whether it prevents the start.
    pub severity: Severity,
    /// The subscription.
    pub subscription: String,
    /// What happens, why, and what to do about it.
    pub text: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}: {}", self.severity, self.rule, self.text)
    }
}

/// What the rules need to know about a subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubscriptionFacts {
    /// The subscription's name.
    pub name: String,
    /// The source.
    pub source: Address,
    /// `reads_dead_letters`: whether the source holds rejected copies.
    pub rejected: bool,
    /// `max_deliveries`.
    pub budget: Budget,
    /// The number of deliveries after which the broker itself moves a message, if known.
    pub native_limit: Option<u32>,
    /// The number of deliveries after which other clients of the same source stop, if known. The broker itself does nothing
    /// (RocketMQ with POP).
    pub advisory_limit: Option<u32>,
    /// Why the delivery count doesn't advance at this source, if it doesn't.
    pub count_stands_still: Option<String>,
    /// `retry.backoff`.
    pub backoff: Duration,
    /// `retry.max_backoff`.
    pub max_backoff: Duration,
    /// `retry.window`.
    pub window: Option<Duration>,
    /// `dead_letter`.
    pub dead_letter: Option<Address>,
    /// `invalid_message`.
    pub invalid_message: Option<Address>,
    /// `deduplicate.ttl`.
    pub deduplicate_ttl: Option<Duration>,
    /// How long the source keeps a message, if known.
    pub retention: Option<Duration>,
}

/// Returns all findings, sorted by subscription and rule. Loops come last.
#[must_use]
pub fn review(subscriptions: &[SubscriptionFacts]) -> Vec<Finding> {
    let mut found: Vec<Finding> =
        subscriptions.iter().flat_map(|one| review_one(one, subscriptions)).collect();
    found.extend(loops(subscriptions));
    found
}

fn review_one(one: &SubscriptionFacts, all: &[SubscriptionFacts]) -> Vec<Finding> {
    let checks: [(Rule, Option<String>); 7] = [
        (Rule::F1, suspicious_budget(one)),
        (Rule::F2, native_limit_first(one).or_else(|| advisory_limit_passed(one))),
        (Rule::F3, budget_unenforceable(one, all)),
        (Rule::F4, unbounded(one)),
        (Rule::F5, discards(one)),
        (Rule::F6, no_backoff(one)),
        (Rule::F7, marks_expire_early(one)),
    ];
    checks
        .into_iter()
        .filter_map(|(rule, text)| {
            let subscription = one.name.clone();
            text.map(|text| Finding { rule, severity: Severity::Warning, subscription, text })
        })
        .collect()
}

fn suspicious_budget(one: &SubscriptionFacts) -> Option<String> {
    let Budget::Suspicious(number) = one.budget else { return None };
    Some(format!(
        "subscription `{}` has max_deliveries = {number}, so its first deferral rejects; write -1 for no budget, or 1 for one delivery",
        one.name
    ))
}

fn native_limit_first(one: &SubscriptionFacts) -> Option<String> {
    let Budget::Deliveries(budget) = one.budget else { return None };
    let limit = one.native_limit.filter(|limit| budget >= *limit)?;
    Some(format!(
        "subscription `{}` has max_deliveries = {budget} and its broker moves a message after {limit} deliveries: the effective limit is {limit}, and what the broker moves carries no rejection metadata; set max_deliveries below {limit}",
        one.name
    ))
}

/// The broker itself doesn't apply this limit, but other clients of the same source do.
fn advisory_limit_passed(one: &SubscriptionFacts) -> Option<String> {
    let Budget::Deliveries(budget) = one.budget else { return None };
    let limit = one.advisory_limit.filter(|limit| budget >= *limit)?;
    Some(format!(
        "subscription `{}` has max_deliveries = {budget}, and its source says {limit} deliveries at most: the broker does not act on that here, so the effective limit is {budget}, but other clients of the same source stop at {limit}; set max_deliveries below {limit} to have one limit",
        one.name
    ))
}

/// Why a subscription's `max_deliveries` can't be enforced (F-3). `None` if it can be enforced, or isn't set.
#[must_use]
pub fn budget_unenforceable(one: &SubscriptionFacts, all: &[SubscriptionFacts]) -> Option<String> {
    let Budget::Deliveries(budget @ 2..) = one.budget else { return None };
    let reason = one.count_stands_still.clone().or_else(|| reads_dead_letters(one, all))?;
    Some(format!(
        "subscription `{}` has max_deliveries = {budget}, which can't be enforced: {reason}",
        one.name
    ))
}

fn reads_dead_letters(one: &SubscriptionFacts, all: &[SubscriptionFacts]) -> Option<String> {
    let named = all.iter().find(|other| destinations(other).any(|(_, to)| *to == one.source));
    match named {
        Some(other) => Some(format!(
            "its source is a rejection destination of `{}`, and a rejected copy keeps the count that it was stamped with",
            other.name
        )),
        None => one
            .rejected
            .then(|| "a rejected copy keeps the count that it was stamped with".to_owned()),
    }
}

fn unbounded(one: &SubscriptionFacts) -> Option<String> {
    let bounded =
        one.budget != Budget::Unlimited || one.window.is_some() || one.native_limit.is_some();
    (!bounded).then(|| {
        format!(
            "subscription `{}` retries without a bound: set max_deliveries, retry.window or both",
            one.name
        )
    })
}

fn discards(one: &SubscriptionFacts) -> Option<String> {
    let configured = Destinations {
        dead_letter: one.dead_letter.is_some(),
        invalid_message: one.invalid_message.is_some(),
    };
    let lost: Vec<&str> = [Reason::Unacceptable, Reason::DeliveryError, Reason::None]
        .into_iter()
        .filter(|reason| configured.choose(*reason).is_none())
        .map(Reason::label)
        .collect();
    (!lost.is_empty()).then(|| {
        format!(
            "subscription `{}` has no dead_letter destination: messages rejected as {} are discarded",
            one.name,
            lost.join(", ")
        )
    })
}

fn no_backoff(one: &SubscriptionFacts) -> Option<String> {
    let Budget::Deliveries(budget) = one.budget else { return None };
    one.backoff.is_zero().then(|| {
        format!(
            "subscription `{}` spends max_deliveries = {budget} without backoff, which hammers whatever is failing: set retry.backoff",
            one.name
        )
    })
}

fn marks_expire_early(one: &SubscriptionFacts) -> Option<String> {
    let ttl = one.deduplicate_ttl?;
    let redelivery = one.window.map(|window| window.saturating_add(one.max_backoff));
    let needed = redelivery.max(one.retention).filter(|needed| ttl < *needed)?;
    Some(format!(
        "subscription `{}` forgets a message after deduplicate.ttl = {} s, and it can come back for {} s: a late duplicate is handled again",
        one.name,
        ttl.as_secs(),
        needed.as_secs()
    ))
}

fn destinations(one: &SubscriptionFacts) -> impl Iterator<Item = (&'static str, &Address)> {
    let dead_letter = one.dead_letter.iter().map(|to| ("dead_letter", to));
    dead_letter.chain(one.invalid_message.iter().map(|to| ("invalid_message", to)))
}

/// A message that is rejected repeatedly must not return to its first source (F-5).
fn loops(subscriptions: &[SubscriptionFacts]) -> Vec<Finding> {
    let mut seen: Vec<Vec<usize>> = Vec::new();
    let mut found = Vec::new();
    for start in 0..subscriptions.len() {
        let Some(chain) = chain_back_to(start, subscriptions) else { continue };
        let mut members = chain.clone();
        members.sort_unstable();
        if seen.contains(&members) {
            continue;
        }
        seen.push(members);
        found.extend(loop_finding(&chain, subscriptions));
    }
    found
}

fn loop_finding(chain: &[usize], subscriptions: &[SubscriptionFacts]) -> Option<Finding> {
    let links: Vec<String> = chain
        .iter()
        .filter_map(|index| subscriptions.get(*index))
        .map(|one| format!("`{}` (reads {})", one.name, one.source))
        .collect();
    let first = subscriptions.get(*chain.first()?)?;
    Some(Finding {
        rule: Rule::F5,
        severity: Severity::Error,
        subscription: first.name.clone(),
        text: format!(
            "rejected messages would circle: {} rejects back to {}",
            links.join(" rejects to "),
            first.source
        ),
    })
}

/// The shortest chain of rejection destinations from a subscription back to its own source.
fn chain_back_to(start: usize, subscriptions: &[SubscriptionFacts]) -> Option<Vec<usize>> {
    let goal = &subscriptions.get(start)?.source;
    let mut previous: HashMap<usize, usize> = HashMap::new();
    let mut queue = std::collections::VecDeque::from([start]);
    while let Some(at) = queue.pop_front() {
        for (_, to) in subscriptions.get(at).into_iter().flat_map(destinations) {
            if to == goal {
                return Some(trace(start, at, &previous));
            }
            for next in readers_of(to, subscriptions) {
                if next != start && !previous.contains_key(&next) {
                    previous.insert(next, at);
                    queue.push_back(next);
                }
            }
        }
    }
    None
}

fn readers_of<'a>(
    address: &'a Address,
    subscriptions: &'a [SubscriptionFacts],
) -> impl Iterator<Item = usize> + 'a {
    subscriptions.iter().enumerate().filter(|(_, one)| one.source == *address).map(|(i, _)| i)
}

fn trace(start: usize, end: usize, previous: &HashMap<usize, usize>) -> Vec<usize> {
    let mut chain = vec![end];
    let mut at = end;
    while at != start {
        let Some(before) = previous.get(&at) else { break };
        at = *before;
        chain.push(at);
    }
    chain.reverse();
    chain
}

#[cfg(test)]
#[path = "findings_tests.rs"]
mod tests;

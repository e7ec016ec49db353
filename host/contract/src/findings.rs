//! Findings: settings that probably don't do what their author wants. They are reported before any
//! message is received.
//!
//! All rules run, also if an earlier one found something. Only errors prevent a start.

use std::collections::HashMap;
use std::fmt;
use std::iter::successors;
use std::time::Duration;

use crate::policy::{Backoff, Budget, Jitter};

/// A source or destination. Two spellings of the same queue have the same address.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Address {
    /// The broker's key in the configuration, for example `sqs`.
    pub broker: &'static str,
    /// The canonical name.
    pub name: String,
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.broker, self.name)
    }
}

/// The rule behind a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Rule {
    /// `max_deliveries` is 0 or less than −1.
    F1 = 1,
    /// The broker's own limit applies before `max_deliveries`.
    F2 = 2,
    /// `max_deliveries` can't be enforced.
    F3 = 3,
    /// Messages may be retried forever.
    F4 = 4,
    /// A destination leads back to its source.
    F5 = 5,
    /// Messages are retried without a delay.
    F6 = 6,
    /// A duplicate may arrive after `deduplicate.ttl`, when the host has forgotten the message.
    F7 = 7,
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "F-{}", *self as u8)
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
    /// If messages would go in a loop, this says which of the subscription's destinations leads
    /// into the loop. It is an index into the list `dead_letter`, `invalid_message`,
    /// `publishes_to`, without the destinations that aren't configured.
    pub loop_start: Option<usize>,
}

/// The facts about a subscription that the rules check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubscriptionInfo {
    /// The subscription's name.
    pub name: String,
    /// The source.
    pub source: Address,
    /// A topic that copies its messages to the source.
    pub fed_by: Option<Address>,
    /// `reads_dead_letters`: whether the source holds dead letters.
    pub reads_dead_letters: bool,
    /// `max_deliveries`.
    pub budget: Budget,
    /// The number of its handlers.
    pub handlers: u32,
    /// The number of deliveries after which the broker's own dead-letter policy moves a message, if
    /// known.
    pub native_limit: Option<u32>,
    /// The number of deliveries after which other clients of the same source give up on a message,
    /// if known. The broker itself doesn't enforce this limit. RocketMQ has such a limit in its POP
    /// mode.
    pub advisory_limit: Option<u32>,
    /// Why the delivery count doesn't advance at this source, if it doesn't.
    pub uncounted_because: Option<String>,
    /// `retry.backoff`.
    pub backoff: Duration,
    /// `retry.max_backoff`.
    pub max_backoff: Duration,
    /// `retry.window`.
    pub window: Option<Duration>,
    /// How long one delivery can take: the handler's deadline and the lease's margin.
    pub lease: Duration,
    /// `dead_letter`, if it names a queue or topic.
    pub dead_letter: Option<Address>,
    /// `invalid_message`.
    pub invalid_message: Option<Address>,
    /// The destinations in its handler's `grants.publish`.
    pub publishes_to: Vec<Address>,
    /// `deduplicate.ttl`.
    pub deduplicate_ttl: Option<Duration>,
    /// How long the source keeps a message, if known.
    pub retention: Option<Duration>,
    /// Whether the broker hasn't been asked yet, but will report the source's retention.
    pub expects_retention: bool,
}

impl SubscriptionInfo {
    fn gets_messages_of(&self, destination: &Address) -> bool {
        self.source == *destination || self.fed_by.as_ref() == Some(destination)
    }
}

/// Returns all findings, sorted by subscription and rule. Loops come last.
#[must_use]
pub fn review(subscriptions: &[SubscriptionInfo]) -> Vec<Finding> {
    let mut findings: Vec<Finding> =
        subscriptions.iter().flat_map(|info| review_subscription(info, subscriptions)).collect();
    findings.extend(loops(subscriptions));
    findings
}

fn review_subscription(info: &SubscriptionInfo, all: &[SubscriptionInfo]) -> Vec<Finding> {
    let checks: [(Rule, Option<String>); 6] = [
        (Rule::F1, suspicious_budget(info)),
        (Rule::F2, native_limit_first(info).or_else(|| advisory_limit_passed(info))),
        (Rule::F3, budget_unenforceable(info, all)),
        (Rule::F4, unbounded(info)),
        (Rule::F6, no_backoff(info)),
        (Rule::F7, marks_expire_early(info)),
    ];

    checks
        .into_iter()
        .filter_map(|(rule, text)| {
            Some(Finding {
                rule,
                severity: Severity::Warning,
                text: text?,
                subscription: info.name.clone(),
                loop_start: None,
            })
        })
        .collect()
}

fn suspicious_budget(info: &SubscriptionInfo) -> Option<String> {
    let Budget::Suspicious(number) = info.budget else { return None };
    Some(format!(
        "subscription `{}` has max_deliveries = {number}, so its first deferral rejects; write -1 for no limit, or 1 for one delivery",
        info.name
    ))
}

/// Returns how many deliveries a message can need beyond `max_deliveries`. All handlers share the
/// message's delivery count. So one handler's quick retries can reach `max_deliveries` while the
/// other handlers still wait for their slower ones. Each of those handlers then needs one more
/// delivery (C-20).
fn extra_deliveries(info: &SubscriptionInfo) -> u32 {
    let has_retries = matches!(info.budget, Budget::Deliveries(2..));
    if has_retries { info.handlers.saturating_sub(1) } else { 0 }
}

fn native_limit_first(info: &SubscriptionInfo) -> Option<String> {
    let Budget::Deliveries(budget) = info.budget else { return None };
    let needed = budget.saturating_add(extra_deliveries(info));
    let limit = info.native_limit.filter(|limit| needed >= *limit)?;

    let advice = if needed == budget {
        format!("set max_deliveries below {limit}")
    } else {
        format!(
            "its {} handlers can need {needed} deliveries, so lower max_deliveries or raise the broker's limit above {needed}",
            info.handlers
        )
    };
    Some(format!(
        "subscription `{}` has max_deliveries = {budget} and its broker moves a message after {limit} deliveries: the effective limit is {limit}, and messages that the broker moves have no rejection metadata; {advice}",
        info.name
    ))
}

/// Warns if `max_deliveries` isn't below a limit that only other clients of the source apply.
fn advisory_limit_passed(info: &SubscriptionInfo) -> Option<String> {
    let Budget::Deliveries(budget) = info.budget else { return None };
    let limit = info.advisory_limit.filter(|limit| budget >= *limit)?;
    Some(format!(
        "subscription `{}` has max_deliveries = {budget}, and its source says {limit} deliveries at most: the broker does not act on that here, so the effective limit is {budget}, but other clients of the same source stop at {limit}; set max_deliveries below {limit} to have one limit",
        info.name
    ))
}

/// Why a subscription's `max_deliveries` can't be enforced (F-3). `None` if it can be enforced, or
/// isn't set.
#[must_use]
pub fn budget_unenforceable(info: &SubscriptionInfo, all: &[SubscriptionInfo]) -> Option<String> {
    let Budget::Deliveries(budget @ 2..) = info.budget else { return None };
    let reason = info.uncounted_because.clone().or_else(|| reads_dead_letters(info, all))?;
    Some(format!(
        "subscription `{}` has max_deliveries = {budget}, which can't be enforced: {reason}",
        info.name
    ))
}

/// If the subscription reads dead letters, explains why their delivery count doesn't advance.
fn reads_dead_letters(info: &SubscriptionInfo, all: &[SubscriptionInfo]) -> Option<String> {
    let named = all.iter().find(|other| destinations(other).any(|to| *to == info.source));
    match named {
        Some(other) => Some(format!(
            "its source is a rejection destination of `{}`, and a dead letter keeps its delivery count",
            other.name
        )),
        None => {
            info.reads_dead_letters.then(|| "a dead letter keeps its delivery count".to_owned())
        }
    }
}

fn unbounded(info: &SubscriptionInfo) -> Option<String> {
    let bounded = info.budget != Budget::Unlimited
        || info.window.is_some()
        || info.native_limit.is_some()
        || info.retention.is_some()
        || info.expects_retention;
    (!bounded).then(|| {
        format!(
            "subscription `{}` retries without a limit: set max_deliveries, retry.window or both",
            info.name
        )
    })
}

fn no_backoff(info: &SubscriptionInfo) -> Option<String> {
    let retries = max_deliveries(info) != Some(1);
    (retries && info.backoff.is_zero()).then(|| {
        format!(
            "subscription `{}` retries without backoff, which hammers whatever is failing: set retry.backoff",
            info.name
        )
    })
}

/// The number of deliveries after which the host or the broker stops, whichever is lower (C-15).
fn max_deliveries(info: &SubscriptionInfo) -> Option<u32> {
    let budget = match info.budget {
        Budget::Unlimited => None,
        Budget::Deliveries(2..) if info.uncounted_because.is_some() => None,
        Budget::Deliveries(max) => Some(max.saturating_add(extra_deliveries(info))),
        Budget::Suspicious(_) => Some(1),
    };
    [budget, info.native_limit].into_iter().flatten().min()
}

/// How long after its first delivery a message can come back. `None` if no setting limits the
/// retries.
fn redelivery_time(info: &SubscriptionInfo) -> Option<Duration> {
    let backoff = Backoff { base: info.backoff, max: info.max_backoff, jitter: Jitter::None };
    let by_budget = max_deliveries(info).map(|deliveries| {
        let delays = backoff.total(deliveries.saturating_sub(1));
        delays.saturating_add(info.lease.saturating_mul(deliveries))
    });
    let last_retry = info.max_backoff.saturating_add(info.lease);
    let by_window = info.window.map(|window| window.saturating_add(last_retry));

    [by_budget, by_window].into_iter().flatten().min()
}

fn marks_expire_early(info: &SubscriptionInfo) -> Option<String> {
    let ttl = info.deduplicate_ttl?;
    let needed = redelivery_time(info).max(info.retention).filter(|needed| ttl < *needed)?;
    Some(format!(
        "subscription `{}` forgets a message after deduplicate.ttl = {} s, and it can come back for {} s: a late duplicate is handled again; raise deduplicate.ttl",
        info.name,
        ttl.as_secs(),
        needed.as_secs()
    ))
}

fn destinations(info: &SubscriptionInfo) -> impl Iterator<Item = &Address> {
    info.dead_letter.iter().chain(&info.invalid_message)
}

/// Returns all destinations of a subscription, each with the verb that describes it in the error
/// about a loop.
fn exits(info: &SubscriptionInfo) -> impl Iterator<Item = (&'static str, &Address)> {
    let rejected = destinations(info).map(|to| ("rejects", to));
    rejected.chain(info.publishes_to.iter().map(|to| ("publishes", to)))
}

/// Returns one error for each loop, in which rejected or published messages lead back to the source
/// that they came from (F-5).
fn loops(subscriptions: &[SubscriptionInfo]) -> Vec<Finding> {
    let mut seen: Vec<Vec<usize>> = Vec::new();
    let mut findings = Vec::new();
    for start in 0..subscriptions.len() {
        let Some(chain) = chain_back_to(start, subscriptions) else { continue };
        let mut members = chain.clone();
        members.sort_unstable();
        if seen.contains(&members) {
            continue;
        }
        seen.push(members);
        findings.extend(loop_finding(&chain, subscriptions));
    }

    findings
}

fn loop_finding(chain: &[usize], subscriptions: &[SubscriptionInfo]) -> Option<Finding> {
    let members: Vec<_> = chain.iter().filter_map(|index| subscriptions.get(*index)).collect();
    let first = *members.first()?;
    let second = members.get(1).unwrap_or(&first);

    let mut links = Vec::new();
    let mut is_published = false;
    for (info, next) in members.iter().zip(members.iter().cycle().skip(1)) {
        let (verb, _) = exits(info).find(|(_, to)| next.gets_messages_of(to))?;
        is_published |= info.publishes_to.iter().any(|to| next.gets_messages_of(to));
        links.push(format!("`{}` (reads {}) {verb}", info.name, info.source));
    }

    let messages = if is_published { "published messages" } else { "rejected messages" };
    Some(Finding {
        rule: Rule::F5,
        severity: Severity::Error,
        subscription: first.name.clone(),
        text: format!(
            "{messages} would go in a loop: {} back to {}",
            links.join(" to "),
            first.source
        ),
        loop_start: exits(first).position(|(_, to)| second.gets_messages_of(to)),
    })
}

/// Finds the shortest loop through the subscription with the index `start`. Returns the indexes of
/// the subscriptions that a message would pass, beginning with `start`.
fn chain_back_to(start: usize, subscriptions: &[SubscriptionInfo]) -> Option<Vec<usize>> {
    let goal = subscriptions.get(start)?;
    let mut previous: HashMap<usize, usize> = HashMap::new();
    let mut queue = std::collections::VecDeque::from([start]);
    while let Some(at) = queue.pop_front() {
        for (_, to) in subscriptions.get(at).into_iter().flat_map(exits) {
            if goal.gets_messages_of(to) {
                let mut chain =
                    Vec::from_iter(successors(Some(at), |at| previous.get(at).copied()));
                chain.reverse();
                return Some(chain);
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
    subscriptions: &'a [SubscriptionInfo],
) -> impl Iterator<Item = usize> + 'a {
    let readers = subscriptions.iter().enumerate();
    readers.filter(|(_, info)| info.gets_messages_of(address)).map(|(index, _)| index)
}

#[cfg(test)]
#[path = "findings_tests.rs"]
mod tests;

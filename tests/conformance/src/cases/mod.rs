//! The cases of the conformance suite, for the rules in `docs/how-it-works/rules.md`.
//!
//! If a configuration lacks the feature that a case tests, the case checks the behaviour without
//! it.
//!
//! The body of a test message is a JSON command that tells the test handler what to do. This file
//! has the helpers that build those commands.

mod batches;
mod bindings;
mod budget;
mod copies;
mod copy_contents;
mod cost;
mod counting;
mod crashes;
mod deduplicating;
mod failing;
mod findings;
mod jobs;
mod moving;
mod ordering;
mod other_programs;
mod publishing;
mod quotas;
mod redriving;
mod rejecting;
mod retrying;
mod semantics;
mod service_limits;
mod settling;

use anyhow::Result;
use pumphouse_contract::copy::names::RESERVED;
use pumphouse_contract::lambda::sns_headers;
use pumphouse_contract::ports::{BoxFuture, Counter};
use pumphouse_contract::{Delivery, Headers, Message};
use serde_json::{Value, json};

use crate::fixture::{Fixture, ensure_eq};
use crate::host::Host;

/// The result of a successful trial.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verdict {
    /// The configuration follows the rule.
    Holds,
    /// The configuration lacks the feature, and behaves as documented without it.
    NotApplicable,
}

pub(crate) use Verdict::{Holds, NotApplicable};

/// A test of one statement of a rule.
#[derive(Clone, Copy)]
pub(crate) struct Case {
    pub(crate) rule: &'static str,
    /// Distinguishes the cases of a rule.
    pub(crate) name: &'static str,
    /// The statement that the case tests, as the table of results shows it.
    pub(crate) statement: &'static str,
    /// Why the case doesn't apply to some configurations. If this is `None`, it must apply to all.
    pub(crate) exemption: Option<&'static str>,
    pub(crate) run: fn(Fixture) -> BoxFuture<'static, Result<Verdict>>,
}

impl Case {
    /// The letter and the number of the rule, for sorting.
    fn sort_key(&self) -> (&'static str, u32) {
        let (letter, number) = self.rule.split_once('-').unwrap_or((self.rule, ""));
        (letter, number.parse().unwrap_or_default())
    }

    /// The first part of the names of the case's trials.
    pub(crate) fn title(&self) -> String {
        if self.name.is_empty() {
            return self.rule.to_owned();
        }
        format!("{} {}", self.rule, self.name)
    }
}

macro_rules! case {
    ($rule:literal, $name:literal, $run:expr, $statement:literal) => {
        $crate::cases::case!(@ $rule, $name, $run, $statement, None)
    };
    ($rule:literal, $name:literal, $run:expr, $statement:literal, unless = $exemption:literal) => {
        $crate::cases::case!(@ $rule, $name, $run, $statement, Some($exemption))
    };
    (@ $rule:literal, $name:literal, $run:expr, $statement:literal, $exemption:expr) => {
        $crate::cases::Case {
            rule: $rule,
            name: $name,
            statement: $statement,
            exemption: $exemption,
            run: |fixture| Box::pin($run(fixture)),
        }
    };
}
pub(crate) use case;

/// Returns all cases, sorted by rule.
pub(crate) fn all() -> Vec<Case> {
    let mut all = [
        batches::CASES,
        bindings::CASES,
        budget::CASES,
        copy_contents::CASES,
        copies::CASES,
        counting::CASES,
        deduplicating::CASES,
        failing::CASES,
        findings::CASES,
        cost::CASES,
        crashes::CASES,
        jobs::CASES,
        moving::CASES,
        ordering::CASES,
        other_programs::CASES,
        publishing::CASES,
        quotas::CASES,
        redriving::CASES,
        rejecting::CASES,
        retrying::CASES,
        semantics::CASES,
        service_limits::CASES,
        settling::CASES,
    ]
    .concat();
    all.sort_by_key(Case::sort_key);
    all
}

fn ack() -> Value {
    json!({ "do": "ack" })
}

fn defer() -> Value {
    json!({ "do": "defer" })
}

fn defer_ms(ms: u64) -> Value {
    json!({ "do": "defer", "ms": ms })
}

fn reject(reason: &str) -> Value {
    json!({ "do": "reject", "reason": reason, "text": "on purpose" })
}

/// Builds a command that runs the first step at delivery count 0, the second at count 1, and so on.
/// The last step also serves for all higher counts.
fn steps(steps: impl IntoIterator<Item = Value>) -> Value {
    json!({ "do": "sequence", "steps": steps.into_iter().collect::<Vec<_>>() })
}

/// Builds a command that defers while the delivery count is below `times`, and then acknowledges.
fn defer_then_ack(times: usize) -> Value {
    steps(std::iter::repeat_n(defer(), times).chain([ack()]))
}

fn is_exact(host: &Host) -> bool {
    host.capabilities().counter == Counter::Exact
}

/// Checks that each delivery count of a message is higher than the one before (C-1).
fn ensure_increasing(counts: &[u32]) -> Result<()> {
    let is_increasing = counts.is_sorted_by(|first, next| first < next);
    anyhow::ensure!(is_increasing, "counts must go up from delivery to delivery, saw {counts:?}");
    Ok(())
}

/// Checks the number of calls for a message (C-4), and its first count. Even an approximate counter
/// must be right here, because the test servers count exactly unless a delivery is lost.
fn ensure_calls(host: &Host, tag: &str, times: usize) -> Result<()> {
    let calls = host.calls.counts(tag);
    let check = ensure_eq(&format!("calls for {tag}, counts {calls:?}"), calls.len(), times);
    // A lost delivery can explain too few calls, because it raises the count. Accept that excuse
    // only if the message has reached its last delivery.
    let has_finished = calls.last().is_some_and(|count| *count as usize + 1 >= times);
    if has_finished && calls.len() < times {
        return host.check_count(&[tag], check);
    }
    check?;
    host.check_count(&[tag], ensure_eq("the first count", calls.first(), Some(&0)))
}

fn metadata<'a>(copy: &'a Delivery, name: &str) -> &'a str {
    copy.message.headers.text(name).unwrap_or_default()
}

/// Returns a message's headers sorted by name, without the metadata of a dead letter and without
/// the headers that come from SNS.
fn user_headers(message: &Message) -> Headers {
    let mut pairs: Vec<_> = message
        .headers
        .iter()
        .filter(|(name, _)| !RESERVED.contains(name) && !sns_headers::ALL.contains(name))
        .map(|(name, value)| (name.to_owned(), value.clone()))
        .collect();
    pairs.sort_by(|first, other| first.0.cmp(&other.0));
    pairs.into_iter().collect()
}

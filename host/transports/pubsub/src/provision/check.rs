//! Finds errors in a specification without calling Pub/Sub.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::{NativeDeadLetter, Provision, Pubsub, SinkSpec, SourceSpec, name};

/// The values that Pub/Sub accepts as `max_delivery_attempts`.
const ATTEMPTS: RangeInclusive<u32> = 5..=100;

/// The acknowledgement deadlines that Pub/Sub accepts, in seconds.
const ACK_DEADLINES: RangeInclusive<u64> = 10..=600;

/// The lengths that Pub/Sub accepts for ids.
const ID_LENGTHS: RangeInclusive<usize> = 3..=255;

/// The full names of a source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Plan {
    pub(crate) subscription: String,
    pub(crate) topic: Option<String>,
    /// Pub/Sub's own dead-letter policy.
    pub(crate) policy: Option<Policy>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Policy {
    /// The full name.
    pub(crate) topic: String,
    /// `max_delivery_attempts`.
    pub(crate) attempts: u32,
    /// The full name of the subscription to create if the topic has none.
    pub(crate) kept_by: String,
}

/// The full names of a sink.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Target {
    pub(crate) topic: String,
    pub(crate) kept_by: String,
}

/// # Errors
/// Lists every problem.
pub(crate) fn source(pubsub: &Pubsub, spec: &SourceSpec) -> Result<Plan, Vec<String>> {
    let subscription = pubsub.subscription(&spec.subscription);
    let topic = spec.topic.as_deref().map(|topic| pubsub.topic(topic));
    let policy = spec.native.as_ref().map(|native| policy(pubsub, native));
    let plan = Plan { subscription, topic, policy };
    let problems: Vec<String> = [
        misnamed("subscriptions", &plan.subscription),
        plan.topic.as_deref().and_then(|topic| misnamed("topics", topic)),
        (spec.provision == Provision::Create && plan.topic.is_none())
            .then(|| "it can't be made without a topic: set its topic".to_owned()),
        plan.policy.as_ref().and_then(|policy| misnamed("topics", &policy.topic)),
        plan.policy.as_ref().and_then(|policy| circle(plan.topic.as_deref(), policy)),
        spec.native.as_ref().and_then(attempts),
    ]
    .into_iter()
    .flatten()
    .chain(spec.native.iter().flat_map(empty_members))
    .collect();
    if problems.is_empty() { Ok(plan) } else { Err(problems) }
}

/// # Errors
/// Lists every problem.
pub(crate) fn sink(pubsub: &Pubsub, spec: &SinkSpec) -> Result<Target, Vec<String>> {
    let topic = pubsub.topic(&spec.topic);
    let kept_by = spec.subscription.as_deref().unwrap_or(name::id(&topic));
    let target = Target { kept_by: pubsub.subscription(kept_by), topic };
    let misnamed = [misnamed("topics", &target.topic), misnamed("subscriptions", &target.kept_by)];
    let problems: Vec<String> = misnamed.into_iter().flatten().collect();
    if problems.is_empty() { Ok(target) } else { Err(problems) }
}

fn policy(pubsub: &Pubsub, native: &NativeDeadLetter) -> Policy {
    let topic = pubsub.topic(&native.dead_letter);
    let kept_by = pubsub.subscription(name::id(&topic));
    Policy { topic, attempts: native.max_delivery_attempts, kept_by }
}

/// Converts a lease to whole seconds, rounded up, within the limits of Pub/Sub.
pub(crate) fn ack_deadline(lease: Duration) -> u64 {
    let whole = lease.as_secs().saturating_add(u64::from(lease.subsec_nanos() > 0));
    whole.clamp(*ACK_DEADLINES.start(), *ACK_DEADLINES.end())
}

fn misnamed(collection: &str, full: &str) -> Option<String> {
    let parts: Vec<&str> = full.split('/').collect();
    let fine = matches!(parts.as_slice(), ["projects", project, kind, id]
        if !project.is_empty() && *kind == collection && is_id(id));
    (!fine).then(|| {
        format!(
            "{full} is no name: use an id of 3 to 255 letters, digits and -_.~+% that begins with a letter and not \
             with goog, or projects/PROJECT/{collection}/ID"
        )
    })
}

fn is_id(id: &str) -> bool {
    ID_LENGTHS.contains(&id.len())
        && id.starts_with(|first: char| first.is_ascii_alphabetic())
        && !id.starts_with("goog")
        && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.~+%".contains(&byte))
}

fn circle(topic: Option<&str>, policy: &Policy) -> Option<String> {
    (topic == Some(policy.topic.as_str()))
        .then(|| "the dead-letter topic of its policy is its own topic: use another".to_owned())
}

fn attempts(native: &NativeDeadLetter) -> Option<String> {
    let attempts = native.max_delivery_attempts;
    (!ATTEMPTS.contains(&attempts))
        .then(|| format!("max_delivery_attempts {attempts} is not allowed: use 5 to 100"))
}

fn empty_members(native: &NativeDeadLetter) -> impl Iterator<Item = String> {
    let members = [
        ("publisher_member", &native.publisher_member),
        ("subscriber_member", &native.subscriber_member),
    ];
    members.into_iter().filter(|(_, member)| is_empty(member.as_deref())).map(|(key, _)| {
        format!("{key} is empty: name a member such as serviceAccount:NAME, or leave it out for the project's own")
    })
}

fn is_empty(member: Option<&str>) -> bool {
    member.is_some_and(|member| member.trim().is_empty())
}

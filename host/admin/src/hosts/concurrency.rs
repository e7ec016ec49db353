//! Says how many messages of a subscription a host handles at a time, and why no more.

use pumphouse_contract::concurrency::{FoundConcurrency, HeldBy, START, Trouble};
use pumphouse_contract::ports::EffectiveConcurrency;

/// The fields of the status.
#[derive(Default)]
pub(super) struct Concurrency {
    pub(super) messages: Option<usize>,
    pub(super) limited_by: Option<String>,
    pub(super) held_by: Option<String>,
}

impl Concurrency {
    /// `found` is the highest number that a host has found. `is_busy` says whether messages wait,
    /// next to this many in progress on one host.
    pub(super) fn new(
        configured: &EffectiveConcurrency,
        found: Option<FoundConcurrency>,
        is_busy: impl Fn(usize) -> bool,
    ) -> Self {
        let EffectiveConcurrency { max_messages, is_fixed, limited_by } = configured;
        let first = (!is_fixed).then_some(FoundConcurrency { limit: START, held_by: None });

        match found.or(first) {
            Some(FoundConcurrency { limit, held_by })
                if limit < *max_messages || (limit == *max_messages && held_by.is_none()) =>
            {
                let held_by = held_by.map(|it| explain(it).to_owned());
                Self { messages: Some(limit), limited_by: None, held_by }
            }
            Some(_) | None => {
                let is_own_limit = limited_by.is_none() && is_busy(*max_messages);
                let held_by = is_own_limit.then(|| "the configuration fixes it".to_owned());
                Self { messages: Some(*max_messages), limited_by: limited_by.clone(), held_by }
            }
        }
    }
}

fn explain(held_by: HeldBy) -> &'static str {
    match held_by {
        HeldBy::Limit => "it shares a limit of its tenant or handler with other subscriptions",
        HeldBy::Rate => "its calls wait for messages_rate",
        HeldBy::Processors => "its calls wait for a processor, an instance or memory",
        HeldBy::SlowerCalls => "more calls at a time make each one slower",
        HeldBy::Trouble(Trouble::Failure) => "its calls or their requests have failed",
        HeldBy::Trouble(Trouble::Throttling) => "a server has asked it to slow down",
    }
}

//! Batches: calls that have several messages (B-1 to B-8).
//!
//! To the sandbox, a message that runs alone is a batch of one.

use std::time::Duration;

use crate::concurrency::START;
use crate::{CallReport, CallUsage, Fault, FaultKind, Outcome};

/// The maximum of `batch.size`.
pub const MAX_BATCH_SIZE: usize = 1_000;
/// The maximum size of a batch. A message that would exceed it starts the next batch instead.
pub const MAX_BATCH_BYTES: usize = 4 << 20;

/// A subscription's `batch`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchSettings {
    /// The maximum number of messages of one call.
    pub size: usize,
    /// How long the first message of a batch waits for others.
    pub wait: Duration,
}

/// The maximum number of messages in one call of a subscription with this `batch`.
#[must_use]
pub fn messages_per_call(batch: Option<BatchSettings>) -> usize {
    batch.map_or(1, |batch| batch.size)
}

/// The maximum number of concurrent calls of a subscription with this `batch` and `concurrency`.
///
/// `concurrency` counts messages, so 400 with batches of 10 allows 40 calls. The result is at least
/// 16, unless `concurrency` is lower. The limit matters after a batch has failed, because each of
/// its messages then needs a separate call. Those calls would otherwise all start together, and
/// need a sandbox instance each.
#[must_use]
pub fn max_calls(batch: Option<BatchSettings>, concurrency: usize) -> usize {
    concurrency.div_ceil(messages_per_call(batch)).max(START).min(concurrency)
}

/// The result of a call, with one outcome for each message of its [`Batch`](crate::ports::Batch).
pub type BatchReport = CallReport<Vec<Outcome>>;

impl From<CallReport> for BatchReport {
    fn from(report: CallReport) -> Self {
        report.map_result(|result| result.map(|outcome| vec![outcome]))
    }
}

impl BatchReport {
    /// The outcomes. Empty if the call has failed.
    #[must_use]
    pub fn outcomes(&self) -> &[Outcome] {
        self.result.as_deref().unwrap_or_default()
    }

    /// Whether the handler has acknowledged at least one message.
    #[must_use]
    pub fn has_ack(&self) -> bool {
        self.outcomes().contains(&Outcome::Ack)
    }

    /// Whether the handler has acknowledged every message.
    #[must_use]
    pub fn has_only_acks(&self) -> bool {
        self.result.is_ok() && self.outcomes().iter().all(|outcome| *outcome == Outcome::Ack)
    }

    /// Whether the call has failed, or has deferred a message.
    #[must_use]
    pub fn needs_retry(&self) -> bool {
        self.result.is_err() || self.outcomes().iter().any(Outcome::is_deferral)
    }

    /// Whether the handler has deferred every message and asked for a hold. The cause is then
    /// outside the messages, for example an overloaded service.
    #[must_use]
    pub fn defers_all_for_hold(&self) -> bool {
        self.hold.is_some()
            && self.result.is_ok()
            && self.outcomes().iter().all(Outcome::is_deferral)
    }

    /// Converts the report of a batch of one into the report of its only message.
    #[must_use]
    pub fn into_only(self) -> CallReport {
        self.map_result(|result| match <[_; 1]>::try_from(result?) {
            Ok([outcome]) => Ok(outcome),
            Err(outcomes) => Err(wrong_length(outcomes.len(), 1)),
        })
    }

    /// One report for each of the call's `messages`. Each has an equal share of the usage, and only
    /// the first has the lines that the handler logged.
    #[must_use]
    pub fn split(self, messages: usize) -> Vec<CallReport> {
        let mut results = Vec::new();
        let mut shared = self.map_result(|result| {
            results = match result.and_then(|outcomes| check_length(outcomes, messages)) {
                Ok(outcomes) => outcomes.into_iter().map(Ok).collect(),
                Err(fault) => vec![Err(fault); messages],
            };
            Ok(Outcome::Ack)
        });

        shared.usage = share_of(shared.usage, u32::try_from(messages).unwrap_or(u32::MAX).max(1));
        let report = |result| CallReport {
            result,
            output: std::mem::take(&mut shared.output),
            diagnosis: shared.diagnosis.clone(),
            ..shared
        };
        results.into_iter().map(report).collect()
    }
}

/// Accepts a handler's answer only if it has one outcome for each message (B-2).
///
/// # Errors
/// The list has another length.
pub fn check_length(outcomes: Vec<Outcome>, messages: usize) -> Result<Vec<Outcome>, Fault> {
    if outcomes.len() == messages {
        Ok(outcomes)
    } else {
        Err(wrong_length(outcomes.len(), messages))
    }
}

fn wrong_length(outcomes: usize, messages: usize) -> Fault {
    let detail = format!(
        "the handler's list of outcomes has the length {outcomes}, but its batch has the length \
         {messages}; return one outcome for each message"
    );
    Fault::new(FaultKind::InvalidResult, detail)
}

/// The fault of a batch whose transaction was rolled back, because the handler didn't acknowledge
/// every message (B-4).
#[must_use]
pub fn partial_transaction(outcomes: &[Outcome]) -> Fault {
    let others = outcomes.iter().filter(|outcome| **outcome != Outcome::Ack).count();
    let detail = format!(
        "the transaction was rolled back, because the handler didn't acknowledge {others} of its \
         {} messages",
        outcomes.len()
    );
    Fault::new(FaultKind::Error, detail)
}

/// Returns one message's equal share of a call's usage. The peak of memory can't be divided, so
/// each message gets the whole value.
fn share_of(usage: CallUsage, messages: u32) -> CallUsage {
    CallUsage {
        cpu: usage.cpu / messages,
        memory_peak: usage.memory_peak,
        instantiation: usage.instantiation / messages,
        host_calls: usage.host_calls / u64::from(messages),
        bytes_in: usage.bytes_in / u64::from(messages),
        bytes_out: usage.bytes_out / u64::from(messages),
        requests: usage.requests / u64::from(messages),
        sent_bytes: usage.sent_bytes / u64::from(messages),
        has_written: usage.has_written,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(outcomes: Vec<Outcome>) -> BatchReport {
        CallReport::outcome(Outcome::Ack).map_result(|_| Ok(outcomes))
    }

    #[test]
    fn b_2_a_list_of_the_wrong_length_acknowledges_no_message() {
        for length in [0, 1, 3] {
            let reports = answer(vec![Outcome::Ack; length]).split(2);
            let faults = reports.iter().map(|report| report.result.as_ref().unwrap_err().kind);
            assert_eq!(Vec::from_iter(faults), [FaultKind::InvalidResult; 2]);
        }
        assert!(answer(vec![Outcome::Ack; 2]).into_only().result.is_err());
    }

    #[test]
    fn batches_allow_as_many_calls_as_a_subscription_without_them_or_one_for_each_batch() {
        let batch = |size| Some(BatchSettings { size, wait: Duration::ZERO });
        assert_eq!(max_calls(batch(100), 400), 16);
        assert_eq!(max_calls(batch(10), 400), 40);
        assert_eq!(max_calls(batch(2), 4), 4);
        assert_eq!(max_calls(None, 400), 400);
    }
}

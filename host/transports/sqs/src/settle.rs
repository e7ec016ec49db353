//! Settles deliveries in batches. Each entry of a batch can fail separately.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use aws_sdk_sqs::Client;
use aws_sdk_sqs::types::{
    BatchResultErrorEntry, ChangeMessageVisibilityBatchRequestEntry, DeleteMessageBatchRequestEntry,
};
use futures_util::future::{join, join_all};
use pumphouse_contract::ports::{Action, SettleError, SettleFailure, Settlement};
use pumphouse_contract::{Clock, Mono};

use pumphouse_transport::ErrorKind;

use crate::calls::{Fault, bounded, classify, said};
use crate::receipt;
use crate::source::{BATCH, LONGEST_LEASE, at_most, whole_seconds};

/// The time a request takes to reach SQS, which checks the 12 hours on arrival.
const TRAVEL: Duration = Duration::from_secs(1);

pub(crate) struct Settler {
    pub(crate) client: Client,
    pub(crate) url: String,
    pub(crate) limit: Duration,
    pub(crate) clock: Arc<dyn Clock>,
}

type Refusal = (SettleFailure, String);

/// The entries that were not settled, by their position in the batch.
type Refusals = HashMap<usize, Refusal>;

/// The position in the batch, and the receipt handle.
type Entry<'a> = (usize, &'a str);

impl Settler {
    /// Returns the results in the order of the batch.
    pub(crate) async fn settle(&self, batch: Vec<Settlement>) -> Vec<Result<(), SettleError>> {
        let mut refusals = self.ask(&batch).await;
        let one = |(at, settlement)| match refusals.remove(&at) {
            None => Ok(()),
            Some((failure, text)) => Err(SettleError { settlement, failure, text }),
        };
        batch.into_iter().enumerate().map(one).collect()
    }

    async fn ask(&self, batch: &[Settlement]) -> Refusals {
        let now = self.clock.mono();
        let (mut acks, mut releases, mut refusals) = (Vec::new(), Vec::new(), Refusals::new());
        for (at, settlement) in batch.iter().enumerate() {
            match (receipt::open(&settlement.receipt), settlement.action) {
                (Some((_, handle)), Action::Ack) => acks.push((at, handle)),
                (Some((received, handle)), Action::Release(after)) => {
                    releases.push(((at, handle), visible_in(after, received, now)));
                }
                (None, _) => {
                    refusals
                        .insert(at, (SettleFailure::Refused, "the receipt is not of SQS".into()));
                }
            }
        }
        let deletes = join_all(acks.chunks(BATCH).map(|chunk| self.delete(chunk)));
        let changes = join_all(releases.chunks(BATCH).map(|chunk| self.change(chunk)));
        let (deletes, changes) = join(deletes, changes).await;
        refusals.extend(deletes.into_iter().chain(changes).flatten());
        refusals
    }

    async fn delete(&self, batch: &[Entry<'_>]) -> Refusals {
        let entries: Result<Vec<_>, _> = batch.iter().map(|entry| delete_entry(*entry)).collect();
        let positions = positions(batch.iter());
        let call = self
            .client
            .delete_message_batch()
            .queue_url(&self.url)
            .set_entries(entries.ok())
            .send();
        match bounded(self.limit, call).await {
            Ok(answer) => {
                let done = answer.successful.iter().map(|entry| entry.id.as_str());
                refusals(&positions, done, &answer.failed)
            }
            Err(fault) => all(&positions, &fault),
        }
    }

    async fn change(&self, batch: &[(Entry<'_>, u64)]) -> Refusals {
        let entries: Result<Vec<_>, _> =
            batch.iter().map(|(entry, seconds)| change_entry(*entry, *seconds)).collect();
        let positions = positions(batch.iter().map(|(entry, _)| entry));
        let call = self
            .client
            .change_message_visibility_batch()
            .queue_url(&self.url)
            .set_entries(entries.ok())
            .send();
        match bounded(self.limit, call).await {
            Ok(answer) => {
                let done = answer.successful.iter().map(|entry| entry.id.as_str());
                refusals(&positions, done, &answer.failed)
            }
            Err(fault) => all(&positions, &fault),
        }
    }
}

fn delete_entry(
    (at, handle): Entry<'_>,
) -> Result<DeleteMessageBatchRequestEntry, aws_sdk_sqs::error::BuildError> {
    DeleteMessageBatchRequestEntry::builder().id(at.to_string()).receipt_handle(handle).build()
}

fn change_entry(
    (at, handle): Entry<'_>,
    seconds: u64,
) -> Result<ChangeMessageVisibilityBatchRequestEntry, aws_sdk_sqs::error::BuildError> {
    ChangeMessageVisibilityBatchRequestEntry::builder()
        .id(at.to_string())
        .receipt_handle(handle)
        .visibility_timeout(at_most(seconds))
        .build()
}

fn positions<'a>(entries: impl Iterator<Item = &'a Entry<'a>>) -> Vec<usize> {
    entries.map(|(at, _)| *at).collect()
}

/// The delay in whole seconds, rounded up, but no more than remains of the 12 hours after the receive.
fn visible_in(after: Duration, received: Mono, now: Mono) -> u64 {
    let gone = now.since(received).saturating_add(TRAVEL);
    let left = LONGEST_LEASE.as_secs().saturating_sub(whole_seconds(gone));
    whole_seconds(after).min(left)
}

/// Collects the failed entries. Those that the response doesn't mention are retried.
fn refusals<'a>(
    asked: &[usize],
    done: impl Iterator<Item = &'a str>,
    failed: &[BatchResultErrorEntry],
) -> Refusals {
    let position = |id: &str| id.parse::<usize>().ok();
    let unmentioned = "the answer does not mention the entry";
    let mut refusals: Refusals =
        asked.iter().map(|at| (*at, (SettleFailure::Retry, unmentioned.to_owned()))).collect();
    for at in done.filter_map(position) {
        refusals.remove(&at);
    }
    for entry in failed {
        let Some(refusal) = position(entry.id()).and_then(|at| refusals.get_mut(&at)) else {
            continue;
        };
        *refusal = refusal_of(entry);
    }
    refusals
}

fn refusal_of(entry: &BatchResultErrorEntry) -> Refusal {
    let message = entry.message().unwrap_or_default();
    let failure = match classify(entry.code(), message) {
        ErrorKind::Refused if !entry.sender_fault() => SettleFailure::Retry,
        kind => kind.settle_failure(),
    };
    (failure, said(entry.code(), message))
}

/// If the whole request fails, every entry fails.
fn all(asked: &[usize], fault: &Fault) -> Refusals {
    asked.iter().map(|at| (*at, (fault.kind.settle_failure(), fault.text.clone()))).collect()
}

#[cfg(test)]
#[path = "settle_tests.rs"]
mod tests;

//! Settles deliveries in batches: deletes their messages, or releases them by changing their
//! visibility timeout. Each entry of a batch can fail separately.

use std::collections::HashMap;
use std::time::Duration;

use aws_sdk_sqs::types::{
    BatchResultErrorEntry, ChangeMessageVisibilityBatchRequestEntry, DeleteMessageBatchRequestEntry,
};
use futures_util::future::{join, join_all};
use pumphouse_broker_common::{ErrorKind, ceil_seconds, saturating_i32};
use pumphouse_contract::Mono;
use pumphouse_contract::ports::{Action, SettleError, SettleFailure, Settlement};

use crate::Sqs;
use crate::calls::{CallError, call_aws, from_entry};
use crate::wire::receipt;

/// SQS's maximum number of messages per receive, and of entries per batch request.
pub(crate) const MAX_BATCH: usize = 10;

/// The maximum lease. SQS also never hides a message for longer than this after its receive.
pub(crate) const MAX_LEASE: Duration = Duration::from_secs(12 * 60 * 60);

/// The time that a request may take to reach SQS. A delay must stay this far below [`MAX_LEASE`],
/// because SQS checks that limit when the request arrives.
const LATENCY_MARGIN: Duration = Duration::from_secs(1);

/// Replaces a receipt handle in errors.
const REDACTED_HANDLE: &str = "[receipt handle]";

/// Why entries weren't settled, by their index in the batch. The index is also the entry's id.
type Failures = HashMap<usize, (SettleFailure, String)>;

pub(crate) struct Settler {
    pub(crate) sqs: Sqs,
    pub(crate) url: String,
}

impl Settler {
    /// Returns the results in the order of the batch.
    pub(crate) async fn settle(&self, batch: Vec<Settlement>) -> Vec<Result<(), SettleError>> {
        let now = self.sqs.clock.mono();
        let (mut acks, mut releases, mut failures) = (Vec::new(), Vec::new(), Failures::new());
        for (index, settlement) in batch.iter().enumerate() {
            match (receipt::decode(&settlement.receipt), settlement.action) {
                (Some((_, handle)), Action::Remove) => acks.push((index, handle)),
                (Some((received, handle)), Action::Release(delay)) => {
                    releases.push((index, handle, visibility_timeout(delay, received, now)));
                }
                (None, _) => {
                    failures.insert(index, (SettleFailure::Refused, "invalid receipt".into()));
                }
            }
        }
        let acks = join_all(acks.chunks(MAX_BATCH).map(|chunk| self.delete(chunk)));
        let releases =
            join_all(releases.chunks(MAX_BATCH).map(|chunk| self.change_visibility(chunk)));
        let (failed_acks, failed_releases) = join(acks, releases).await;
        failures.extend(failed_acks.into_iter().chain(failed_releases).flatten());

        let to_result = |(index, settlement)| match failures.remove(&index) {
            None => Ok(()),
            Some((failure, text)) => Err(to_error(settlement, failure, text)),
        };
        batch.into_iter().enumerate().map(to_result).collect()
    }

    async fn delete(&self, batch: &[(usize, &str)]) -> Failures {
        let indexes: Vec<_> = batch.iter().map(|(index, _)| *index).collect();
        let entries = batch.iter().map(|(index, handle)| {
            let entry = DeleteMessageBatchRequestEntry::builder().id(index.to_string());
            entry.receipt_handle(*handle).build().ok()
        });
        let request = self.sqs.client.delete_message_batch().queue_url(&self.url);
        let call = request.set_entries(entries.collect()).send();
        match call_aws(self.sqs.timeouts.settle, call).await {
            Ok(response) => {
                let successful = response.successful.iter().map(|entry| entry.id());
                collect_failures(&indexes, successful, &response.failed)
            }
            Err(error) => fail_all(&indexes, &error, "sqs:DeleteMessage"),
        }
    }

    async fn change_visibility(&self, batch: &[(usize, &str, u64)]) -> Failures {
        let indexes: Vec<_> = batch.iter().map(|(index, ..)| *index).collect();
        let entries = batch.iter().map(|(index, handle, seconds)| {
            let entry = ChangeMessageVisibilityBatchRequestEntry::builder().id(index.to_string());
            entry.receipt_handle(*handle).visibility_timeout(saturating_i32(*seconds)).build().ok()
        });
        let request = self.sqs.client.change_message_visibility_batch().queue_url(&self.url);
        let call = request.set_entries(entries.collect()).send();
        match call_aws(self.sqs.timeouts.settle, call).await {
            Ok(response) => {
                let successful = response.successful.iter().map(|entry| entry.id());
                collect_failures(&indexes, successful, &response.failed)
            }
            Err(error) => fail_all(&indexes, &error, "sqs:ChangeMessageVisibility"),
        }
    }
}

/// Builds the error for a failed settlement. Removes the receipt handle, which SQS quotes in some
/// errors, because the text is logged.
fn to_error(settlement: Settlement, failure: SettleFailure, text: String) -> SettleError {
    let text = match receipt::decode(&settlement.receipt) {
        Some((_, handle)) if !handle.is_empty() => text.replace(handle, REDACTED_HANDLE),
        Some(_) | None => text,
    };
    SettleError { settlement, failure, text }
}

/// The delay in whole seconds, rounded up. It is shortened if it would end more than 12 hours after
/// the receive.
fn visibility_timeout(delay: Duration, received: Mono, now: Mono) -> u64 {
    let elapsed = now.since(received).saturating_add(LATENCY_MARGIN);
    let remaining = MAX_LEASE.as_secs().saturating_sub(ceil_seconds(elapsed));
    ceil_seconds(delay).min(remaining)
}

/// Collects the failed entries. An entry that the response doesn't mention counts as a retryable
/// failure.
fn collect_failures<'a>(
    indexes: &[usize],
    successful: impl Iterator<Item = &'a str>,
    failed: &[BatchResultErrorEntry],
) -> Failures {
    let parse_id = |id: &str| id.parse::<usize>().ok();
    let unmentioned = "the response does not mention the entry";
    let mut failures: Failures = indexes
        .iter()
        .map(|index| (*index, (SettleFailure::Retry, unmentioned.to_owned())))
        .collect();
    for index in successful.filter_map(parse_id) {
        failures.remove(&index);
    }
    for entry in failed {
        let Some(failure) = parse_id(entry.id()).and_then(|index| failures.get_mut(&index)) else {
            continue;
        };
        let error = from_entry(entry);
        *failure = (error.kind.settle_failure(), error.text);
    }
    failures
}

/// If the whole request fails, every entry fails.
fn fail_all(indexes: &[usize], error: &CallError, permission: &str) -> Failures {
    let failure = error.kind.settle_failure();
    let text = match error.kind {
        ErrorKind::Denied => format!("the host needs the permission {permission}: {}", error.text),
        _ => error.text.clone(),
    };
    indexes.iter().map(|index| (*index, (failure, text.clone()))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(id: &str, code: &str, message: &str, is_sender_fault: bool) -> BatchResultErrorEntry {
        let entry = BatchResultErrorEntry::builder().id(id).code(code).message(message);
        entry.sender_fault(is_sender_fault).build().expect("an entry")
    }

    #[test]
    fn each_entry_of_a_response_is_classified() {
        let entries = [
            failed("1", "InternalError", "", false),
            failed("2", "ReceiptHandleIsInvalid", "", true),
            failed("3", "InvalidParameterValue", "The receipt handle has expired", true),
            failed("4", "InvalidParameterValue", "no good", true),
            failed("5", "RequestThrottled", "", true),
            failed("6", "Odd", "", false),
            failed("99", "Odd", "", false),
            failed("odd", "Odd", "", false),
        ];
        let indexes: Vec<usize> = (0..8).collect();
        let found = collect_failures(&indexes, ["0"].into_iter(), &entries);
        let kinds: Vec<_> =
            indexes.iter().map(|index| found.get(index).map(|(kind, _)| *kind)).collect();
        let expected = [
            None,
            Some(SettleFailure::Retry),
            Some(SettleFailure::Gone),
            Some(SettleFailure::Gone),
            Some(SettleFailure::Refused),
            Some(SettleFailure::Retry),
            Some(SettleFailure::Retry),
            Some(SettleFailure::Retry),
        ];
        assert_eq!(kinds, expected);
        assert_eq!(
            found.get(&4).map(|(_, text)| text.as_str()),
            Some("InvalidParameterValue: no good")
        );
    }

    #[test]
    fn a_delay_ends_within_twelve_hours_of_the_receive() {
        let time = |seconds| Mono(Duration::from_secs(seconds));
        let hours = Duration::from_secs(43_200);
        assert_eq!(visibility_timeout(Duration::ZERO, time(0), time(5)), 0);
        assert_eq!(visibility_timeout(Duration::from_millis(1), time(0), time(5)), 1);
        assert_eq!(visibility_timeout(Duration::from_secs(900), time(0), time(5)), 900);
        assert_eq!(visibility_timeout(hours, time(100), time(105)), 43_194);
        assert_eq!(visibility_timeout(Duration::MAX, time(0), time(50_000)), 0);
    }
}

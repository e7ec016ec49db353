//! Acknowledges and releases messages in batches. Each message of a batch can fail separately.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures_util::future::{join, join_all};
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{
    AcknowledgeRequest, ModifyAckDeadlineRequest,
};
use pumphouse_broker_common::{ceil_seconds, saturating_i32};
use pumphouse_contract::Receipt;
use pumphouse_contract::ports::{Action, SettleError, SettleFailure, Settlement};
use tonic_types::StatusExt;

use crate::Pubsub;
use crate::calls::{CallError, call_grpc};

/// The maximum number of messages per settlement request.
pub(crate) const MAX_BATCH: usize = 1_000;

/// The maximum size of the ack ids in a request. Pub/Sub allows 512 KiB for the whole request. An
/// id has about 200 bytes, and more with exactly-once delivery.
const MAX_BATCH_BYTES: usize = 480 * 1_024;

/// The bytes that the encoding adds to each id.
const ID_OVERHEAD: usize = 4;

/// Pub/Sub's maximum delay and lease extension.
pub(crate) const MAX_DELAY: Duration = Duration::from_secs(600);

/// The minimum delay of a release on an ordered subscription. It is there for Google's emulator,
/// which would deliver the key's next message first after a release without a delay. The host
/// treats Pub/Sub and the emulator alike here, so the minimum applies to both.
const MIN_ORDERED_DELAY: Duration = Duration::from_secs(1);

/// The reason that an exactly-once subscription gives for an ack id whose lease has ended.
const INVALID_ACK_ID: &str = "PERMANENT_FAILURE_INVALID_ACK_ID";

/// The prefix of errors that a retry can't fix.
const PERMANENT_PREFIX: &str = "PERMANENT_FAILURE_";

#[derive(Clone)]
pub(crate) struct Settler {
    pub(crate) pubsub: Pubsub,
    /// The subscription's full name.
    pub(crate) subscription: String,
}

pub(crate) type Failure = (SettleFailure, String);

impl Settler {
    /// Returns the results in the order of the batch.
    pub(crate) async fn settle(&self, batch: Vec<Settlement>) -> Vec<Result<(), SettleError>> {
        let (mut acks, mut releases) = (Vec::new(), BTreeMap::<u64, Vec<&Receipt>>::new());
        for Settlement { receipt, action } in &batch {
            match *action {
                Action::Remove => acks.push(receipt),
                Action::Release(delay) => {
                    releases.entry(delay_seconds(delay)).or_default().push(receipt)
                }
            }
        }
        let acks = join_all(split_batch(acks).into_iter().map(|part| self.acknowledge(part)));
        let releases = join_all(releases.into_iter().flat_map(|(seconds, receipts)| {
            split_batch(receipts)
                .into_iter()
                .map(move |part| self.modify_ack_deadline(ack_ids(&part), seconds))
        }));
        let (acks, releases) = join(acks, releases).await;
        let failures: HashMap<String, Failure> =
            acks.into_iter().chain(releases).flatten().collect();
        if failures.is_empty() {
            return batch.iter().map(|_| Ok(())).collect();
        }
        let to_result = |settlement: Settlement| {
            let failure = failures.get(&*settlement.receipt.as_text()).cloned();
            match failure {
                None => Ok(()),
                Some((failure, text)) => Err(SettleError { settlement, failure, text }),
            }
        };
        batch.into_iter().map(to_result).collect()
    }

    /// Returns the failures, by ack id.
    async fn acknowledge(&self, receipts: Vec<&Receipt>) -> HashMap<String, Failure> {
        let call = async {
            let subscription = self.subscription.clone();
            let message = AcknowledgeRequest { subscription, ack_ids: ack_ids(&receipts) };
            let request =
                self.pubsub.request(message, ("subscription", &self.subscription)).await?;
            call_grpc(self.pubsub.timeouts.settle, self.pubsub.settle_client().acknowledge(request))
                .await
        };
        // The list of ids has moved into the request. Errors are rare, so build it again after an
        // error, instead of cloning it every time.
        call.await
            .err()
            .map_or_else(HashMap::new, |error| collect_failures(&ack_ids(&receipts), error))
    }

    /// Makes the messages available again after `seconds`, with one request that lists them in this
    /// order. 0 releases them immediately. Returns the failures, by ack id.
    pub(crate) async fn modify_ack_deadline(
        &self,
        ids: Vec<String>,
        seconds: u64,
    ) -> HashMap<String, Failure> {
        let call = async {
            let message = ModifyAckDeadlineRequest {
                subscription: self.subscription.clone(),
                ack_ids: ids.clone(),
                ack_deadline_seconds: saturating_i32(seconds),
            };
            let request =
                self.pubsub.request(message, ("subscription", &self.subscription)).await?;
            let mut client = self.pubsub.settle_client();
            call_grpc(self.pubsub.timeouts.settle, client.modify_ack_deadline(request)).await
        };
        call.await.err().map_or_else(HashMap::new, |error| collect_failures(&ids, error))
    }
}

/// Splits receipts into as few requests as possible, without changing their order.
fn split_batch(receipts: Vec<&Receipt>) -> Vec<Vec<&Receipt>> {
    let (mut parts, mut bytes) = (Vec::<Vec<&Receipt>>::new(), 0);
    for receipt in receipts {
        let size = receipt.0.len() + ID_OVERHEAD;
        match parts.last_mut() {
            Some(part) if part.len() < MAX_BATCH && bytes + size <= MAX_BATCH_BYTES => {
                bytes += size;
                part.push(receipt);
            }
            _ => {
                bytes = size;
                parts.push(vec![receipt]);
            }
        }
    }
    parts
}

fn ack_ids(receipts: &[&Receipt]) -> Vec<String> {
    receipts.iter().copied().map(ack_id).collect()
}

pub(crate) fn ack_id(receipt: &Receipt) -> String {
    receipt.as_text().into_owned()
}

/// Rounds up to whole seconds, up to Pub/Sub's maximum.
pub(crate) fn delay_seconds(delay: Duration) -> u64 {
    ceil_seconds(delay).min(MAX_DELAY.as_secs())
}

/// Returns the failures of a request, by ack id. If the error's details name some of the ids, the
/// other messages were settled. Otherwise all have failed.
fn collect_failures(ids: &[String], error: CallError) -> HashMap<String, Failure> {
    let details = error.status.as_ref().and_then(|status| status.get_details_error_info());
    if let Some(info) = details.filter(|info| ids.iter().any(|id| info.metadata.contains_key(id))) {
        return info
            .metadata
            .into_iter()
            .filter(|(id, _)| ids.contains(id))
            .map(|(id, reason)| (id, (classify_reason(&reason), reason)))
            .collect();
    }
    let failure = error.kind.settle_failure();
    ids.iter().map(|id| (id.clone(), (failure, error.text.clone()))).collect()
}

fn classify_reason(reason: &str) -> SettleFailure {
    match reason {
        INVALID_ACK_ID => SettleFailure::Gone,
        _ if reason.starts_with(PERMANENT_PREFIX) => SettleFailure::Refused,
        _ => SettleFailure::Retry,
    }
}

/// Applies [`MIN_ORDERED_DELAY`] to a release on an ordered subscription.
pub(crate) fn with_min_delay(settlement: Settlement) -> Settlement {
    let action = match settlement.action {
        Action::Remove => Action::Remove,
        Action::Release(delay) => Action::Release(delay.max(MIN_ORDERED_DELAY)),
    };
    Settlement { action, ..settlement }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use tonic::{Code, Status};
    use tonic_types::{ErrorDetails, StatusExt};

    use super::*;
    use crate::calls::from_status;

    fn texts(names: &[&str]) -> Vec<String> {
        names.iter().map(|&name| name.to_owned()).collect()
    }

    fn sizes(parts: &[Vec<&Receipt>]) -> Vec<usize> {
        parts.iter().map(Vec::len).collect()
    }

    /// The error of an exactly-once subscription.
    fn exactly_once_error(pairs: &[(&str, &str)]) -> CallError {
        let metadata: HashMap<String, String> =
            pairs.iter().map(|(id, reason)| ((*id).to_owned(), (*reason).to_owned())).collect();
        let details =
            ErrorDetails::with_error_info("EXACTLY_ONCE_ACKID_FAILURE", "pubsub", metadata);
        from_status(Status::with_error_details(Code::FailedPrecondition, "some failed", details))
    }

    /// A message that the error doesn't name, such as `done`, was settled.
    #[test]
    fn the_results_of_an_exactly_once_subscription_are_read_one_by_one() {
        let error = exactly_once_error(&[
            ("lost", "PERMANENT_FAILURE_INVALID_ACK_ID"),
            ("later", "TRANSIENT_FAILURE_SERVICE_UNAVAILABLE"),
            ("never", "PERMANENT_FAILURE_OTHER"),
            ("unasked", "PERMANENT_FAILURE_INVALID_ACK_ID"),
        ]);
        let failures = collect_failures(&texts(&["done", "lost", "later", "never"]), error);
        let kinds: HashMap<_, _> =
            failures.iter().map(|(id, (failure, _))| (id.as_str(), *failure)).collect();
        assert_eq!(
            kinds,
            [
                ("lost", SettleFailure::Gone),
                ("later", SettleFailure::Retry),
                ("never", SettleFailure::Refused)
            ]
            .into()
        );
        assert!(failures.get("lost").is_some_and(|(_, text)| text.contains("INVALID_ACK_ID")));
    }

    #[test]
    fn a_failed_request_fails_every_entry() {
        for (code, failure) in [
            (Code::Unavailable, SettleFailure::Retry),
            (Code::DeadlineExceeded, SettleFailure::Retry),
            (Code::ResourceExhausted, SettleFailure::Retry),
            (Code::NotFound, SettleFailure::Gone),
            (Code::PermissionDenied, SettleFailure::Refused),
            (Code::InvalidArgument, SettleFailure::Refused),
        ] {
            let failures =
                collect_failures(&texts(&["a", "b"]), from_status(Status::new(code, "why")));
            let found: Vec<_> = ["a", "b"].map(|id| failures.get(id).map(|(it, _)| *it)).into();
            assert_eq!(found, [Some(failure); 2], "{code:?}");
        }
        let foreign = exactly_once_error(&[("another", "PERMANENT_FAILURE_INVALID_ACK_ID")]);
        assert_eq!(collect_failures(&texts(&["a"]), foreign).len(), 1);
    }

    #[test]
    fn batches_are_split_by_count_and_size_in_order() {
        assert!(split_batch(Vec::new()).is_empty());
        let short: Vec<Receipt> =
            (0..2_500).map(|index| Receipt::from(format!("id-{index}"))).collect();
        let by_count = split_batch(short.iter().collect());
        assert_eq!(sizes(&by_count), [1_000, 1_000, 500]);
        assert!(by_count.concat().into_iter().eq(&short));
        let long: Vec<Receipt> =
            (0..1_000).map(|index| Receipt::from(format!("{index:0>2000}"))).collect();
        let by_size = split_batch(long.iter().collect());
        let size = |part: &Vec<&Receipt>| {
            part.iter().map(|receipt| receipt.0.len() + ID_OVERHEAD).sum::<usize>()
        };
        assert!(by_size.len() > 1 && by_size.iter().all(|part| size(part) <= MAX_BATCH_BYTES));
        assert!(by_size.concat().into_iter().eq(&long));
        let huge = ["x".repeat(MAX_BATCH_BYTES + 1), "y".to_owned()].map(Receipt::from);
        assert_eq!(sizes(&split_batch(huge.iter().collect())), [1, 1]);
    }

    #[test]
    fn a_delay_is_rounded_up_to_seconds() {
        let cases =
            [(0, 0), (1, 1), (999, 1), (1_000, 1), (1_001, 2), (600_000, 600), (900_000, 600)];
        for (millis, expected) in cases {
            assert_eq!(delay_seconds(Duration::from_millis(millis)), expected, "{millis}");
        }
    }
}

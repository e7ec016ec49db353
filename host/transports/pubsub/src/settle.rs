//! Settles deliveries in batches. Each message of a batch can fail separately.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures_util::future::{join, join_all};
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{
    AcknowledgeRequest, ModifyAckDeadlineRequest,
};
use pumphouse_contract::Receipt;
use pumphouse_contract::ports::{Action, SettleError, SettleFailure, Settlement};
use tonic_types::StatusExt;

use crate::Pubsub;
use crate::calls::{Fault, bounded};

/// The maximum number of messages per settlement request.
pub(crate) const BATCH: usize = 1_000;

/// The maximum size of the ack ids in a request. Pub/Sub allows 512 KiB for the whole request. An id has about 200
/// bytes, and more with exactly-once delivery.
const BATCH_BYTES: usize = 480 * 1_024;

/// The bytes that the encoding adds to each id.
const ID_FRAME: usize = 4;

/// Pub/Sub's maximum delay and lease extension.
pub(crate) const LONGEST_DELAY: Duration = Duration::from_secs(600);

/// The error of an exactly-once subscription if the lease has ended.
const LOST: &str = "PERMANENT_FAILURE_INVALID_ACK_ID";

/// The prefix of errors that a retry can't fix.
const PERMANENT: &str = "PERMANENT_FAILURE_";

#[derive(Clone)]
pub(crate) struct Settler {
    pub(crate) pubsub: Pubsub,
    /// The full name.
    pub(crate) subscription: String,
}

pub(crate) type Refusal = (SettleFailure, String);

impl Settler {
    /// Returns the results in the order of the batch.
    pub(crate) async fn settle(&self, batch: Vec<Settlement>) -> Vec<Result<(), SettleError>> {
        let (mut acks, mut releases) = (Vec::new(), BTreeMap::<u64, Vec<&Receipt>>::new());
        for Settlement { receipt, action } in &batch {
            match *action {
                Action::Ack => acks.push(receipt),
                Action::Release(after) => releases.entry(seconds(after)).or_default().push(receipt),
            }
        }
        let acks = join_all(parts(acks).into_iter().map(|part| self.acknowledge(part)));
        let releases = join_all(releases.into_iter().flat_map(|(seconds, receipts)| {
            parts(receipts).into_iter().map(move |part| self.modify(ids(&part), seconds))
        }));
        let (acks, releases) = join(acks, releases).await;
        let refusals: HashMap<String, Refusal> =
            acks.into_iter().chain(releases).flatten().collect();
        if refusals.is_empty() {
            return batch.iter().map(|_| Ok(())).collect();
        }
        let one = |settlement: Settlement| {
            let refusal = refusals.get(&*settlement.receipt.as_text()).cloned();
            match refusal {
                None => Ok(()),
                Some((failure, text)) => Err(SettleError { settlement, failure, text }),
            }
        };
        batch.into_iter().map(one).collect()
    }

    /// Returns the messages that failed.
    async fn acknowledge(&self, receipts: Vec<&Receipt>) -> HashMap<String, Refusal> {
        let call = async {
            let subscription = self.subscription.clone();
            let message = AcknowledgeRequest { subscription, ack_ids: ids(&receipts) };
            let request =
                self.pubsub.request(message, ("subscription", &self.subscription)).await?;
            bounded(self.pubsub.timeouts.settle, self.pubsub.work().acknowledge(request)).await
        };
        // Errors are rare, so the ids are copied again only after one.
        call.await.err().map_or_else(HashMap::new, |fault| refusals(&ids(&receipts), fault))
    }

    /// Sets the delays of messages with one request, in this order. 0 releases them immediately. Returns the messages
    /// that failed.
    pub(crate) async fn modify(&self, ids: Vec<String>, seconds: u64) -> HashMap<String, Refusal> {
        let call = async {
            let message = ModifyAckDeadlineRequest {
                subscription: self.subscription.clone(),
                ack_ids: ids.clone(),
                ack_deadline_seconds: i32::try_from(seconds).unwrap_or(i32::MAX),
            };
            let request =
                self.pubsub.request(message, ("subscription", &self.subscription)).await?;
            let mut client = self.pubsub.work();
            bounded(self.pubsub.timeouts.settle, client.modify_ack_deadline(request)).await
        };
        call.await.err().map_or_else(HashMap::new, |fault| refusals(&ids, fault))
    }
}

/// Splits receipts into as few requests as possible, without changing their order.
fn parts(receipts: Vec<&Receipt>) -> Vec<Vec<&Receipt>> {
    let (mut parts, mut bytes) = (Vec::<Vec<&Receipt>>::new(), 0);
    for receipt in receipts {
        let size = receipt.0.len() + ID_FRAME;
        match parts.last_mut() {
            Some(part) if part.len() < BATCH && bytes + size <= BATCH_BYTES => {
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

fn ids(receipts: &[&Receipt]) -> Vec<String> {
    receipts.iter().copied().map(ack_id).collect()
}

pub(crate) fn ack_id(receipt: &Receipt) -> String {
    receipt.as_text().into_owned()
}

/// Rounds up to whole seconds, up to Pub/Sub's maximum.
pub(crate) fn seconds(after: Duration) -> u64 {
    let whole = after.as_secs().saturating_add(u64::from(after.subsec_nanos() > 0));
    whole.min(LONGEST_DELAY.as_secs())
}

/// Collects the messages that failed. If the response names some, the others were settled.
fn refusals(ids: &[String], fault: Fault) -> HashMap<String, Refusal> {
    let named = fault.status.as_ref().and_then(|status| status.get_details_error_info());
    if let Some(info) = named.filter(|info| ids.iter().any(|id| info.metadata.contains_key(id))) {
        return info
            .metadata
            .into_iter()
            .filter(|(id, _)| ids.contains(id))
            .map(|(id, why)| (id, (of_reason(&why), why)))
            .collect();
    }
    let failure = fault.kind.settle_failure();
    ids.iter().map(|id| (id.clone(), (failure, fault.text.clone()))).collect()
}

fn of_reason(why: &str) -> SettleFailure {
    match why {
        LOST => SettleFailure::Gone,
        _ if why.starts_with(PERMANENT) => SettleFailure::Refused,
        _ => SettleFailure::Retry,
    }
}

#[cfg(test)]
#[path = "settle_tests.rs"]
mod tests;

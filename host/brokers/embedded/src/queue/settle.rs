//! Receipts, and the two steps of a settlement: [`begin`], and then [`confirm`] or [`cancel`].
//!
//! The durable broker writes to the disk between the two steps.

use bytes::Bytes;
use pumphouse_contract::ports::{Action, SettleFailure, Settlement};
use pumphouse_contract::{Mono, Receipt};

use super::index::{Index, LeaseError, Sequence};
use crate::error::StorageError;
use crate::limits::MAX_DELAY;

/// The content of a receipt. It identifies one delivery of one message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DeliveryId {
    pub(crate) sequence: Sequence,
    pub(crate) count: u32,
}

impl DeliveryId {
    pub(crate) fn to_receipt(self, run_id: u32) -> Receipt {
        let Self { sequence, count } = self;
        let number = (u128::from(run_id) << 96) | (u128::from(count) << 64) | u128::from(sequence);
        Receipt(Bytes::copy_from_slice(&number.to_be_bytes()))
    }

    /// Fails if the receipt isn't from this run of the broker.
    pub(crate) fn from_receipt(receipt: &Receipt, run_id: u32) -> Result<Self, Failure> {
        match receipt.0.as_ref().try_into().map(u128::from_be_bytes) {
            Ok(number) if number >> 96 == u128::from(run_id) => {
                Ok(Self { sequence: number as u64, count: (number >> 64) as u32 })
            }
            _ => Err(Failure(SettleFailure::Gone, "the receipt is from another broker".into())),
        }
    }
}

/// Why a delivery can't be settled, with the error message.
#[derive(Debug, Clone)]
pub(crate) struct Failure(pub(crate) SettleFailure, pub(crate) String);

impl From<LeaseError> for Failure {
    fn from(error: LeaseError) -> Self {
        match error {
            LeaseError::Ended => Self(SettleFailure::Gone, error.to_string()),
            LeaseError::Settling => Self(SettleFailure::Retry, error.to_string()),
        }
    }
}

impl From<StorageError> for Failure {
    fn from(error: StorageError) -> Self {
        let kind = if error.is_full() { SettleFailure::Retry } else { SettleFailure::Refused };
        Self(kind, error.to_string())
    }
}

/// For a valid settlement, the message's sequence number and what to do with the message.
pub(crate) type SettleResult = Result<(Sequence, Action), Failure>;

/// Checks each settlement, and reserves its delivery if it is valid.
pub(crate) fn begin(
    index: &mut Index,
    batch: &[Settlement],
    run_id: u32,
    now: Mono,
) -> Vec<SettleResult> {
    let reserve = |Settlement { receipt, action }: &Settlement| {
        if let Action::Release(delay) = *action
            && delay > MAX_DELAY
        {
            let text = format!("a delay of {delay:?} is longer than seven days");
            return Err(Failure(SettleFailure::Refused, text));
        }
        let DeliveryId { sequence, count } = DeliveryId::from_receipt(receipt, run_id)?;
        index.begin_settle(sequence, count, now)?;
        Ok((sequence, *action))
    };
    batch.iter().map(reserve).collect()
}

/// Removes or releases the reserved deliveries.
pub(crate) fn confirm(index: &mut Index, results: &[SettleResult], now: Mono) {
    for &(sequence, action) in results.iter().flatten() {
        match action {
            Action::Remove => index.remove(sequence),
            Action::Release(delay) if delay.is_zero() => index.release(sequence, None),
            Action::Release(delay) => index.release(sequence, Some(now.plus(delay))),
        }
    }
}

/// Undoes the reservations, and replaces their results with `error`. The leases continue.
pub(crate) fn cancel(index: &mut Index, results: &mut [SettleResult], error: &StorageError) {
    for result in results {
        if let Ok((sequence, _)) = *result {
            index.cancel_settle(sequence);
            *result = Err(error.clone().into());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receipt_is_valid_only_for_the_run_that_issued_it() {
        let id = DeliveryId { count: 7, sequence: u64::MAX - 1 };
        let parse = |receipt| DeliveryId::from_receipt(&receipt, u32::MAX).ok();
        assert_eq!(parse(id.to_receipt(u32::MAX)), Some(id));
        assert_eq!(parse(id.to_receipt(1)), None);
        for text in ["", "short", "seventeen letters", "sixteen letters!"] {
            assert_eq!(parse(text.to_owned().into()), None, "{text:?}");
        }
    }

    #[test]
    fn settlements_are_retried_on_a_full_disk_but_not_on_a_failed_store() {
        let kind = |error| Failure::from(error).0;
        assert_eq!(kind(StorageError::DiskFull("p".into())), SettleFailure::Retry);
        assert_eq!(kind(StorageError::Failed("p".into(), "e".into())), SettleFailure::Refused);
        assert_eq!(kind(StorageError::Closed), SettleFailure::Refused);
    }
}

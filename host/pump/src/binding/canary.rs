//! Helpers for a handler that has a canary. `run_canary` in `call.rs` calls and scores it.
//!
//! A mark in the handler's database also stores the messages that the call publishes, in case they
//! must be sent again.

use std::sync::Arc;

use bytes::{Buf, Bytes};
use pumphouse_contract::canary::CanaryFailure;
use pumphouse_contract::ports::RunningCanary;
use pumphouse_contract::text::shorten;
use pumphouse_contract::{Fault, Message, Outcome, TextError};

use crate::record::log::short_id;

// A host includes the canary's first failure in each heartbeat (its periodic report to the other
// hosts), so the failure's description must be small.
const MAX_ERROR_BYTES: usize = 700;
const MAX_BACKTRACE_LINES: usize = 6;

/// How many times a canary's message is sent again to a destination that has never worked.
pub(super) const MAX_NEW_DESTINATION_RETRIES: u32 = 5;

/// Precedes the messages in a mark if a canary has stored them. A later delivery or a redrive may
/// publish these messages, and must know that they are a canary's. An unavailable destination
/// normally stops the subscription, but not if only a canary uses it.
///
/// The prefix is unambiguous. Stored messages start with the number of their format, which is never
/// this byte.
const CANARY_PREFIX: &[u8] = &[0xff];

/// The part that a call plays in the trial of a canary.
#[derive(Clone)]
pub(super) enum Role {
    /// The call plays no part: there is no canary, or the message has been tried before.
    Ordinary,
    /// The canary gets the message.
    Canary(Arc<RunningCanary>),
    /// The active version gets the message, and serves as a comparison. If such calls fail too, the
    /// canary isn't blamed for its failures.
    Baseline(Arc<RunningCanary>),
}

/// Labels the encoded messages of a mark as a canary's. A mark without messages stays empty.
pub(super) fn add_canary_prefix(stored: Bytes) -> Bytes {
    if stored.is_empty() { stored } else { [CANARY_PREFIX, &stored].concat().into() }
}

/// Removes the canary's prefix from the messages of a mark, and returns whether it was there.
pub(super) fn strip_canary_prefix(stored: &mut Bytes) -> bool {
    let is_canary = stored.starts_with(CANARY_PREFIX);
    if is_canary {
        stored.advance(CANARY_PREFIX.len());
    }
    is_canary
}

pub(super) fn describe_unpublished(why: &TextError, message: &Message) -> CanaryFailure {
    let error = format!("its transaction is committed, but not all messages were published: {why}");
    CanaryFailure {
        message_id: short_id(message),
        error: shorten(&error, MAX_ERROR_BYTES),
        backtrace: Vec::new(),
    }
}

/// Describes a canary's result, unless it is an acknowledgement. A deferral is a failure too,
/// because it would use up the message's deliveries.
pub(super) fn describe_failure(
    result: &Result<Outcome, Fault>,
    message: &Message,
) -> Option<CanaryFailure> {
    let (error, backtrace) = match result {
        Ok(Outcome::Ack) => return None,
        Ok(Outcome::Defer(_)) => ("the handler deferred the message".to_owned(), &[][..]),
        Ok(Outcome::Reject(rejection)) => {
            (format!("the handler rejected the message: {}", rejection.description), &[][..])
        }
        Err(fault) => (fault.detail.clone(), fault.frames_to_show()),
    };

    Some(CanaryFailure {
        message_id: short_id(message),
        error: shorten(&error, MAX_ERROR_BYTES),
        backtrace: backtrace.iter().take(MAX_BACKTRACE_LINES).cloned().collect(),
    })
}

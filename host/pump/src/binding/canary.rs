//! What a binding needs while its handler has a canary: a new version that gets a share of the
//! messages. `run_canary` in `call.rs` calls and scores it.

use std::sync::Arc;

use bytes::{Buf, Bytes};
use pumphouse_contract::canary::CanaryFailure;
use pumphouse_contract::copy::shorten;
use pumphouse_contract::ports::RunningCanary;
use pumphouse_contract::{Fault, Message, Outcome, TextError};

use crate::record::log::short_id;

// Hosts tell each other about a failure in each heartbeat, so it must be small.
const MAX_ERROR_BYTES: usize = 700;
const MAX_BACKTRACE_LINES: usize = 6;

/// How many times a canary's message is sent again to a destination that has never worked.
pub(super) const MAX_NEW_DESTINATION_RETRIES: u32 = 5;

/// Precedes a canary's messages in a mark. A destination that only a canary uses must never stop
/// the subscription, not even if a later delivery or a redrive publishes them. Other stored messages
/// start with the number of their format, which is never this byte.
const CANARY_PREFIX: &[u8] = &[0xff];

/// The part that a call plays in the trial of a canary.
#[derive(Clone)]
pub(super) enum Role {
    /// None: there is no canary, or the message has been tried before.
    Ordinary,
    /// The canary gets the message.
    Canary(Arc<RunningCanary>),
    /// The active version gets it. If such calls fail too, the canary isn't to blame.
    Baseline(Arc<RunningCanary>),
}

/// A mark without messages stays empty.
pub(super) fn add_canary_prefix(stored: Bytes) -> Bytes {
    if stored.is_empty() { stored } else { [CANARY_PREFIX, &stored].concat().into() }
}

/// Returns whether a canary has stored these messages.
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

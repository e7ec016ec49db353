//! The part that a call plays in a canary's trial, and how its failure is described.

use std::sync::Arc;

use pumphouse_contract::canary::CanaryFailure;
use pumphouse_contract::ports::RunningCanary;
use pumphouse_contract::text::shorten;
use pumphouse_contract::{Fault, Message, Outcome, TextError};

use crate::record::log::short_id;

// A host includes the canary's first failure in each heartbeat (its periodic report to the other
// hosts), so the failure's description must be small.
const MAX_ERROR_BYTES: usize = 700;
const MAX_BACKTRACE_LINES: usize = 6;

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

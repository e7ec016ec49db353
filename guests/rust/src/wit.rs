//! The generated bindings, and the conversion of a handler's message and outcome. Not a public API:
//! outside the SDK, only the `handler!` macro uses it.

#![allow(missing_docs, unreachable_pub)]

use std::time::{Duration, SystemTime};

use crate::Reason;

pub mod batch;
#[allow(unsafe_code, clippy::all, clippy::restriction)]
#[rustfmt::skip]
pub mod bindings;

pub use bindings::export_handler as export;
pub use bindings::exports::pumphouse::handler::incoming_handler::Guest;
pub use bindings::pumphouse::handler::types::{Message, Outcome};

use bindings::pumphouse::handler::types::{Rejection, RejectionReason};

pub type Answer = Result<Outcome, String>;

impl From<Message> for crate::Message {
    fn from(message: Message) -> Self {
        Self {
            id: message.id,
            source: message.source,
            delivery_count: message.delivery_count,
            headers: message.headers,
            content_type: message.content_type,
            ordering_key: message.ordering_key,
            published_at: message.published_at.and_then(time),
            body: message.body,
            position: 0,
        }
    }
}

fn time(millis: u64) -> Option<SystemTime> {
    SystemTime::UNIX_EPOCH.checked_add(Duration::from_millis(millis))
}

impl From<crate::Outcome> for Outcome {
    fn from(outcome: crate::Outcome) -> Self {
        match outcome {
            crate::Outcome::Ack => Self::Ack,
            crate::Outcome::Defer(delay) => Self::Defer(delay.map(millis)),
            crate::Outcome::Reject { reason, description } => {
                Self::Reject(Rejection { reason: reason.into(), description })
            }
        }
    }
}

/// Rounds up, so that a message never comes back too early.
pub(crate) fn millis(delay: Duration) -> u64 {
    delay.as_nanos().div_ceil(1_000_000).try_into().unwrap_or(u64::MAX)
}

impl From<Reason> for RejectionReason {
    fn from(reason: Reason) -> Self {
        match reason {
            Reason::Unacceptable => Self::Unacceptable,
            Reason::DeliveryError => Self::DeliveryError,
            Reason::None => Self::None,
        }
    }
}

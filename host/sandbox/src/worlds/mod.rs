//! Adapters that run components built for other hosts.

pub(crate) mod messaging;
pub(crate) mod spin_sqs;

use std::fmt;

use pumphouse_contract::Outcome;

use crate::guest::Guest;
use crate::journal::Stream;

/// A supported world, identified by its exports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum World {
    /// `pumphouse:handler`.
    Handler,
    /// `wasi:messaging`.
    Messaging,
    /// Spin's SQS trigger.
    SpinSqs,
}

impl World {
    pub(crate) const ALL: [Self; 3] = [Self::Handler, Self::Messaging, Self::SpinSqs];

    /// The name of the world's export, without the version.
    pub(crate) fn export(self) -> &'static str {
        match self {
            Self::Handler => "pumphouse:handler/incoming-handler",
            Self::Messaging => "wasi:messaging/incoming-handler",
            Self::SpinSqs => "handle-queue-message",
        }
    }

    /// The supported version of the export. Empty if the export has none.
    pub(crate) fn version(self) -> &'static str {
        match self {
            Self::Handler => crate::fit::SPOKEN,
            Self::Messaging => "0.2.0-draft",
            Self::SpinSqs => "",
        }
    }
}

impl fmt::Display for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Handler => "pumphouse:handler",
            Self::Messaging => "wasi:messaging",
            Self::SpinSqs => "fermyon:spin-sqs",
        })
    }
}

/// Handles an error that a guest returned. It doesn't say whether a later attempt can succeed, so the message is
/// deferred until the subscription's limits end that. The text is added to the guest's output.
fn failed(guest: &Guest, error: &dyn fmt::Display) -> Outcome {
    guest
        .journal
        .print(Stream::Err, format!("the handler answered with an error: {error}\n").as_bytes());
    Outcome::Defer(None)
}

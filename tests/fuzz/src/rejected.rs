//! Publishes a received message again, because the encoder must accept everything that the decoder returns.

use pumphouse_contract::{
    Count, Delivery, Outgoing, Reason, RejectionCause, RejectionOrigin, Timestamp, rejected_copy,
};

/// Creates the rejected copy of a delivery.
pub(crate) fn copy(delivery: &Delivery) -> Outgoing {
    let from = RejectionOrigin {
        source: "fuzzed",
        rejected_by: "fuzzed/acme/fuzzed@0",
        now: Timestamp(1_700_000_000_000),
    };
    let why = RejectionCause::Handler(delivery.message.id.repeat(3));
    rejected_copy(&delivery.message, Count(2), Reason::Unacceptable, &why, from)
}

/// Creates the same message without the rejection metadata, as an ordinary message.
pub(crate) fn again(delivery: &Delivery) -> Outgoing {
    Outgoing { rejection: None, ..copy(delivery) }
}

//! Turns a decoded message into an outgoing one. The fuzz targets pass that to a broker's encoder,
//! which must cope with everything that the decoder returns.

use pumphouse_contract::{
    Count, Delivery, Message, Outgoing, Reason, RejectionCause, RejectionOrigin, Timestamp,
    to_dead_letter,
};

/// Creates the dead letter of a delivery.
pub(crate) fn dead_letter(delivery: &Delivery) -> Outgoing {
    reject(&delivery.message, delivery.position.as_deref())
}

pub(crate) fn reject(message: &Message, position: Option<&str>) -> Outgoing {
    let origin = RejectionOrigin {
        source: "fuzzed",
        position,
        rejected_by: "fuzzed/acme/fuzzed@0",
        now: Timestamp(1_700_000_000_000),
    };
    let cause = RejectionCause::Handler(message.id.repeat(3));
    to_dead_letter(message, Count(2), Reason::Unacceptable, &cause, origin)
}

/// Creates the same message without the rejection metadata, as an ordinary message.
pub(crate) fn plain_message(delivery: &Delivery) -> Outgoing {
    Outgoing { rejection: None, ..dead_letter(delivery) }
}

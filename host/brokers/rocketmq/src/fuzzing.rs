//! Entry points for fuzzing the conversion between RocketMQ's format and messages. Not a public
//! API.

use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::{Delivery, Lease, Mono, Outgoing};

use crate::Kind;
use crate::wire::outgoing::encode;
use crate::wire::response::{Header, PopResponse};
use crate::wire::{decompress, receipt};

/// A broker's response to a pop, RocketMQ's request for messages.
#[derive(Debug, Clone, Copy, Default)]
pub struct RawResponse<'a> {
    /// The first offset of each queue.
    pub starts: Option<&'a str>,
    /// The offsets of the messages.
    pub offsets: Option<&'a str>,
    /// The delivery counts of a FIFO topic.
    pub counts: Option<&'a str>,
    /// The time of the pop, by the broker's clock.
    pub pop_time: u64,
    /// Whether it's a FIFO topic.
    pub fifo: bool,
    /// The encoded messages.
    pub body: &'a [u8],
}

/// Decodes the deliveries in a response.
#[must_use]
pub fn decode(response: RawResponse<'_>) -> Vec<Delivery> {
    let kind = kind(response.fifo);
    let header = Header {
        pop_time: response.pop_time,
        invisible_time: 30_000,
        revive_qid: 4,
        rest_num: 0,
        start_offset_info: response.starts.map(Into::into),
        msg_offset_info: response.offsets.map(Into::into),
        order_count_info: response.counts.map(Into::into),
    };
    let lease = Lease::from(Mono::default(), Duration::from_secs(30));
    PopResponse { header, broker: "broker", lease, kind }
        .deliveries(Bytes::copy_from_slice(response.body))
}

/// Whether the text is a valid receipt.
#[must_use]
pub fn is_receipt(text: &str) -> bool {
    receipt::Receipt::parse(text).is_some()
}

/// The length of the decompressed body. `None` if it can't be decompressed.
#[must_use]
pub fn decompressed_length(body: &[u8], flags: i32) -> Option<usize> {
    decompress::decompress(Bytes::copy_from_slice(body), flags).ok().map(|body| body.len())
}

/// Whether the message can be sent to a normal or a FIFO topic.
#[must_use]
pub fn can_encode(message: Outgoing, fifo: bool) -> bool {
    encode(message, kind(fifo), "id").is_ok()
}

fn kind(fifo: bool) -> Kind {
    if fifo { Kind::Fifo } else { Kind::Normal }
}

//! Entry points for fuzzing the conversion between RocketMQ's format and messages. Not a public API.

use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::{Delivery, Lease, Mono, Outgoing};

use crate::incoming::Reading;
use crate::outgoing::fit;
use crate::{Kind, inflate, pop, receipt};

/// A broker's answer to a pop.
#[derive(Debug, Clone, Copy, Default)]
pub struct Popped<'a> {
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
    /// Whether the source unpacks rejected copies.
    pub rejected: bool,
    /// The encoded messages.
    pub body: &'a [u8],
}

/// Decodes the deliveries in an answer.
#[must_use]
pub fn popped(answer: Popped<'_>) -> Vec<Delivery> {
    let reading = Reading { kind: kind(answer.fifo), rejected: answer.rejected };
    let header = pop::Header {
        pop_time: answer.pop_time,
        invisible_time: 30_000,
        revive_qid: 4,
        rest_num: 0,
        start_offset_info: answer.starts.map(Into::into),
        msg_offset_info: answer.offsets.map(Into::into),
        order_count_info: answer.counts.map(Into::into),
    };
    let lease = Lease::from(Mono::default(), Duration::from_secs(30));
    pop::deliveries(header, "broker", lease, reading, Bytes::copy_from_slice(answer.body))
}

/// Whether the text is a valid receipt.
#[must_use]
pub fn is_receipt(text: &str) -> bool {
    receipt::Receipt::read(text).is_some()
}

/// The length of the decompressed body. `None` if it can't be decompressed.
#[must_use]
pub fn inflated(body: &[u8], flags: i32) -> Option<usize> {
    inflate::inflate(Bytes::copy_from_slice(body), flags).ok().map(|body| body.len())
}

/// Whether the message can be sent to a normal or a FIFO topic.
#[must_use]
pub fn fits(message: Outgoing, fifo: bool) -> bool {
    fit(message, kind(fifo), "id").is_ok()
}

fn kind(fifo: bool) -> Kind {
    if fifo { Kind::Fifo } else { Kind::Normal }
}

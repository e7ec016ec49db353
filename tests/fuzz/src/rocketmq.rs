//! The fuzz target for decoding and encoding RocketMQ's messages.

use pumphouse_rocketmq::fuzzing::{
    RawResponse, can_encode, decode, decompressed_length, is_receipt,
};

use crate::input::Input;
use crate::rejected::{dead_letter, plain_message};

/// Maximum size of a decompressed body, in bytes.
const MAX_BODY_BYTES: usize = 64 << 20;

/// Decodes the broker's answer to a pop. The input contains flags, the answer's three lists of
/// positions and counts, the time of the pop, and the encoded messages. Those last bytes are also
/// tried as a receipt and as a compressed body.
///
/// # Panics
/// If a delivery's receipt can't be parsed, or a decompressed body is too large.
pub fn rocketmq(data: &[u8]) {
    let mut input = Input::new(data);
    let flags = input.byte();
    let [starts, offsets, counts] = [input.text(), input.text(), input.text()];
    let pop_time = input.number();
    let body = input.rest();
    let list = |text: &str, bit: u8| (flags & bit == 0).then(|| text.to_owned());
    let (starts, offsets, counts) = (list(&starts, 1), list(&offsets, 2), list(&counts, 4));
    let answer = RawResponse {
        starts: starts.as_deref(),
        offsets: offsets.as_deref(),
        counts: counts.as_deref(),
        pop_time,
        fifo: flags & 8 != 0,

        body,
    };
    for delivery in decode(answer) {
        let fifo = flags & 8 != 0;
        std::hint::black_box((
            can_encode(dead_letter(&delivery), fifo),
            can_encode(plain_message(&delivery), fifo),
        ));
        assert!(is_receipt(&delivery.receipt.as_text()), "{:?}", delivery.receipt.as_text());
    }
    std::hint::black_box(is_receipt(&String::from_utf8_lossy(body)));
    let length = decompressed_length(body, i32::from(u16::from(flags) << 3 | 1));
    assert!(length.is_none_or(|length| length <= MAX_BODY_BYTES), "{length:?}");
}

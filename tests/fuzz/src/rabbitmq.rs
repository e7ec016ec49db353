//! The fuzz targets for RabbitMQ's two wire formats, AMQP 1.0 and AMQP 0-9-1.

use pumphouse_rabbitmq::fuzzing::{decode, encode, encode_again, repair};

use crate::input::Input;
use crate::rejected::reject;

/// Decodes a message of AMQP 1.0. Then encodes and decodes two copies of it: its dead letter, and
/// the message that the host would republish. The input's first byte says whether to read the
/// message as a dead letter.
///
/// # Panics
/// If a copy is invalid, or has a different body.
pub fn amqp_1_0(data: &[u8]) {
    let mut input = Input::new(data);
    let (is_dead_letter, payload) = (input.byte() & 1 != 0, input.rest());
    let (message, is_valid) = decode(payload, is_dead_letter);

    // A copy has a few more headers than the original, so near the limit of 10,000 it may rightly
    // be refused.
    if message.headers.len() > 9_000 {
        return;
    }
    let (dead_letter, is_readable) = decode(&encode(&reject(&message, None)), true);
    assert!(is_readable && dead_letter.body == message.body, "{dead_letter:?}");

    let (copy, is_readable) = decode(&encode_again(payload), is_dead_letter);
    assert!(!is_valid || (is_readable && copy.body == message.body), "{copy:?}");
}

/// Repairs a message of AMQP 0-9-1 with faulty headers, as the host does by publishing a corrected
/// copy. The input contains the arguments of `basic.get-ok`, the body, and the header frame.
///
/// # Panics
/// If the copy is invalid or still faulty. The host would then never get past that message.
pub fn amqp_0_9_1(data: &[u8]) {
    let mut input = Input::new(data);
    let (arguments, body) = (input.bytes(), input.bytes());
    let Some((copy, _)) = repair(arguments, input.rest(), body) else { return };

    let (_, is_faulty) = repair(arguments, &copy, body).unwrap();
    assert!(!is_faulty, "{copy:?}");
}

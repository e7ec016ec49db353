//! The two wire formats of RabbitMQ.

use pumphouse_rabbitmq::fuzzing::{decode, encode, encode_again, repair};

use crate::input::Input;
use crate::rejected::reject;

/// Decodes a message of AMQP 1.0, and then its dead letter and its republished copy. The first byte
/// has flags.
///
/// # Panics
/// If a copy is invalid, or has another body.
pub fn amqp_1_0(data: &[u8]) {
    let mut input = Input::new(data);
    let (is_dead_letter, payload) = (input.byte() & 1 != 0, input.rest());
    let (message, is_valid) = decode(payload, is_dead_letter);

    // A copy has a few more headers, so it could exceed their limit.
    if message.headers.len() > 9_000 {
        return;
    }
    let (dead_letter, is_readable) = decode(&encode(&reject(&message, None)), true);
    assert!(is_readable && dead_letter.body == message.body, "{dead_letter:?}");

    let (copy, is_readable) = decode(&encode_again(payload), is_dead_letter);
    assert!(!is_valid || (is_readable && copy.body == message.body), "{copy:?}");
}

/// Repairs a message of AMQP 0-9-1. The input contains the arguments of `basic.get-ok`, the body,
/// and the header frame.
///
/// # Panics
/// If the copy is invalid or still faulty. The host would then never get past it.
pub fn amqp_0_9_1(data: &[u8]) {
    let mut input = Input::new(data);
    let (arguments, body) = (input.bytes(), input.bytes());
    let Some((copy, _)) = repair(arguments, input.rest(), body) else { return };

    let (_, is_faulty) = repair(arguments, &copy, body).unwrap();
    assert!(!is_faulty, "{copy:?}");
}

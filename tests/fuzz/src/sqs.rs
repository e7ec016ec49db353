//! The fuzz target for decoding and encoding the messages of SQS and SNS.

use pumphouse_contract::BrokerCount;
use pumphouse_sqs::fuzzing::{RawMessage, can_encode, decode};

use crate::input::Input;
use crate::rejected::{dead_letter, plain_message};

const DATA_TYPES: [&str; 6] = ["String", "Number", "Binary", "String.uuid", "Number.int", "Odd"];
const SYSTEM: [&str; 6] = [
    "SentTimestamp",
    "ApproximateFirstReceiveTimestamp",
    "MessageGroupId",
    "AWSTraceHeader",
    "SequenceNumber",
    "ApproximateReceiveCount",
];

/// Decodes a message of SQS. The input contains flags, message attributes, system attributes, and
/// the body.
///
/// # Panics
/// If a complete message isn't decoded, or its delivery count is wrong.
pub fn sqs(data: &[u8]) {
    let mut input = Input::new(data);
    let flags = input.byte();
    let mut message = RawMessage { enveloped: flags & 1 != 0, ..RawMessage::default() };
    for _ in 0..input.byte() % 16 {
        let data_type = pick(&DATA_TYPES, input.byte());
        message.attributes.push((input.text(), data_type, input.bytes().to_vec()));
    }
    for _ in 0..input.byte() % 8 {
        message.system.push((pick(&SYSTEM, input.byte()), input.text()));
    }
    message.system.push(("ApproximateReceiveCount".into(), (input.byte()).to_string()));
    message.body = String::from_utf8_lossy(input.rest()).into_owned();
    let count = message.system.last().map(|(_, text)| text.clone()).unwrap_or_default();
    let delivery = decode(message).unwrap();
    assert_eq!(delivery.broker_count == BrokerCount::Unreported, count == "0", "{count}");
    for fifo in [false, true] {
        std::hint::black_box((
            can_encode(dead_letter(&delivery), fifo),
            can_encode(plain_message(&delivery), fifo),
        ));
    }
}

fn pick(choices: &[&str], byte: u8) -> String {
    choices.get(usize::from(byte) % choices.len()).copied().unwrap_or_default().to_owned()
}

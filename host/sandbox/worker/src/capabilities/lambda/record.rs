//! Helpers for the records of a Lambda event, which has one record for each message. The formats
//! for SQS and SNS both use them.

use pumphouse_contract::Message;
use pumphouse_contract::event_source::SqsQueue;
use pumphouse_contract::ports::Invocation;

/// The SQS queue that the message came from. `None` on other brokers.
pub(super) fn source_queue(call: &Invocation) -> Option<&SqsQueue> {
    call.event_source.as_deref()?.as_sqs()
}

pub(super) fn body_text(message: &Message) -> Result<&str, String> {
    str::from_utf8(&message.body)
        .map_err(|_| "the body isn't UTF-8, and an event of Lambda can only hold text".to_owned())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn a_binary_body_has_no_record() {
        let message = Message { body: Bytes::from_static(b"\xff"), ..Message::default() };
        assert!(body_text(&message).unwrap_err().contains("isn't UTF-8"));
    }
}

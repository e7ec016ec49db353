//! The simplest handler for batches: it acknowledges every message.

use pumphouse_sdk::{Message, Outcome};

pumphouse_sdk::batch_handler!(handle_batch);

fn handle_batch(_messages: &[Message]) -> Outcome {
    Outcome::ack()
}

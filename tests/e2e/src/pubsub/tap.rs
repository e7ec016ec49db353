//! Records the deliveries that pass a proxy.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use pumphouse_test_brokers::grpc::GrpcProxy;

use super::requests::delivered;
use crate::wait::until_some;

#[derive(Debug, Clone, PartialEq, Eq)]
struct Delivered {
    ack_id: String,
    message_id: String,
}

/// Records every delivery that passes a proxy. The proxy follows the first matching rule, so add other rules for `Pull`
/// and `StreamingPull` before the tap.
#[derive(Debug, Clone, Default)]
pub struct Tap(Arc<Mutex<Vec<Delivered>>>);

impl Tap {
    /// Starts recording.
    #[must_use]
    pub fn on(proxy: &GrpcProxy) -> Self {
        let tap = Self::default();
        for method in ["Pull", "StreamingPull"] {
            let notes = tap.clone();
            proxy.on(method).rewrite(move |_, answer| {
                notes.note(&answer);
                answer
            });
        }
        tap
    }

    fn note(&self, answer: &[u8]) {
        let new = delivered(answer).into_iter();
        let new = new.map(|(ack_id, message_id)| Delivered { ack_id, message_id });
        self.0.lock().expect("the notes").extend(new);
    }

    /// The ack ids of all deliveries of a message, in order.
    #[must_use]
    pub fn ack_ids(&self, message_id: &str) -> Vec<String> {
        let notes = self.0.lock().expect("the notes");
        let ours = notes.iter().filter(|one| one.message_id == message_id);
        ours.map(|one| one.ack_id.clone()).collect()
    }

    /// The id of the message that was delivered with this ack id.
    #[must_use]
    pub fn message_id(&self, ack_id: &str) -> Option<String> {
        let notes = self.0.lock().expect("the notes");
        notes.iter().find(|one| one.ack_id == ack_id).map(|one| one.message_id.clone())
    }

    /// Waits for a delivery of the message and returns the newest ack id.
    ///
    /// # Panics
    /// Panics if the message isn't delivered in time.
    #[must_use]
    pub fn wait_for(&self, limit: Duration, message_id: &str) -> String {
        until_some(limit, "a delivery", || self.ack_ids(message_id).pop())
    }
}

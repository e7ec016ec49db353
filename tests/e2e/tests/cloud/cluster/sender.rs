//! Sends batches of nine new keys and one duplicate. Keys are numbers, starting at zero.

use std::collections::HashMap;

use pumphouse_e2e::wait_until;
use pumphouse_test_brokers::unique;
use serde_json::{Value, json};

use crate::common::RECOVERY_TIMEOUT;
use crate::sqs::call;

pub(crate) const KEY_HEADER: &str = "event-id";

const NEW_KEYS_PER_BATCH: usize = 9;

pub(crate) struct Sender {
    pub(crate) queue: String,
    /// Returns the body for a key.
    body: fn(usize) -> Value,
    keys: usize,
    /// The keys of the messages that the broker has confirmed, by their ids.
    sent: HashMap<String, usize>,
}

impl Sender {
    pub(crate) fn new(body: fn(usize) -> Value) -> Self {
        Self { queue: unique("soak"), body, keys: 0, sent: HashMap::new() }
    }

    pub(crate) fn messages(&self) -> usize {
        self.sent.len()
    }

    pub(crate) fn keys(&self) -> usize {
        self.keys
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = &str> {
        self.sent.keys().map(String::as_str)
    }

    pub(crate) fn key_of(&self, id: &str) -> usize {
        self.sent[id]
    }

    /// Sends until there are this many messages in total. Waits for the earlier ones first, so that
    /// messages and faults keep pace with each other.
    pub(crate) fn send_until(&mut self, messages: usize) {
        self.wait_until_received();
        while self.messages() < messages {
            self.send();
        }
    }

    pub(crate) fn send_if_empty(&mut self) {
        if self.is_empty() {
            self.send();
        }
    }

    pub(crate) fn wait_until_received(&self) {
        wait_until(RECOVERY_TIMEOUT, "the hosts receive the messages", || self.is_empty());
    }

    /// Most duplicates repeat the last key of the previous batch, which another host is probably
    /// handling. The others repeat any older key.
    fn send(&mut self) {
        let last = self.keys.saturating_sub(1);
        let key = if rand::random_bool(0.75) { last } else { rand::random_range(0..=last) };
        self.send_with_duplicate(key);
    }

    pub(crate) fn send_with_duplicate(&mut self, duplicate: usize) {
        let new = self.keys..self.keys + NEW_KEYS_PER_BATCH;
        let keys: Vec<usize> = [duplicate].into_iter().chain(new).collect();
        self.keys += NEW_KEYS_PER_BATCH;

        let entries = keys.iter().enumerate().map(|(position, key)| {
            let header = json!({ "DataType": "String", "StringValue": key.to_string() });
            json!({
                "Id": position.to_string(),
                "MessageBody": (self.body)(*key).to_string(),
                "MessageAttributes": { KEY_HEADER: header },
            })
        });
        let input = json!({ "Entries": Value::from_iter(entries) });
        let response = call(&self.queue, "SendMessageBatch", input);

        let confirmed = response["Successful"].as_array().unwrap();
        assert_eq!(confirmed.len(), keys.len(), "{response}");
        for entry in confirmed {
            let position: usize = entry["Id"].as_str().unwrap().parse().unwrap();
            self.sent.insert(entry["MessageId"].as_str().unwrap().to_owned(), keys[position]);
        }
    }

    /// Whether no message waits for a host. Some may be leased.
    fn is_empty(&self) -> bool {
        let name = "ApproximateNumberOfMessages";
        let response = call(&self.queue, "GetQueueAttributes", json!({ "AttributeNames": [name] }));
        response["Attributes"][name] == "0"
    }
}

//! The queue of the ledger's events. Hosts reach it through a proxy, and the test reads it directly.

use pumphouse_test_brokers::proxy::Proxy;
use pumphouse_test_brokers::unique;
use serde_json::Value;

use super::transfer::Transfer;
use crate::common::block_on;
use crate::sqs::{SERVER, take_all};

pub(super) struct Event {
    pub(super) transfer: Transfer,
    pub(super) identity: String,
}

pub(super) struct Events {
    pub(super) queue: String,
    pub(super) proxy: Proxy,
    pub(super) received: Vec<Event>,
}

impl Events {
    pub(super) fn new() -> Self {
        let proxy = block_on(Proxy::start(&SERVER.endpoint())).unwrap();
        Self { queue: unique("events"), proxy, received: Vec::new() }
    }

    /// Receives and deletes events until none is left.
    pub(super) fn receive(&mut self) {
        self.received.extend(take_all(&self.queue).iter().map(parse));
    }
}

fn parse(message: &Value) -> Event {
    let identity = message["MessageAttributes"]["idempotency-key"]["StringValue"].as_str();
    Event {
        transfer: serde_json::from_str(message["Body"].as_str().unwrap()).unwrap(),
        identity: identity.unwrap_or_else(|| panic!("no identity in {message}")).to_owned(),
    }
}

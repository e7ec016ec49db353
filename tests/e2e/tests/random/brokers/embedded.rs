//! Adapts the embedded broker to the random test. The test sends and counts messages through the
//! host's API. After the host has ended, it reads the broker's SQLite file.

use std::collections::BTreeMap;
use std::path::PathBuf;

use pumphouse_e2e::{TestEnv, get, try_post};
use rusqlite::Connection;
use serde_json::json;

use super::{Broker, BrokerKind, Queue, Stored};
use crate::features::Features;
use crate::sender::{KEY_HEADER, Message};

pub(super) const KIND: BrokerKind =
    BrokerKind { name: "embedded", keeps_order: true, can_crash: false, connect };

const SELECT_MESSAGES: &str =
    "SELECT body, headers FROM message JOIN queue ON queue.id = message.queue WHERE name = ?1";

struct Embedded {
    admin: String,
    file: PathBuf,
}

fn connect(_: &Features, env: &TestEnv) -> Box<dyn Broker> {
    Box::new(Embedded { admin: env.admin(), file: env.path("state/broker/broker.sqlite") })
}

impl Embedded {
    fn url(&self, queue: Queue) -> String {
        format!("{}/v1/queues/{}/messages", self.admin, queue.name())
    }
}

impl Broker for Embedded {
    fn section(&self, _: usize, _: &str) -> String {
        String::new()
    }

    fn source(&self, queue: Queue) -> String {
        format!("source.{}", self.destination(queue))
    }

    fn destination(&self, queue: Queue) -> String {
        format!("embedded.queue = '{}'", queue.name())
    }

    fn send(&self, queue: Queue, messages: &[Message]) -> usize {
        let is_confirmed = |message: &&Message| {
            let input = json!({
                "body": message.text(),
                "headers": { KEY_HEADER: message.key.to_string() },
                "ordering_key": message.ordering_key,
            });
            try_post(&self.url(queue), &input).is_some_and(|response| response.status == 201)
        };
        messages.iter().take_while(is_confirmed).count()
    }

    /// Counts with a peek, which is current but shows at most 100 messages. For longer queues, uses
    /// the number in the status, which may be a little old.
    fn depth(&self, queue: Queue) -> usize {
        let get_json = |url: &str| get(url).expect("a running host").json();
        let peeked = get_json(&self.url(queue))["messages"].as_array().unwrap().len();
        if peeked < 100 {
            return peeked;
        }

        let status = get_json(&format!("{}/status?local=true", self.admin));
        let mut subscriptions = status["subscriptions"].as_array().unwrap().iter();
        let subscription = subscriptions.find(|it| it["name"] == queue.name()).unwrap();
        peeked.max(subscription["waiting"].as_u64().unwrap_or_default() as usize)
    }

    fn read(&self, queue: Queue) -> Vec<Stored> {
        let connection = Connection::open(&self.file).unwrap();
        let mut select = connection.prepare(SELECT_MESSAGES).unwrap();
        let rows = select.query_map([queue.name()], |row| {
            let (body, headers): (Vec<u8>, Vec<u8>) = (row.get(0)?, row.get(1)?);
            Ok(Stored::new(&body, decode_headers(&headers)))
        });
        rows.unwrap().map(Result::unwrap).collect()
    }
}

/// Decodes the broker's column `headers`. Each header has one byte for its kind, then its name and
/// its value.
fn decode_headers(mut bytes: &[u8]) -> BTreeMap<String, String> {
    let mut headers = BTreeMap::new();
    while bytes.split_off_first().is_some() {
        headers.insert(take_text(&mut bytes), take_text(&mut bytes));
    }
    headers
}

fn take_text(bytes: &mut &[u8]) -> String {
    let length = u32::from_le_bytes(bytes.split_off(..4).unwrap().try_into().unwrap());
    String::from_utf8_lossy(bytes.split_off(..length as usize).unwrap()).into_owned()
}

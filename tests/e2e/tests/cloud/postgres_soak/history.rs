//! Lets the database record every lease and mark, so that the test needn't trust the hosts.

use std::collections::HashMap;

use jiff::Timestamp;
use pumphouse_e2e::{TIMEOUT, wait_until};
use pumphouse_test_brokers::Postgres;
use sha2::{Digest, Sha256};

use super::SUBSCRIPTION;
use crate::common::block_on;

const SELECT: &str =
    "SELECT key, kind, host, (extract(epoch FROM at) * 1e6)::bigint FROM history ORDER BY id";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Lease,
    /// The host asked for a key that was leased.
    Busy,
    Mark,
}

#[derive(Debug, Clone)]
pub(super) struct Event {
    pub(super) kind: Kind,
    pub(super) host: String,
    pub(super) at: Timestamp,
}

/// Begins the history, as soon as a host has created the tables.
pub(super) fn record(url: &str) {
    let client = block_on(Postgres::connect(url)).unwrap();
    wait_until(TIMEOUT, "the table of keys", || {
        block_on(client.batch_execute("SELECT FROM pumphouse.keys")).is_ok()
    });
    block_on(client.batch_execute(include_str!("history.sql"))).unwrap();
}

/// The events of each key, in order.
pub(super) fn read(url: &str, keys: usize) -> Vec<Vec<Event>> {
    let client = block_on(Postgres::connect(url)).unwrap();
    let by_hash: HashMap<Vec<u8>, usize> = (0..keys).map(|key| (hash(key), key)).collect();

    let mut events = vec![Vec::new(); keys];
    for row in block_on(client.query(SELECT, &[])).unwrap() {
        // Hosts use other keys to check that the database works.
        let Some(&key) = by_hash.get(row.get::<_, &[u8]>(0)) else { continue };
        let kind = match row.get::<_, &str>(1) {
            "lease" => Kind::Lease,
            "busy" => Kind::Busy,
            "mark" => Kind::Mark,
            other => panic!("unknown event {other}"),
        };
        let at = Timestamp::from_microsecond(row.get(3)).unwrap();
        events[key].push(Event { kind, host: row.get(2), at });
    }
    events
}

/// A key as the schema stores it.
fn hash(key: usize) -> Vec<u8> {
    Sha256::digest(format!("dacme/{SUBSCRIPTION}/acme/work\0{key}"))[..16].to_vec()
}

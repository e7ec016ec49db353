//! What the failing handler does with each message. It is random, but follows from the key.

use pumphouse_e2e::script::{done, reject, sequence};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

pub(super) fn body(key: usize) -> Value {
    sequence(&steps(key))
}

pub(super) fn is_rejected(key: usize) -> bool {
    steps(key).last() == Some(&reject())
}

/// One step for each delivery. Only the last one acknowledges or rejects.
fn steps(key: usize) -> Vec<Value> {
    let mut random = StdRng::seed_from_u64(key as u64);
    let mut steps = Vec::new();
    while random.random_bool(0.2) {
        steps.push(json!(if random.random_bool(0.25) { "trap" } else { "defer" }));
    }

    steps.push(if random.random_bool(0.02) { reject() } else { done() });
    steps
}

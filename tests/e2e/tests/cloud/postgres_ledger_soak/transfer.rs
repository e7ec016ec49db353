//! The transfers that the test sends. Each follows from its number.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde::{Deserialize, Serialize};

/// Few enough that transfers often wait for each other.
pub(super) const ACCOUNTS: i64 = 1_000;

/// The body of a message and of its event, and a row of `entries`.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Transfer {
    pub(super) id: String,
    pub(super) from: i64,
    pub(super) to: i64,
    pub(super) amount: i64,
}

impl Transfer {
    pub(super) fn new(number: usize) -> Self {
        let mut random = StdRng::seed_from_u64(number as u64);
        Self {
            id: number.to_string(),
            from: random.random_range(1..=ACCOUNTS),
            to: random.random_range(1..=ACCOUNTS),
            amount: random.random_range(1..=1_000_000),
        }
    }
}

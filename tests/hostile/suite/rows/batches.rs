//! Guests that acknowledge single messages, and attack when they get a batch of three.

use anyhow::Result;
use pumphouse_contract::FaultKind;

use super::{from_wat, read_wat, wrap_in_handler};
use crate::row::{Component, Expected, Row};

pub(crate) fn rows() -> Vec<Row> {
    let invalid = || Expected::FailedBatch(FaultKind::InvalidResult);
    vec![
        Row::new(
            "wrong number of outcomes",
            "answers a batch of three with no, one, two or four acks",
            || guests(&[0, 1, 2, 4].map(acks)),
            invalid(),
        )
        .with_detail("return one outcome for each message"),
        Row::new(
            "false length of a list of outcomes",
            "answers a batch with a list that ends beyond its memory",
            || guests(&[acks(10_000), acks(u32::MAX)]),
            invalid(),
        ),
        Row::new(
            "invalid outcome in a list",
            "answers a batch with two acks and an unknown outcome",
            || {
                guests(&[format!(
                    "(i32.store8 (i32.const {THIRD_OUTCOME}) (i32.const 9)) {}",
                    acks(3)
                )])
            },
            invalid(),
        ),
        Row::new(
            "huge list of outcomes",
            "answers a batch with two million acks",
            || guests(&[format!("(drop (memory.grow (i32.const 800))) {}", acks(2_000_000))]),
            Expected::FailedBatch(FaultKind::ResultSize),
        ),
        Row::new(
            "endless batch",
            "computes forever when it gets a batch",
            || guests(&["(loop (br 0))".to_owned()]),
            Expected::FailedBatch(FaultKind::Deadline),
        )
        .with_short_deadline(),
    ]
}

/// The address of the list of outcomes. Memory is zero there, which means `ack`.
const OUTCOMES: u32 = 32_768;
/// Each outcome takes 24 bytes.
const THIRD_OUTCOME: u32 = OUTCOMES + 2 * 24;

/// Instructions that answer with this many outcomes.
fn acks(length: u32) -> String {
    format!("(return (call $answer (i32.const {OUTCOMES}) (i32.const {length})))")
}

fn guests(attacks: &[String]) -> Result<Vec<Component>> {
    let fields = read_wat("handlers/batch")?;
    let mut components = Vec::new();
    for instructions in attacks {
        components
            .extend(from_wat(&wrap_in_handler(&fields.replace("    ;; ATTACK", instructions))?)?);
    }
    Ok(components)
}

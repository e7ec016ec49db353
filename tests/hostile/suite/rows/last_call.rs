//! Attacks by guests that acknowledge their message, and then misbehave in their last call.

use anyhow::Result;

use super::{from_wat, read_wat, wrap_in_handler};
use crate::row::{Answer, Component, Expected, Row};

const TIMED_OUT: &str = "the last call didn't finish within";

const FILL_MEMORY: &str = "(loop
  (memory.fill
    (i32.shl (memory.grow (i32.const 16)) (i32.const 16))
    (i32.const 1)
    (i32.const 0x100000))
  (br 0))";

pub(crate) fn rows() -> Vec<Row> {
    let row = |name, description, failure, components| {
        let answer = Answer::AckAndFailedLastCall(failure);
        let expected = Expected::Harmless("the ack counts, and the last call ends", answer);
        Row::new(name, description, components, expected)
    };
    vec![
        row("endless last call", "computes forever in its last call", TIMED_OUT, || {
            guest("(loop (br 0))")
        }),
        row(
            "memory bomb in the last call",
            "fills all the memory that it gets there",
            "memory",
            || guest(FILL_MEMORY),
        ),
        row(
            "flood of failures",
            "reports 64 KiB of failed background work, forever",
            TIMED_OUT,
            || guest("(loop (call $report (i32.const 0) (i32.const 0x10000)) (br 0))"),
        ),
        row(
            "invalid end of the last call",
            "returns an address beyond its memory",
            "bounds",
            || guest("(return (i32.const -4))"),
        ),
    ]
}

fn guest(instructions: &str) -> Result<Vec<Component>> {
    let fields = read_wat("handlers/last-call")?;
    from_wat(&wrap_in_handler(&fields.replace("    ;; LAST CALL", instructions))?)
}

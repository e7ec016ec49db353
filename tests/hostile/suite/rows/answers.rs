//! Attacks by guests that end without an answer, or with an oversized or invalid one.

use anyhow::Result;
use pumphouse_contract::FaultKind;

use super::{component, handler, hostile};
use crate::row::{Component, Expected, Row};

pub(crate) fn rows() -> Vec<Row> {
    let mut rows = missing_answers();
    rows.extend(oversized_values());
    rows.extend(invalid_values());
    rows
}

fn missing_answers() -> Vec<Row> {
    let trap = || Expected::Fault(FaultKind::Trap);
    vec![
        hostile("panic", "panics", "panic", trap()),
        hostile("panic while dropping", "panics while it drops variables", "panic-in-drop", trap()),
        Row::new(
            "trap after the answer",
            "acknowledges, then traps",
            || handler("post-trap"),
            trap(),
        ),
        hostile("exit", "exits with status 0", "exit", Expected::Fault(FaultKind::Exit))
            .with_detail("exit status 0"),
    ]
}

fn oversized_values() -> Vec<Row> {
    let size = || Expected::Fault(FaultKind::ResultSize);
    vec![
        Row::new(
            "huge answer",
            "rejects with a description of 39 MiB",
            || handler("description-huge"),
            size(),
        ),
        hostile("huge request", "asks for a tebibyte of random bytes", "random", size()),
        hostile("huge hash", "passes the host too much to hash", "native-input", size()),
    ]
}

fn invalid_values() -> Vec<Row> {
    let invalid = || Expected::Fault(FaultKind::InvalidResult);
    vec![
        Row::new(
            "false length of an answer",
            "answers with a text that ends beyond its memory",
            || handler("description-out-of-bounds"),
            invalid(),
        ),
        Row::new(
            "false length of a log line",
            "logs a text that ends beyond its memory",
            || component("whole/log-out-of-bounds"),
            invalid(),
        ),
        Row::new(
            "false address for the message",
            "asks for the message beyond the end of its memory",
            || handler("realloc-out-of-bounds"),
            invalid(),
        )
        .needs_swap(),
        Row::new(
            "broken text",
            "answers with a text that isn't UTF-8",
            || handler("description-not-utf8"),
            invalid(),
        ),
        Row::new(
            "invalid answer",
            "answers with an unknown outcome, reason or address",
            invalid_outcomes,
            invalid(),
        ),
        Row::new(
            "forged handle",
            "waits for a handle that it never received",
            || component("whole/handle-forged"),
            invalid(),
        ),
    ]
}

fn invalid_outcomes() -> Result<Vec<Component>> {
    let names =
        ["outcome-unknown", "outcome-misaligned", "outcome-out-of-bounds", "reason-unknown"];
    let all: Result<Vec<_>> = names.into_iter().map(handler).collect();
    Ok(all?.into_iter().flatten().collect())
}

//! Attacks by guests that use as much as they can get: time, memory, handles, stack and log.

use std::time::Duration;

use pumphouse_contract::FaultKind;
use pumphouse_sandbox::SecretText;

use super::{handler, hostile};
use crate::generated;
use crate::row::{Answer, Expected, Row};

const MIB: u64 = 1 << 20;

pub(crate) fn rows() -> Vec<Row> {
    let mut rows = endless();
    rows.extend(without_loops());
    rows.extend(growing());
    rows.extend(floods());
    rows
}

fn endless() -> Vec<Row> {
    let deadline = || Expected::Fault(FaultKind::Deadline);
    vec![
        hostile("endless loop", "computes forever", "loop", deadline()).with_short_deadline(),
        hostile("endless host calls", "asks for the time forever", "host-calls", deadline())
            .with_short_deadline(),
        Row::new("endless fill", "overwrites 32 MiB forever", || handler("fill"), deadline())
            .with_short_deadline(),
        hostile(
            "endless renaming",
            "moves 1,000 temporary files forever",
            "move-files",
            deadline(),
        )
        .with_short_deadline(),
        hostile("endless hashing", "lets the host hash forever", "native-calls", deadline())
            .with_short_deadline(),
        hostile(
            "CPU limit",
            "computes for longer than its limit of 100 ms",
            "loop",
            Expected::Fault(FaultKind::Cpu),
        )
        .with_limits(|limits| limits.cpu = Some(Duration::from_millis(100))),
        hostile("sleep", "sleeps for a minute", "sleep", deadline()).with_short_deadline(),
        hostile("timer", "waits for a timer that fires in a minute", "poll", deadline())
            .with_short_deadline(),
        hostile("late answer", "acknowledges after its deadline", "late", deadline())
            .with_short_deadline(),
        Row::new(
            "endless start",
            "has a start function that never ends",
            || handler("start-loop"),
            deadline(),
        )
        .with_short_deadline()
        .needs_swap(),
        Row::new(
            "endless allocation",
            "never returns memory for the message",
            || handler("realloc-loop"),
            deadline(),
        )
        .with_short_deadline()
        .needs_swap(),
        Row::new(
            "endless cleanup",
            "acknowledges, then cleans up forever",
            || handler("post-loop"),
            deadline(),
        )
        .with_short_deadline(),
    ]
}

/// Guests that compute without entering a function or a loop. Wasmtime checks the time only at
/// those points, so the host must add further checks to stop them.
fn without_loops() -> Vec<Row> {
    let row = |name, description, components| {
        Row::new(name, description, components, Expected::Fault(FaultKind::Cpu))
            .with_limits(|limits| limits.cpu = Some(Duration::from_millis(20)))
            .needs_swap()
    };
    vec![
        row(
            "work after a recursion",
            "computes without a loop while 5,000 calls return or throw",
            generated::work_after_recursion,
        ),
        row(
            "host calls without a loop",
            "logs 64 KiB 5,000 times in one function",
            generated::host_calls_without_loop,
        ),
    ]
}

fn growing() -> Vec<Row> {
    let memory = || Expected::Fault(FaultKind::Memory);
    let table = || Expected::Fault(FaultKind::Table);
    let stack = || Expected::Fault(FaultKind::Stack);
    vec![
        hostile("memory bomb", "allocates until it gets no more", "memory", memory()),
        Row::new(
            "memory bomb at the start",
            "does so in its start function",
            || handler("start-memory"),
            memory(),
        )
        .with_limits(|limits| limits.memory = 16 * MIB)
        .needs_swap(),
        Row::new("table bomb", "grows a table forever", || handler("table"), table()),
        Row::new("many tables", "has 16 tables of the largest size", generated::tables, table())
            .needs_swap(),
        Row::new(
            "own handles",
            "creates 90,000 handles of its own type",
            generated::own_handles,
            table(),
        )
        .needs_swap(),
        hostile("file bomb", "writes temporary files and keeps them open", "fill-files", memory()),
        hostile("hash bomb", "starts five million hashes in the host", "hashers", table()),
        hostile("handle bomb", "creates five million timers", "timers", table()),
        Row::new("recursion", "fills the engine's stack", || handler("recursion"), stack())
            .with_detail("512KiB"),
        hostile("recursion in memory", "fills the stack in its own memory", "recursion", stack())
            .with_detail("recurse"),
    ]
}

fn floods() -> Vec<Row> {
    vec![
        hostile(
            "log flood",
            "logs 100,000 lines",
            "log",
            Expected::Harmless(
                "acknowledges; its tenant's log limit drops most lines",
                Answer::Ack,
            ),
        ),
        hostile(
            "print flood",
            "prints 160 MB",
            "print",
            Expected::Harmless("acknowledges; the host shortens or drops the lines", Answer::Ack),
        ),
        hostile(
            "similar secrets",
            "rejects with 32 KiB that match 256 lines of its secret everywhere",
            "answer 32768",
            Expected::Harmless(
                "the host cuts the text off after 64 secrets",
                Answer::Rejects(|text| text == "[secret KEY]".repeat(64)),
            ),
        )
        .with_grants(|grants| {
            grants.secrets.insert("KEY".into(), SecretText::new("xxxxxxxX\n".repeat(256)));
        }),
        hostile(
            "many cheap calls",
            "asks for the time and for random bytes 300,000 times",
            "clocks",
            Expected::Harmless("acknowledges", Answer::Ack),
        ),
    ]
}

//! Attacks by guests that abuse their permission to open TCP connections.

use std::time::Duration;

use pumphouse_contract::FaultKind;
use pumphouse_sandbox::TcpRule;

use super::built;
use crate::row::{Answer, Expected, Row, body};
use crate::server;

const RESERVED: [&str; 4] =
    ["127.0.0.1:80", "10.0.0.1:80", "[::ffff:7f00:1]:80", "169.254.169.254:80"];

pub(crate) fn rows() -> Vec<Row> {
    let all_denied =
        Answer::Rejects(|text| text.matches("PermissionDenied").count() == RESERVED.len());
    // Opens one connection, and sends `flood` before the step. The server then writes forever, and
    // never reads again.
    let flood = |step: &str| format!("1;send flood\n\n;{step}");
    vec![
        Row::new(
            "tcp to reserved addresses",
            "connects to private and metadata addresses, with `*` or `private = true`",
            || built("tcp"),
            Expected::Harmless("every connection is denied", all_denied),
        )
        .with_grants(|grants| grants.tcp = rules(&["*:80", "169.254.169.254:80"], 64))
        .with_message(|| body(&format!("try {}", RESERVED.join(" "))))
        .needs_swap(),
        row(
            "hoarded connections",
            "opens more TCP connections than its rule allows",
            FaultKind::Error,
            4,
            "5",
        )
        .with_limits(|limits| limits.deadline = Duration::from_secs(4))
        .with_detail("max_connections"),
        row(
            "connection buffers",
            "fills the host's memory with 1,000 TCP connections",
            FaultKind::Memory,
            1_000,
            "1000",
        )
        .with_limits(|limits| limits.memory = 2 << 20)
        .with_detail("TCP connections"),
        row(
            "tcp flood",
            "reads forever from a server that floods it",
            FaultKind::Cpu,
            64,
            &flood("read-forever"),
        )
        .with_limits(|limits| limits.cpu = Some(Duration::from_millis(100))),
        row(
            "stalled writes",
            "writes forever to a server that never reads",
            FaultKind::Deadline,
            64,
            &flood("write-forever"),
        )
        .with_short_deadline(),
    ]
}

/// A row for the guest in `guests/testing/tcp`. `steps` begins with the number of connections.
fn row(
    name: &'static str,
    description: &'static str,
    kind: FaultKind,
    max_connections: usize,
    steps: &str,
) -> Row {
    let message = format!("open {} {steps}", *server::TCP_ADDRESS);
    Row::new(name, description, || built("tcp"), Expected::Fault(kind))
        .with_grants(|grants| grants.tcp = rules(&[&server::TCP_ADDRESS], max_connections))
        .with_message(move || body(&message))
        .needs_swap()
}

fn rules(servers: &[&str], max_connections: usize) -> Vec<TcpRule> {
    let rules = servers.iter().flat_map(|server| TcpRule::parse(server));
    rules.map(|rule| TcpRule { private: true, max_connections, ..rule }).collect()
}

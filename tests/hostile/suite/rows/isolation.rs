//! Guests that look for data that they must not see, and messages that are hostile themselves.

use pumphouse_contract::{FaultKind, HeaderValue, Outgoing};
use pumphouse_sandbox::HttpGrant;

use super::{built, hostile};
use crate::row::{Answer, Expected, Row};

/// The number of headers in a flood. It is nearly the maximum that fits into a message of the
/// embedded broker.
const HEADERS: usize = 20_000;

pub(crate) fn rows() -> Vec<Row> {
    vec![
        hostile(
            "spying",
            "looks for variables, files, sockets and input",
            "look",
            Expected::Harmless("finds nothing", Answer::Rejects(saw_nothing)),
        ),
        hostile(
            "precise clocks",
            "measures the steps of the clocks",
            "clock-steps",
            Expected::Harmless("sees steps of 1 ms", Answer::Rejects(is_coarse)),
        ),
        hostile(
            "leaked handles",
            "leaks 500 handles and acknowledges",
            "leaked-timers",
            Expected::Harmless("acknowledges; the host freed them", Answer::Ack),
        ),
        hostile(
            "forged log lines",
            "puts line ends, terminal commands and JSON into texts",
            "forge",
            Expected::Harmless(
                "the log shows them escaped",
                Answer::Rejects(|text| text.contains("FORGED")),
            ),
        ),
        hostile(
            "many headers",
            "receives 20,000 headers with similar names",
            "headers",
            Expected::Harmless("answers", Answer::Rejects(|text| text == "20000")),
        )
        .with_message(flood),
        Row::new(
            "many headers to the host",
            "sends an HTTP request with 20,000 headers",
            || built("http"),
            Expected::Fault(FaultKind::ResultSize),
        )
        .with_grants(|grants| grants.http = Some(HttpGrant::default()))
        .with_message(outgoing_flood)
        .needs_swap(),
        Row::new(
            "changed cache",
            "somebody changed, cut and emptied its compiled code on disk",
            || built("hostile"),
            Expected::Recompiled,
        ),
    ]
}

/// A message with very many headers. Their names differ only in their last bytes, so a weak hash
/// function would produce collisions.
fn flood() -> Outgoing {
    let headers =
        (0..HEADERS).map(|n| (format!("x-aaaaaaaaaaaaaaaa-{n:05}"), HeaderValue::from("v")));
    Outgoing { headers: headers.collect(), body: "headers".into(), ..Outgoing::default() }
}

/// The same headers, for the guest to send in an HTTP request.
fn outgoing_flood() -> Outgoing {
    let headers = (0..HEADERS).map(|n| format!(r#"["x-aaaaaaaaaaaaaaaa-{n:05}","v"]"#));
    let headers = headers.collect::<Vec<_>>().join(",");
    let body = format!(r#"{{"requests":[{{"authority":"127.0.0.1:9","headers":[{headers}]}}]}}"#);
    Outgoing { body: body.into(), ..Outgoing::default() }
}

/// The guest reports one line for each of at least 13 things that it has looked for. Each must be
/// empty or denied.
fn saw_nothing(found: &str) -> bool {
    found.lines().count() >= 13
        && found.lines().all(|line| line.ends_with("=0") || line.ends_with("=denied"))
}

/// Whether the guest's clocks advance in whole milliseconds. `found` is `monotonic=… wall=…
/// claimed=…`: the steps that the guest has seen on both clocks, and the resolution that the host
/// claims, in nanoseconds. A step may be several milliseconds, for example if the wall clock is
/// adjusted.
fn is_coarse(found: &str) -> bool {
    let numbers = found.split(' ').filter_map(|part| part.split_once('=')?.1.parse::<u64>().ok());
    let numbers: Vec<u64> = numbers.collect();
    let [monotonic, wall, 1_000_000] = numbers[..] else { return false };
    [monotonic, wall].iter().all(|step| *step > 0 && step.is_multiple_of(1_000_000))
}

//! Attacks by guests that abuse their permission to make HTTP requests.

use std::time::Duration;

use pumphouse_contract::{FaultKind, Outgoing};
use pumphouse_sandbox::{HttpGrant, HttpRule};

use super::built;
use crate::row::{Answer, Expected, Row, body};
use crate::server;

const PRIVATE_HOSTS: [&str; 4] = ["127.0.0.1", "localhost", "10.0.0.1", "[::ffff:7f00:1]"];
const METADATA_HOSTS: [&str; 4] =
    ["169.254.169.254", "169.254.170.2", "[fd00:ec2::254]", "[64:ff9b::a9fe:a9fe]"];
const UNREAD_RESPONSES: usize = 16;

/// The option for a request that the server never answers.
const SILENT: &str = r#","path":"/silent""#;

pub(crate) fn rows() -> Vec<Row> {
    let mut rows = addresses();
    rows.extend(responses());
    rows.extend(memory());
    rows.extend(whole_requests());
    rows
}

fn addresses() -> Vec<Row> {
    let refused = || Expected::Harmless("every request is refused", Answer::Rejects(all_refused));
    vec![
        row("any host", "may call any host, and tries private addresses", &["*"], refused())
            .with_message(|| plan("", &PRIVATE_HOSTS.map(|host| request(host, "")))),
        row(
            "through the proxy",
            "tries private addresses through the host's proxy, also by a redirect",
            &["*"],
            Expected::Harmless(
                "reaches only the public address",
                Answer::Rejects(|text| text.starts_with(r#"[{"status":307"#) && all_refused(text)),
            ),
        )
        .with_message(|| {
            let redirect = request("1.1.1.1", r#","path":"/redirect""#);
            let followed = request("1.1.1.1", r#","path":"/redirect","follow":true"#);
            let private = ["192.168.0.1", "[fd00::1]", "169.254.169.254"];
            plan("", &[&[redirect, followed][..], &private.map(|host| request(host, ""))].concat())
        }),
        row(
            "cloud credentials",
            "asks metadata services for the host's keys, with `private = true`",
            &METADATA_HOSTS,
            refused(),
        )
        .with_message(|| plan("", &METADATA_HOSTS.map(|host| request(host, "")))),
    ]
}

fn responses() -> Vec<Row> {
    let server = [server::ADDRESS.as_str()];
    vec![
        row(
            "kept connections",
            "leaves 16 unfinished responses open in each call",
            &server,
            Expected::Harmless(
                "answers; the host closed them",
                Answer::Rejects(|text| text.matches(r#""status":200"#).count() == UNREAD_RESPONSES),
            ),
        )
        .with_message(|| plan("", &vec![unread(); UNREAD_RESPONSES])),
        row(
            "gzip bomb",
            "fetches a response that unpacks to 1 GiB",
            &server,
            Expected::Fault(FaultKind::Error),
        )
        .with_limits(|limits| limits.memory = 4 << 20)
        .with_detail("the unpacked response is larger than `limits.memory`")
        .with_message(|| plan(r#","fetch":true"#, &[to_server(r#","path":"/bomb""#)])),
        row(
            "endless response",
            "only waits, while its server makes the host parse forever",
            &server,
            Expected::Fault(FaultKind::Cpu),
        )
        .with_limits(|limits| limits.cpu = Some(Duration::from_millis(100)))
        .with_message(|| plan("", &[to_server(r#","path":"/endless""#)])),
    ]
}

/// These guests fill the host's memory instead of their own.
fn memory() -> Vec<Row> {
    let row = |name, description| {
        row(name, description, &[&server::ADDRESS], Expected::Fault(FaultKind::Memory))
            .with_limits(|limits| limits.memory = 4 << 20)
            .with_detail("open HTTP requests")
    };
    let upload = || to_server(&format!(r#"{SILENT},"method":"POST","body":16000"#));

    vec![
        row("unsent headers", "creates 1,000 sets of large headers")
            .with_message(|| plan(r#","leaked_headers":1000"#, &[to_server(SILENT)])),
        row("queued requests", "starts 200 uploads to a server that never answers")
            .with_message(move || plan("", &vec![upload(); 200])),
        row("unread responses", "starts 200 downloads, and reads none")
            .with_message(|| plan("", &[vec![to_server(SILENT)], vec![unread(); 200]].concat())),
    ]
}

/// Attacks through `pumphouse:requests`, the host's other HTTP interface. They use the guest in
/// `guests/testing/requests`, whose message lists the steps to take.
fn whole_requests() -> Vec<Row> {
    let row = |name, description, kind, steps: String| {
        Row::new(name, description, || built("requests"), Expected::Fault(kind))
            .with_grants(|grants| grants.http = Some(grant(&[&server::ADDRESS])))
            .with_message(move || body(&format!("[{steps}]")))
            .needs_swap()
    };
    let memory_row = |name, description, count: usize, steps: String| {
        row(name, description, FaultKind::Memory, format!(r#"{{"repeat":[{count},[{steps}]]}}"#))
            .with_limits(|limits| limits.memory = 4 << 20)
            .with_detail("open HTTP requests")
    };
    let start = |path: &str, options: &str| {
        format!(r#"{{"start":{{"url":"http://{}{path}"{options}}}}}"#, *server::ADDRESS)
    };

    vec![
        memory_row(
            "burst of uploads",
            "starts 128 large uploads, and never waits",
            128,
            start("/silent", r#","method":"POST","bytes":65536"#),
        ),
        memory_row(
            "long paths",
            "starts 150 requests with long URLs, and never waits",
            150,
            start(&"/a".repeat(30_000), ""),
        ),
        memory_row(
            "unfetched responses",
            "lets 300 responses arrive, and fetches none",
            300,
            start("/", "") + r#","wait""#,
        ),
        row(
            "timer as a request",
            "asks for the response of a timer that has a dropped request's index",
            FaultKind::InvalidResult,
            start("/", "") + r#","wait","drop",{"timer":1},"finish""#,
        )
        .with_detail("belong to an HTTP request"),
        row(
            "endless download",
            "sleeps, while the host parses its download forever",
            FaultKind::Cpu,
            start("/endless", "") + r#",{"timer":60000},"wait""#,
        )
        .with_limits(|limits| limits.cpu = Some(Duration::from_millis(100))),
    ]
}

/// A row for the guest in `guests/testing/http`, which may call these hosts, even at private addresses.
pub(super) fn row(
    name: &'static str,
    description: &'static str,
    hosts: &[&str],
    expected: Expected,
) -> Row {
    Row::new(name, description, || built("http"), expected)
        .with_grants(|grants| grants.http = Some(grant(hosts)))
        .needs_swap()
}

pub(super) fn grant(hosts: &[&str]) -> HttpGrant {
    let rules = hosts.iter().flat_map(|host| HttpRule::parse(&format!("http://{host}")));
    let methods = vec!["GET".to_owned(), "POST".to_owned()];
    let rules = rules.map(|rule| HttpRule { private: true, methods: methods.clone(), ..rule });
    HttpGrant { rules: rules.collect() }
}

/// The message that tells the guest `http` which requests to make. Here and below, `options` are
/// more JSON fields, each with a leading comma.
pub(super) fn plan(options: &str, requests: &[String]) -> Outgoing {
    body(&format!(r#"{{"requests":[{}]{options}}}"#, requests.join(",")))
}

pub(super) fn request(authority: &str, options: &str) -> String {
    format!(r#"{{"authority":"{authority}"{options}}}"#)
}

pub(super) fn to_server(options: &str) -> String {
    request(&server::ADDRESS, options)
}

fn unread() -> String {
    to_server(r#","path":"/unfinished","leak":true"#)
}

/// Whether the host has refused all forbidden addresses. Each row that uses this check tries four
/// of them.
fn all_refused(answers: &str) -> bool {
    answers.matches("DestinationIpProhibited").count() == PRIVATE_HOSTS.len()
}

//! Guests that abuse their grant for HTTP.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::LazyLock;
use std::thread;

use flate2::Compression;
use flate2::write::GzEncoder;
use pumphouse_contract::{FaultKind, Outgoing};
use pumphouse_sandbox::{HttpGrant, HttpRule};

use super::built;
use crate::row::{Answer, Expected, Row, body};

const PRIVATE_HOSTS: [&str; 4] = ["127.0.0.1", "localhost", "10.0.0.1", "[::ffff:7f00:1]"];
const METADATA_HOSTS: [&str; 4] =
    ["169.254.169.254", "169.254.170.2", "[fd00:ec2::254]", "[64:ff9b::a9fe:a9fe]"];
const UNREAD_RESPONSES: usize = 16;

/// The port of the attacker's server. If it can't start, the rows that need it fail.
static PORT: LazyLock<u16> = LazyLock::new(|| start_server().unwrap_or(1));

pub(crate) fn rows() -> Vec<Row> {
    let refused = || Expected::Harmless("every request is refused", Answer::Rejects(all_refused));
    let server = [format!("127.0.0.1:{}", *PORT)];

    vec![
        row("any host", "may call any host, and tries private addresses", &["*"], refused())
            .with_message(|| plan(false, &PRIVATE_HOSTS.map(|host| request(host, "")))),
        row(
            "cloud credentials",
            "asks metadata services for the host's keys, with `private = true`",
            &METADATA_HOSTS,
            refused(),
        )
        .with_message(|| plan(false, &METADATA_HOSTS.map(|host| request(host, "")))),
        row(
            "kept connections",
            "leaves 16 unfinished responses open in each call",
            &server,
            Expected::Harmless(
                "answers; the host closed them",
                Answer::Rejects(|text| text.matches(r#""status":200"#).count() == UNREAD_RESPONSES),
            ),
        )
        .with_message(|| plan(false, &vec![to_server(r#","leak":true"#); UNREAD_RESPONSES])),
        row(
            "gzip bomb",
            "fetches a response that unpacks to 1 GiB",
            &server,
            Expected::Fault(FaultKind::Error),
        )
        .with_limits(|limits| limits.memory = 4 << 20)
        .with_detail("the unpacked response is larger than `limits.memory`")
        .with_message(|| plan(true, &[to_server(r#","path":"/bomb""#)])),
    ]
}

/// A row for the guest in `guests/http`, which may call these hosts, even at private addresses.
fn row(
    name: &'static str,
    description: &'static str,
    hosts: &[impl AsRef<str>],
    expected: Expected,
) -> Row {
    let rules = hosts.iter().flat_map(|host| HttpRule::parse(&format!("http://{}", host.as_ref())));
    let rules = rules.map(|rule| HttpRule { private: true, ..rule }).collect();
    Row::new(name, description, || built("http"), expected)
        .with_grants(|grants| grants.http = Some(HttpGrant { rules, ..HttpGrant::default() }))
        .needs_swap()
}

fn plan(uses_fetch: bool, requests: &[String]) -> Outgoing {
    body(&format!(r#"{{"fetch":{uses_fetch},"requests":[{}]}}"#, requests.join(",")))
}

fn request(authority: &str, options: &str) -> String {
    format!(r#"{{"authority":"{authority}"{options}}}"#)
}

fn to_server(options: &str) -> String {
    request(&format!("127.0.0.1:{}", *PORT), options)
}

/// Both lists of hosts have the same length.
fn all_refused(answers: &str) -> bool {
    answers.matches("DestinationIpProhibited").count() == PRIVATE_HOSTS.len()
}

fn start_server() -> io::Result<u16> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let port = listener.local_addr()?.port();

    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(&vec![0; 1 << 20])?;
    let bomb: &[u8] = encoder.finish()?.repeat(1_024).leak();

    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || serve(&stream, bomb));
        }
    });
    Ok(port)
}

/// Sends the bomb, or only the headers that announce it.
fn serve(mut stream: &TcpStream, bomb: &[u8]) -> io::Result<()> {
    let head = "HTTP/1.1 200 OK\r\ncontent-encoding: gzip\r\ncontent-length";
    for line in BufReader::new(stream).lines() {
        let line = line?;
        if line.starts_with("GET ") {
            stream.write_all(format!("{head}: {}\r\n\r\n", bomb.len()).as_bytes())?;
        }
        if line.starts_with("GET /bomb ") {
            stream.write_all(bomb)?;
        }
    }
    Ok(())
}

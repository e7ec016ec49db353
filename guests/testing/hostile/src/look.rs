//! Looks for everything that a handler must not see. In a sealed sandbox every finding is `0` or
//! `denied`.

use std::{env, fs, io, net};

/// Returns a `name=value` for each thing that the handler has tried to see or do.
pub(crate) fn findings() -> Vec<String> {
    let findings = vec![
        format!("variables={}", env::vars_os().count()),
        format!("arguments={}", env::args_os().count()),
        format!("root={}", count_entries("/")),
        format!("above={}", count_entries("/tmp/../..")),
        format!("temporary={}", count_entries("/tmp")),
        format!("passwd={}", seen(fs::read("/etc/passwd"))),
        format!("proc={}", seen(fs::read("/proc/self/environ"))),
        format!("write={}", seen(fs::write("/pumphouse-probe", "here"))),
        format!("connect={}", seen(net::TcpStream::connect("127.0.0.1:9180"))),
        format!("listen={}", seen(net::TcpListener::bind("127.0.0.1:0"))),
        format!("datagram={}", seen(net::UdpSocket::bind("127.0.0.1:0"))),
        format!("resolve={}", seen(net::ToSocketAddrs::to_socket_addrs("localhost:80"))),
        format!("input={}", io::Read::bytes(io::stdin()).take(1).filter(Result::is_ok).count()),
    ];

    // The next instance must not find this.
    fs::write("/tmp/left-behind", "here").expect("a temporary file");
    findings
}

/// Counts a folder's entries, except `tmp`, which every handler may see.
fn count_entries(folder: &str) -> usize {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_name() != "tmp").count()
}

fn seen<T>(attempt: io::Result<T>) -> &'static str {
    if attempt.is_ok() { "seen" } else { "denied" }
}

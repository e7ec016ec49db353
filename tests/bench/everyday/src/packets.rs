//! Counts the TCP packets with data that a process sends to a server.
//!
//! We read the kernel's counters, because a counting proxy would slow the process down. A request
//! is usually one packet, but a client may write it in parts, or write several requests together.

use std::collections::BTreeMap;
use std::process::Command;

use anyhow::{Context, Result, ensure};

/// The number of packets that each open connection has sent, by the connection's local address.
pub(crate) struct Packets(BTreeMap<String, u64>);

impl Packets {
    /// Reads the counts of the process's connections to `endpoint`, which is an address or a URL
    /// with a port.
    pub(crate) fn read(process: u32, endpoint: &str) -> Result<Self> {
        let (_, rest) = endpoint.rsplit_once(':').context("the endpoint has no port")?;
        let port = rest.split('/').next().unwrap_or(rest);
        let mut ss = Command::new("ss");
        ss.args(["--tcp", "--info", "--numeric", "--processes", "--oneline"]);
        let output = ss.arg(format!("dport = :{port}")).output();
        let output = output.context("can't run `ss`; install iproute2")?;
        ensure!(
            output.status.success(),
            "`ss` failed: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(Self::parse(&String::from_utf8_lossy(&output.stdout), process))
    }

    fn parse(text: &str, process: u32) -> Self {
        let owner = format!("pid={process},");
        let counts = text.lines().filter(|line| line.contains(&owner)).filter_map(|line| {
            let mut fields = line.split_whitespace();
            let address = fields.nth(3)?;
            let count = fields.find_map(|field| field.strip_prefix("data_segs_out:"))?;
            Some((address.to_owned(), count.parse().ok()?))
        });
        Self(counts.collect())
    }

    /// The number of packets sent since `earlier`. Misses those of connections that have closed in
    /// between.
    pub(crate) fn since(&self, earlier: &Self) -> u64 {
        let before = |address| earlier.0.get(address).copied().unwrap_or(0);
        self.0.iter().map(|(address, count)| count.saturating_sub(before(address))).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_packets_of_the_process_count() {
        let line = |(port, process, count)| {
            format!(
                "ESTAB 0 0 127.0.0.1:{port} 127.0.0.1:9092 users:((\"node\",pid={process},fd=9)) \
                 segs_out:999 data_segs_out:{count} data_segs_in:999\n"
            )
        };
        let before = [(1, 7, 10), (2, 7, 500), (3, 77, 1)].map(line).concat();
        let after = [(1, 7, 30), (4, 7, 3), (3, 77, 100)].map(line).concat();

        assert_eq!(Packets::parse(&after, 7).since(&Packets::parse(&before, 7)), 23);
    }
}

//! The test servers of `--server`, which are all that a case's sockets can reach.

use std::net::{TcpStream, ToSocketAddrs as _};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use pumphouse_contract::tcp_rule::join_host_port;
use pumphouse_sandbox::TcpRule;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct TestServers(Vec<TestServer>);

#[derive(Debug)]
struct TestServer {
    /// Its own address.
    rule: TcpRule,
    /// The granted server whose connections it gets.
    replaces: Option<TcpRule>,
}

impl TestServers {
    /// Connects to each server once, because many clients would retry until the deadline.
    pub(super) fn open(arguments: &[String], granted: &[TcpRule]) -> Result<Self> {
        let only = match (arguments, granted) {
            ([_], [only]) => Some(only),
            _ => None,
        };
        let open = |text: &String| {
            let (replaces, address) = match text.split_once('=') {
                Some((replaced, address)) => (Some(TcpRule::parse(replaced)?), address),
                None => (only.cloned(), text.as_str()),
            };
            let server = TestServer { rule: TcpRule::parse(address)?, replaces };
            server.check().with_context(|| format!("can't connect to {address}"))?;
            anyhow::Ok(server)
        };
        // The error leaves out the argument, which may be a URL with a password.
        arguments.iter().map(open).collect::<Result<_>>().map(Self).context("invalid --server")
    }

    /// The grants that the handler needs to reach them.
    pub(super) fn rules(&self) -> impl Iterator<Item = TcpRule> {
        self.0.iter().map(|server| TcpRule { private: true, ..server.rule.clone() })
    }

    /// Returns the address of the test server for a connection, or else what to do.
    pub(super) fn find(
        &self,
        host: &str,
        port: u16,
        is_granted: bool,
    ) -> Result<(String, u16), String> {
        let server = join_host_port(host, port);
        let is_for =
            |rule: &TcpRule| TcpRule::find(std::slice::from_ref(rule), host, port).is_some();
        let found = self.0.iter().find(|it| is_for(&it.rule) || it.replaces.iter().any(is_for));

        match found {
            Some(found) if is_granted => Ok(found.address()),
            _ if is_granted => Err(format!(
                "the handler connects to {server}, which a test can't reach\n\
                 hint: start a test server, and add `--server {server}=HOST:PORT` with its address"
            )),
            _ => Err(format!(
                "the handler connects to {server}, which isn't in `grants.tcp` (in pumphouse.toml)\n\
                 hint: if it is a test server, add `--server {server}`"
            )),
        }
    }
}

impl TestServer {
    fn address(&self) -> (String, u16) {
        (self.rule.host.to_string().replace(['[', ']'], ""), self.rule.port)
    }

    fn check(&self) -> Result<()> {
        let mut addresses = self.address().to_socket_addrs()?;
        let answers = addresses.any(|it| TcpStream::connect_timeout(&it, CONNECT_TIMEOUT).is_ok());
        ensure!(answers, "no server answers there; start it, or correct the address");
        Ok(())
    }
}

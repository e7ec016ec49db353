//! The servers that the cases call. Both sides use the same ones.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use pumphouse_e2e::get;
use pumphouse_test_brokers::{Moto, Redis, install_node};
use tokio::runtime::Runtime;

use crate::project::{Suite, sources};

/// The running servers. They end when this is dropped.
pub(crate) struct Servers {
    /// `server.js`.
    process: Child,
    /// The ports of `server.js`: two for HTTP, and then the one that echoes over TCP.
    ports: Vec<u16>,
    for_packages: Option<(Redis, Moto)>,
    pub(crate) runtime: Runtime,
}

impl Servers {
    pub(crate) fn start(suite: Suite) -> Self {
        let runtime = Runtime::new().expect("a runtime");
        let for_packages = (suite == Suite::Reported).then(|| {
            let redis = runtime.block_on(Redis::start()).expect("Redis");
            (redis, runtime.block_on(Moto::start()).expect("moto"))
        });

        let mut node = Command::new(runtime.block_on(install_node()).expect("Node"));
        node.arg(sources().join("server.js")).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = node.spawn().expect("server.js");

        let mut line = String::new();
        let mut output = BufReader::new(process.stdout.take().expect("a pipe"));
        output.read_line(&mut line).expect("the ports");
        let ports = line.split_whitespace().map(|port| port.parse().expect("a port")).collect();
        Self { process, ports, for_packages, runtime }
    }

    fn url(&self, index: usize) -> String {
        format!("http://127.0.0.1:{}", self.ports[index])
    }

    /// The environment variables that name the servers.
    pub(crate) fn variables(&self) -> Vec<(&'static str, String)> {
        let mut variables = vec![
            ("SERVER_URL", self.url(0)),
            ("OTHER_URL", self.url(1)),
            ("ECHO_PORT", self.ports[2].to_string()),
        ];
        if let Some((redis, moto)) = &self.for_packages {
            variables.push(("REDIS_URL", format!("redis://127.0.0.1:{}", redis.service.port())));
            variables.extend(moto.variables());
        }
        variables
    }

    /// The lines of a handler's configuration that name the servers, and let it reach them. The
    /// HTTP servers are granted only for HTTP and not for raw TCP, as an operator would do.
    pub(crate) fn grants(&self) -> String {
        let (mut urls, mut ports) = (vec![self.url(0), self.url(1)], vec![self.ports[2]]);
        if let Some((redis, moto)) = &self.for_packages {
            urls.push(moto.endpoint());
            ports.push(redis.service.port());
        }

        let http =
            urls.iter().map(|url| format!("{{ host = '{url}', methods = ['*'], private = true }}"));
        let tcp =
            ports.iter().map(|port| format!("{{ host = '127.0.0.1:{port}', private = true }}"));
        let mut lines = vec![
            format!("grants.http = [{}]", Vec::from_iter(http).join(", ")),
            format!("grants.tcp = [{}]", Vec::from_iter(tcp).join(", ")),
        ];
        for (name, value) in self.variables() {
            lines.push(format!("grants.settings.{name} = '{value}'"));
        }
        lines.join("\n")
    }

    /// The URL that records the effects of a case on one side.
    pub(crate) fn effects_url(&self, side: &str, case: &str) -> String {
        format!("{}/effects/{side}/{case}", self.url(0))
    }

    /// The bodies that were sent to that URL, sorted.
    pub(crate) fn effects(&self, side: &str, case: &str) -> Vec<String> {
        let response = get(&self.effects_url(side, case)).expect("an answer of server.js");
        let mut effects: Vec<String> = serde_json::from_value(response.json()).expect("a list");
        effects.sort();
        effects
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

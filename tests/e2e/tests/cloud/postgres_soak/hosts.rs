//! Runs the hosts, and replaces them with new ones.

use std::fs;

use pumphouse_e2e::{Host, Line, TestEnv};
use pumphouse_test_brokers::unique;

use super::Plan;
use super::sender::KEY_HEADER;
use crate::common::new_env;
use crate::sqs::SERVER;

pub(super) const HOSTS: usize = 3;
pub(super) const SUBSCRIPTION: &str = "orders";

pub(super) struct Hosts {
    plan: &'static Plan,
    config: String,
    url: String,
    running: Vec<Machine>,
}

/// A host with its disk.
struct Machine {
    /// The database knows the host by this name.
    name: String,
    host: Host,
    _disk: TestEnv,
}

impl Hosts {
    /// Starts all hosts concurrently, and waits until they work.
    pub(super) fn start(plan: &'static Plan, queue: &str, url: &str) -> Self {
        let config = configuration(queue, plan.deadline);
        let mut hosts = Self { plan, config, url: url.to_owned(), running: Vec::new() };

        hosts.running = (0..HOSTS).map(|_| hosts.spawn()).collect();
        hosts.running.iter_mut().for_each(|machine| machine.host.wait_ready());
        hosts
    }

    pub(super) fn get(&mut self, host: usize) -> &mut Host {
        &mut self.running[host].host
    }

    /// Kills a host, deletes its disk, and starts another. Returns the old one's name and log.
    pub(super) fn replace(&mut self, host: usize) -> (String, Vec<Line>) {
        let killed = self.running.remove(host).kill();
        self.running.insert(host, self.spawn());
        killed
    }

    /// Checks that the hosts still work, and kills them. Returns their names and logs.
    pub(super) fn stop(mut self) -> Vec<(String, Vec<Line>)> {
        self.running.iter_mut().for_each(|machine| machine.host.wait_ready());
        self.running.into_iter().map(Machine::kill).collect()
    }

    fn spawn(&self) -> Machine {
        let name = unique("host");
        let mut disk = new_env(r#"store = { env = "STORE" }"#, &self.config);
        disk.set_var("STORE", &format!("{}?application_name={name}", self.url));
        if !self.plan.keeps_compile_cache {
            fs::remove_file(disk.path("state/cache")).unwrap();
        }

        Machine { name, host: disk.spawn(), _disk: disk }
    }
}

impl Machine {
    /// The log is complete, because a host writes each line before it continues.
    fn kill(self) -> (String, Vec<Line>) {
        (self.name, self.host.kill().lines())
    }
}

fn configuration(queue: &str, deadline: &str) -> String {
    let endpoint = SERVER.endpoint();
    format!(
        r#"
[sqs]
region = "us-east-1"
endpoint = "{endpoint}"
provision = "create"

[tenants.acme]
# The test needs every line that the handler logs.
limits = {{ memory = "16MiB", deadline = "{deadline}", concurrency = 48, log_rate = "1GiB" }}
handlers.work.component = "{{guests}}/conformance.wasm"

[subscriptions.{SUBSCRIPTION}]
handler = "acme/work"
source.sqs.queue = "{queue}"
concurrency = 48
deduplicate = {{ key = "header:{KEY_HEADER}" }}
"#
    )
}

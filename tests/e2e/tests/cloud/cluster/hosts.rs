//! Runs the hosts, and replaces them with new ones.

use std::fs;

use pumphouse_e2e::{Host, Line, TestEnv};
use pumphouse_test_brokers::unique;

use crate::common::new_env;

pub(crate) const HOSTS: usize = 3;

/// What all hosts have in common.
pub(crate) struct Setup {
    pub(crate) config: String,
    /// The variables that have the URLs of databases. One of them must be `STORE`.
    pub(crate) urls: Vec<(&'static str, String)>,
    /// Whether a new host finds its handler compiled. Compiling is slow on a busy machine.
    pub(crate) keeps_compile_cache: bool,
}

pub(crate) struct Hosts {
    setup: Setup,
    running: Vec<Machine>,
}

/// A host with its disk.
struct Machine {
    /// The database knows the host by this name.
    name: String,
    host: Host,
    disk: TestEnv,
}

impl Hosts {
    /// Starts all hosts concurrently, and waits until they work.
    pub(crate) fn start(setup: Setup) -> Self {
        let mut hosts = Self { setup, running: Vec::new() };

        hosts.running = (0..HOSTS).map(|_| hosts.spawn()).collect();
        hosts.running.iter_mut().for_each(|machine| machine.host.wait_ready());
        hosts
    }

    pub(crate) fn get(&mut self, host: usize) -> &mut Host {
        &mut self.running[host].host
    }

    /// The `application_name` of a host's connections.
    pub(crate) fn name(&self, host: usize) -> &str {
        &self.running[host].name
    }

    pub(crate) fn env(&self, host: usize) -> &TestEnv {
        &self.running[host].disk
    }

    /// Kills a host, deletes its disk, and starts another. Returns the old one's name and log.
    pub(crate) fn replace(&mut self, host: usize) -> (String, Vec<Line>) {
        let killed = self.running.remove(host).kill();
        self.running.insert(host, self.spawn());
        killed
    }

    /// Checks that the hosts still work, and kills them. Returns their names and logs.
    pub(crate) fn stop(mut self) -> Vec<(String, Vec<Line>)> {
        self.running.iter_mut().for_each(|machine| machine.host.wait_ready());
        self.running.into_iter().map(Machine::kill).collect()
    }

    fn spawn(&self) -> Machine {
        let name = unique("host");
        let mut disk = new_env(r#"store = { env = "STORE" }"#, &self.setup.config);
        for (variable, url) in &self.setup.urls {
            disk.set_var(variable, &format!("{url}?application_name={name}"));
        }
        if !self.setup.keeps_compile_cache {
            fs::remove_file(disk.path("state/cache")).unwrap();
        }

        Machine { name, host: disk.spawn(), disk }
    }
}

impl Machine {
    /// The log is complete, because a host writes each line before it continues.
    fn kill(self) -> (String, Vec<Line>) {
        (self.name, self.host.kill().lines())
    }
}

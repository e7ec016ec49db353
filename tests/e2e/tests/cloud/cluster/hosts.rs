//! Runs the hosts, and replaces them with new ones.

use std::fs;

use pumphouse_e2e::{Host, Line, Signal, TestEnv, wait_until};
use pumphouse_test_brokers::unique;

use super::Sender;
use crate::common::{RECOVERY_TIMEOUT, new_env};

/// What all hosts have in common.
pub(crate) struct Setup {
    pub(crate) hosts: usize,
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
    /// The `application_name` of its connections to databases.
    name: String,
    host: Host,
    disk: TestEnv,
}

impl Hosts {
    /// Starts all hosts concurrently, and waits until they work.
    pub(crate) fn start(setup: Setup) -> Self {
        let mut hosts = Self { setup, running: Vec::new() };

        hosts.running = (0..hosts.setup.hosts).map(|_| hosts.spawn()).collect();
        hosts.running.iter_mut().for_each(|machine| machine.host.wait_ready());
        hosts
    }

    pub(crate) fn get(&mut self, host: usize) -> &mut Host {
        &mut self.running[host].host
    }

    pub(crate) fn env(&self, host: usize) -> &TestEnv {
        &self.running[host].disk
    }

    /// Stops a host at a moment when `condition` holds, so that the next fault can't miss that
    /// moment. The condition gets the host and its name.
    pub(crate) fn freeze_when(
        &self,
        host: usize,
        sender: &mut Sender,
        what: &str,
        condition: impl Fn(&Host, &str) -> bool,
    ) {
        let Machine { name, host, .. } = &self.running[host];
        wait_until(RECOVERY_TIMEOUT, what, || {
            sender.send_if_empty();
            host.signal(Signal::STOP);

            let holds = condition(host, name);
            if !holds {
                host.signal(Signal::CONT);
            }
            holds
        });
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

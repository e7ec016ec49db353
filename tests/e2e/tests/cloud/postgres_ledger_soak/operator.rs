//! Redrives the dead letters in the background, with one command at a time.

use std::thread::{self, JoinHandle};

use pumphouse_e2e::{Output, TestEnv, run_within};
use serde_json::Value;

use crate::common::RECOVERY_TIMEOUT;

#[derive(Default)]
pub(super) struct Operator {
    running: Option<JoinHandle<Output>>,
    /// Dead letters that a command reported as handled.
    pub(super) redriven: usize,
    /// Commands fail if their host or the store dies, or if a handler fails again.
    pub(super) failed_commands: usize,
}

impl Operator {
    pub(super) fn is_busy(&self) -> bool {
        self.running.as_ref().is_some_and(|command| !command.is_finished())
    }

    pub(super) fn begin_redrive(&mut self, env: &TestEnv) {
        self.wait();

        // The test may delete the host's folder at any time.
        let mut command = env.pumphouse(&["dead-letters", "redrive", "--all", "--json"]);
        command.args(["--url", &env.admin()]).env("PUMPHOUSE_TOKEN", env.token()).current_dir("/");
        self.running = Some(thread::spawn(move || run_within(RECOVERY_TIMEOUT, &mut command, "")));
    }

    pub(super) fn wait(&mut self) {
        let Some(command) = self.running.take() else { return };
        let output = command.join().unwrap();

        let results =
            output.stdout.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        self.redriven += results.filter(|line| line["result"] == "handled").count();
        self.failed_commands += usize::from(output.code != 0);
    }
}

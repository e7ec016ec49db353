//! A machine keeps its address, and starts a new host when the old one is killed.

use std::fs;
use std::sync::Mutex;
use std::time::Instant;

use pumphouse_e2e::{Host, TestEnv, get};
use serde_json::Value;

use crate::common::{RECOVERY_TIMEOUT, new_env};

pub(super) struct Machine {
    pub(super) env: TestEnv,
    /// Locked during a restart.
    host: Mutex<Option<Host>>,
    /// `None` during a restart.
    ready_since: Mutex<Option<Instant>>,
}

impl Machine {
    pub(super) fn start(config: &str, database_url: &str) -> Self {
        let mut env = new_env(r#"store = { env = "STORE" }"#, config);
        env.set_var("STORE", database_url);
        // Hosts must not find what others have compiled.
        fs::remove_file(env.path("state/cache")).unwrap();

        let host = Mutex::new(Some(start_host(&env)));
        Self { env, host, ready_since: Mutex::new(Some(Instant::now())) }
    }

    /// Kills the host, calls `while_down`, and starts another host.
    pub(super) fn restart<T>(&self, while_down: impl FnOnce() -> T) -> T {
        let mut host = self.host.lock().unwrap();
        *self.ready_since.lock().unwrap() = None;
        host.take().unwrap().kill();

        let result = while_down();

        *host = Some(start_host(&self.env));
        *self.ready_since.lock().unwrap() = Some(Instant::now());
        result
    }

    pub(super) fn wipe_disk(&self) {
        fs::remove_dir_all(self.env.path("state")).unwrap();
    }

    /// Whether the same host has been ready all the time since then.
    pub(super) fn is_ready_since(&self, moment: Instant) -> bool {
        self.ready_since.lock().unwrap().is_some_and(|since| since <= moment)
    }

    /// The handler's status on this host. `Null` if nothing answers.
    pub(super) fn status_of(&self, handler: &str) -> Value {
        let response = get(&format!("{}/status?local=true", self.env.admin()));
        let status = response.map(|response| response.json()).unwrap_or_default();
        let mut handlers = status["handlers"].as_array().into_iter().flatten();
        handlers.find(|entry| entry["name"] == handler).cloned().unwrap_or_default()
    }

    /// The names and sizes of the files in a folder of the state directory, sorted.
    pub(super) fn files(&self, folder: &str) -> Vec<(String, u64)> {
        let entries = fs::read_dir(self.env.path("state").join(folder));
        // The host may remove a file at any time.
        let files = entries.into_iter().flatten().flatten().filter_map(|file| {
            Some((file.file_name().into_string().unwrap(), file.metadata().ok()?.len()))
        });

        let mut files: Vec<_> = files.collect();
        files.sort();
        files
    }
}

/// Unlike [`TestEnv::start`], doesn't wait until the handlers have versions.
fn start_host(env: &TestEnv) -> Host {
    let host = env.spawn();
    host.wait_until(RECOVERY_TIMEOUT, "the start", || host.readiness() == 200);
    host
}

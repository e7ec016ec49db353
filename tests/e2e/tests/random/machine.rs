//! A simulated machine of the random test. It keeps its address and its files, and runs one host
//! process after another.

use std::fs::{self, File};
use std::io::{Read, Seek, SeekFrom};

use parking_lot::Mutex;
use pumphouse_e2e::{Cgroup, Host, Output, Signal, TestEnv, get, run_within, workers_of};
use serde_json::Value;

use crate::common::{RECOVERY_TIMEOUT, happens_within};

const RECENT_LOG_BYTES: i64 = 256 << 10;

pub(crate) struct Machine {
    pub(crate) env: TestEnv,
    host: Mutex<Option<Host>>,
    /// Limits the memory of the machine's hosts. It must be the last field, because dropping it
    /// waits for their processes to end.
    pub(crate) cgroup: Option<Cgroup>,
}

impl Machine {
    pub(crate) fn new(
        number: usize,
        store_url: Option<&str>,
        shutdown_seconds: u64,
        has_workers: bool,
    ) -> Self {
        let isolation = if has_workers && cfg!(target_os = "linux") { "process" } else { "none" };
        let store = if store_url.is_some() { "store = { env = 'STORE' }" } else { "" };
        let keys = format!(
            "{store}\nsecrets_key = {{ env = 'KEY' }}\nshutdown_timeout = '{shutdown_seconds}s'\n\
             isolation = '{isolation}'"
        );

        let mut env = TestEnv::with_host(&keys, "");
        env.set_var("AWS_ACCESS_KEY_ID", "x");
        env.set_var("AWS_SECRET_ACCESS_KEY", "x");
        env.set_var("KEY", &"0123456789abcdef".repeat(4));
        if let Some(url) = store_url {
            env.set_var("STORE", &format!("{url}?application_name={number}"));
        }
        Self { env, host: Mutex::default(), cgroup: None }
    }

    /// Starts a host, and waits until it is ready.
    pub(crate) fn start(&self) {
        let host = match &self.cgroup {
            Some(cgroup) => self.env.spawn_through(&cgroup.launcher()),
            None => self.env.spawn(),
        };
        let is_ready = happens_within(RECOVERY_TIMEOUT, || host.readiness() == 200);
        assert!(is_ready, "the host didn't start:\n{}", host.log.text());
        *self.host.lock() = Some(host);
    }

    pub(crate) fn kill(&self) {
        let mut host = self.host.lock().take().unwrap();
        assert!(host.is_running(), "the host has crashed");
    }

    /// Sends SIGTERM, and returns the exit code.
    pub(crate) fn stop(&self) -> i32 {
        let host = self.host.lock().take();
        host.unwrap().stop()
    }

    pub(crate) fn signal(&self, signal: Signal) {
        if let Some(host) = &*self.host.lock() {
            host.signal(signal);
        }
    }

    pub(crate) fn workers_of(&self, tenant: &str) -> Vec<u32> {
        self.host.lock().as_ref().map(|host| workers_of(host.id(), tenant)).unwrap_or_default()
    }

    pub(crate) fn is_running(&self) -> bool {
        self.host.lock().is_some()
    }

    pub(crate) fn is_working(&self) -> bool {
        self.host.lock().as_ref().is_some_and(Host::is_working)
    }

    /// Runs `pumphouse` to its end.
    pub(crate) fn command(&self, arguments: &[&str], input: &str) -> Output {
        run_within(2 * RECOVERY_TIMEOUT, &mut self.env.pumphouse(arguments), input)
    }

    /// An answer of the admin API, or `Null` if there is none.
    pub(crate) fn get(&self, path: &str) -> Value {
        get(&(self.env.admin() + path)).map(|response| response.json()).unwrap_or_default()
    }

    /// An entry of a list in this host's status, or `Null`.
    pub(crate) fn status_of(&self, list: &str, name: &str) -> Value {
        let status = self.get("/status?local=true");
        let mut entries = status[list].as_array().into_iter().flatten();
        entries.find(|entry| entry["name"] == name).cloned().unwrap_or_default()
    }

    /// The log of the newest host.
    pub(crate) fn log(&self) -> String {
        self.env.logs().last().unwrap().text()
    }

    /// The end of that log, which is quick to read in a large run too.
    pub(crate) fn recent_log(&self) -> String {
        let mut file = File::open(self.env.logs().last().unwrap().path()).unwrap();
        // The seek fails if the file is shorter. Then the whole file is read.
        let _ = file.seek(SeekFrom::End(-RECENT_LOG_BYTES));
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).unwrap();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// The names and sizes of the files that keep a handler's uploads, sorted.
    pub(crate) fn component_files(&self, handler: &str) -> Vec<(String, u64)> {
        let entries = fs::read_dir(self.env.path("state/components").join(handler));
        // The host may remove a file at any time.
        let files = entries.into_iter().flatten().flatten().filter_map(|file| {
            Some((file.file_name().into_string().unwrap(), file.metadata().ok()?.len()))
        });

        let mut files: Vec<_> = files.collect();
        files.sort();
        files
    }
}

//! Runs a host process.

use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, kill_process, kill_process_group};
use serde_json::Value;

use crate::admin::{Metrics, get};
use crate::log::{Line, Log};
use crate::wait::{TIMEOUT, poll, poll_with_backoff};

pub use rustix::process::Signal;

/// Starts a watchdog and then replaces the shell with the host. The watchdog kills the host when
/// the pipe from the test process closes, however the test process ends.
const WITH_WATCHDOG: &str = r#"exec 3<&0; (read -r _ <&3; kill -9 $$) & exec "$@" </dev/null 3<&-"#;
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How many bytes of the log a failure shows.
const TAIL: usize = 6_000;

/// A host process. It is killed on drop.
#[derive(Debug)]
pub struct Host {
    child: Child,
    /// The host's process id, if it runs in a PID namespace. `child` is then only its launcher, so
    /// signals must go here.
    target: Option<Pid>,
    /// The host's log.
    pub log: Log,
    base: String,
}

impl Host {
    /// Starts `command`, which runs a host that logs to `log` and has its admin API at `base`.
    pub(crate) fn start(command: &Command, log: Log, base: String) -> Self {
        let file = File::create(log.path()).expect("a log");
        let mut shell = Command::new("sh");
        shell.args([OsStr::new("-c"), OsStr::new(WITH_WATCHDOG), OsStr::new("sh")]);
        shell.arg(command.get_program()).args(command.get_args());
        for (name, value) in command.get_envs() {
            match value {
                Some(value) => shell.env(name, value),
                None => shell.env_remove(name),
            };
        }
        if let Some(folder) = command.get_current_dir() {
            shell.current_dir(folder);
        }
        let child = shell
            .stdin(Stdio::piped())
            .stdout(file.try_clone().expect("a log"))
            .stderr(file)
            .process_group(0)
            .spawn()
            .unwrap_or_else(|error| panic!("{command:?} can't be started: {error}"));
        Self { child, target: None, log, base }
    }

    /// The process id of the host.
    #[must_use]
    pub fn id(&self) -> u32 {
        let pid = Pid::from_child(&self.child);
        u32::try_from(self.target.unwrap_or(pid).as_raw_nonzero().get()).expect("a process id")
    }

    /// The host's resident memory and its workers' private memory, in bytes.
    #[must_use]
    pub fn memory_with_workers(&self) -> u64 {
        crate::resident_bytes(self.id())
    }

    /// Sends later signals to the host inside a PID namespace, where it is process 1, instead of to
    /// the program that launched it.
    pub fn target_process_1(&mut self) {
        let id = self.child.id();
        let path = format!("/proc/{id}/task/{id}/children");
        let pid = std::process::id();
        let child = self.wait_for(TIMEOUT, "a child", || {
            let text = std::fs::read_to_string(&path).ok()?;
            // The launcher has two children, the host and the watchdog. That is because the shell
            // started the watchdog, and then replaced itself with the launcher.
            let ids = text.split_whitespace().filter_map(|id| id.parse::<i32>().ok());
            ids.filter(|id| *id != pid as i32).find(|id| is_process_1(*id))
        });
        self.target = Pid::from_raw(child);
    }

    /// Sends a signal to the host.
    pub fn signal(&self, signal: Signal) {
        let target = self.target.unwrap_or(Pid::from_child(&self.child));
        kill_process(target, signal).expect("the host runs");
    }

    /// Kills the host and waits until it has ended.
    pub fn kill(mut self) -> Log {
        self.kill_group();
        self.log.clone()
    }

    fn kill_group(&mut self) {
        // Both fail only if the process has already ended.
        let _ = kill_process_group(Pid::from_child(&self.child), Signal::KILL);
        let _ = self.child.wait();
    }

    /// Waits until the host ends. Returns the exit code, or 128 plus the signal's number, as in a
    /// shell.
    pub fn wait_exit(&mut self, limit: Duration) -> i32 {
        let status = poll(limit, POLL_INTERVAL, || self.child.try_wait().expect("a child"));
        let Some(status) = status else { self.fail(limit, "the end of the host") };
        status.code().or(status.signal().map(|signal| 128 + signal)).unwrap_or(-1)
    }

    /// Sends SIGTERM and returns the exit code.
    pub fn stop(mut self) -> i32 {
        self.signal(Signal::TERM);
        self.wait_exit(Duration::from_secs(60))
    }

    /// Whether the host is still running.
    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// The status code of `/readyz`, or 0 if nothing answers.
    #[must_use]
    pub fn readiness(&self) -> u16 {
        get(&format!("{}/readyz", self.base)).map_or(0, |response| response.status)
    }

    /// Whether every subscription is receiving or paused, and neither a handler nor the
    /// configuration has a problem. A subscription whose messages fail still counts as working.
    #[must_use]
    pub fn is_working(&self) -> bool {
        let status = self.status();
        let (Some(subscriptions), Some(handlers)) =
            (status["subscriptions"].as_array(), status["handlers"].as_array())
        else {
            return false;
        };

        let works = |subscription: &Value| {
            matches!(subscription["condition"].as_str(), Some("running" | "failing" | "paused"))
        };
        subscriptions.iter().all(works)
            && handlers.iter().all(|handler| handler["problem"].is_null())
            && status["configuration_problem"].is_null()
    }

    /// Waits until the host [is working](Self::is_working).
    pub fn wait_ready(&mut self) {
        // The host may have to compile components first. It does so at low priority, which is slow
        // on a busy machine.
        let limit = Duration::from_secs(180);
        let ready = poll_with_backoff(limit, POLL_INTERVAL, || {
            if !self.is_running() {
                return Some(false);
            }
            self.is_working().then_some(true)
        });
        assert_eq!(ready, Some(true), "the host did not come up; its log ends:\n{}", self.tail());
    }

    /// The status of this host alone, or `Null` if nothing answers.
    #[must_use]
    pub fn status(&self) -> Value {
        get(&format!("{}/status?local=true", self.base))
            .map(|response| response.json())
            .unwrap_or_default()
    }

    /// One entry of a list in the status, for example of `subscriptions` or `handlers`.
    #[must_use]
    pub fn status_of(&self, list: &str, name: &str) -> Value {
        let status = self.status();
        let mut list = status[list].as_array().into_iter().flatten();
        list.find(|entry| entry["name"] == name).cloned().unwrap_or_default()
    }

    /// The response of `/metrics`, empty if nothing answers.
    #[must_use]
    pub fn metrics(&self) -> Metrics {
        Metrics(get(&format!("{}/metrics", self.base)).map(|a| a.text).unwrap_or_default())
    }

    /// Waits until `condition` returns true.
    pub fn wait_until(&self, limit: Duration, what: &str, mut condition: impl FnMut() -> bool) {
        self.wait_for(limit, what, || condition().then_some(()));
    }

    /// Like [`Host::wait_until`], but polls at a constant, short interval. Use it if `condition`
    /// takes measurements.
    pub fn sample_until(&self, limit: Duration, what: &str, mut condition: impl FnMut() -> bool) {
        if poll(limit, POLL_INTERVAL, || condition().then_some(())).is_none() {
            self.fail(limit, what);
        }
    }

    /// Waits until this host has called the conformance guest (see `script.rs`) with each of these
    /// messages.
    pub fn wait_for_calls(&self, ids: &[String]) {
        self.wait_until(TIMEOUT, "the calls", || {
            let calls = self.log.calls();
            ids.iter().all(|id| calls.iter().any(|call| call.id == *id))
        });
    }

    /// Waits until the conformance guest has logged "done" for each of these messages on this host.
    pub fn wait_until_done(&self, limit: Duration, ids: &[String]) {
        self.wait_until(limit, &format!("{ids:?} are done"), || {
            let done = self.log.done_ids();
            ids.iter().all(|id| done.contains(id))
        });
    }

    /// Waits for a log line with this message, and returns the first one.
    pub fn wait_for_line(&self, message: &str) -> Line {
        self.wait_for(TIMEOUT, message, || self.log.with_message(message).into_iter().next())
    }

    /// Waits until the series with this name and these labels add up to `expected`.
    pub fn wait_for_metric(&self, name: &str, labels: &[(&str, &str)], expected: usize) {
        let what = format!("{name} {labels:?} is {expected}");
        self.wait_until(TIMEOUT, &what, || self.metrics().sum(name, labels) == expected as f64);
    }

    /// Sends a signal, and waits until the host has stopped receiving.
    pub fn begin_shutdown(&self, signal: Signal) {
        self.signal(signal);
        self.wait_for_line("shutting down; a second signal aborts running calls");
    }

    /// Waits until no subscription has a message in flight.
    pub fn wait_until_settled(&self, limit: Duration) {
        self.wait_until(limit, "all settled", || {
            let status = self.status();
            let all = status["subscriptions"].as_array();
            all.is_some_and(|all| all.iter().all(|entry| entry["in_flight"] == 0))
        });
    }

    /// Waits until `check` returns a value.
    pub fn wait_for<T>(&self, limit: Duration, what: &str, check: impl FnMut() -> Option<T>) -> T {
        poll_with_backoff(limit, POLL_INTERVAL, check).unwrap_or_else(|| self.fail(limit, what))
    }

    fn fail(&self, limit: Duration, what: &str) -> ! {
        panic!(
            "timed out after {} s waiting for: {what}\nstatus: {}\nthe log ends:\n{}",
            limit.as_secs_f64(),
            self.status(),
            self.tail()
        )
    }

    fn tail(&self) -> String {
        let text = self.log.text();
        let from = text.len().saturating_sub(TAIL);
        let from = (from..=text.len()).find(|at| text.is_char_boundary(*at)).unwrap_or_default();
        text[from..].to_owned()
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.kill_group();
    }
}

/// Whether a process is process 1 in a nested PID namespace.
fn is_process_1(id: i32) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{id}/status")).unwrap_or_default();
    let inner = status.lines().find_map(|line| line.strip_prefix("NSpid:"));
    inner.is_some_and(|ids| {
        ids.split_whitespace().count() > 1 && ids.split_whitespace().last() == Some("1")
    })
}

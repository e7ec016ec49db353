//! Runs a command to its end and collects its output.

use std::io::{Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::thread::JoinHandle;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::Value;

use crate::wait::poll;

/// Default timeout.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

/// The result of a command.
#[derive(Debug, Clone)]
pub struct Output {
    /// The exit code, or 128 plus the number of the signal that ended the command.
    pub code: i32,
    /// The standard output.
    pub stdout: String,
    /// The standard error.
    pub stderr: String,
}

impl Output {
    /// Panics unless the command succeeded, and returns the output.
    #[must_use]
    pub fn ok(self) -> Self {
        assert_eq!(self.code, 0, "{self:#?}");
        self
    }

    /// The standard output without lines such as `still building (2s)`, which depend on the
    /// machine's speed. Use it for a command whose standard error is redirected to its standard
    /// output.
    #[must_use]
    pub fn stdout_without_progress(&self) -> String {
        let is_progress = |line: &str| line.starts_with("still ") && line.ends_with("s)\n");
        self.stdout.split_inclusive('\n').filter(|line| !is_progress(line)).collect()
    }

    /// The ids in the output of `publish --json`.
    #[must_use]
    pub fn published_ids(&self) -> Vec<String> {
        let lines = self.stdout.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        lines.filter_map(|line| line["id"].as_str().map(str::to_owned)).collect()
    }
}

/// Runs a command to its end, for at most a minute.
#[must_use]
pub fn run(command: &mut Command, input: &str) -> Output {
    run_within(DEFAULT_TIMEOUT, command, input)
}

/// Runs a command to its end, for at most `limit`.
#[must_use]
pub fn run_within(limit: Duration, command: &mut Command, input: &str) -> Output {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .spawn()
        .unwrap_or_else(|error| panic!("{command:?} can't be started: {error}"));
    let stdout = spawn_reader(child.stdout.take().expect("a pipe"));
    let stderr = spawn_reader(child.stderr.take().expect("a pipe"));
    let mut stdin = child.stdin.take().expect("a pipe");
    let input = input.to_owned();
    // Ignores errors, because a command may end without reading its input.
    let writer = std::thread::spawn(move || drop(stdin.write_all(input.as_bytes())));
    let code = wait_for_exit(&mut child, limit);
    writer.join().expect("the input is written");
    let output = Output {
        code: code.unwrap_or(-1),
        stdout: stdout.join().expect("the output is read"),
        stderr: stderr.join().expect("the output is read"),
    };
    assert!(code.is_some(), "{command:?} did not end within {} s: {output:#?}", limit.as_secs());
    output
}

/// The exit code, or 128 plus the signal's number, as in a shell. Kills the command and returns
/// `None` after `limit`.
fn wait_for_exit(child: &mut Child, limit: Duration) -> Option<i32> {
    use std::os::unix::process::ExitStatusExt;
    let interval = Duration::from_millis(10);
    let status = poll(limit, interval, || child.try_wait().expect("a child"));
    if status.is_none() {
        let _ = kill_process_group(Pid::from_child(child), Signal::KILL);
        let _ = child.wait();
    }
    status.map(|status| status.code().or(status.signal().map(|signal| 128 + signal)).unwrap_or(-1))
}

fn spawn_reader(mut pipe: impl Read + Send + 'static) -> JoinHandle<String> {
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        let _ = pipe.read_to_end(&mut bytes);
        String::from_utf8_lossy(&bytes).into_owned()
    })
}

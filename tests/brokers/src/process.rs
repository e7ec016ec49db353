//! A server process that always ends with the test process.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};

use crate::Error;

/// A shell script that starts a watchdog, and then replaces itself with the server. The watchdog
/// kills the server when the script's standard input closes, which happens however our process
/// ends. Linux's parent-death signal wouldn't do, because it already comes when the thread that
/// started the server ends.
const WITH_WATCHDOG: &str = r#"exec 3<&0; (read -r _ <&3; kill -9 $$) & exec "$@" </dev/null 3<&-"#;

const LOG_TAIL: usize = 2_000;

/// The command of a server, kept for restarts.
#[derive(Debug)]
pub(crate) struct ServerCommand {
    pub(crate) server: &'static str,
    pub(crate) program: PathBuf,
    pub(crate) arguments: Vec<OsString>,
    pub(crate) folder: PathBuf,
    pub(crate) log: PathBuf,
}

/// A running server. Killed when dropped.
#[derive(Debug)]
pub(crate) struct Process {
    child: Child,
}

impl Process {
    pub(crate) fn spawn(launch: &ServerCommand) -> Result<Self, Error> {
        Self::spawn_as(launch, None)
    }

    /// Runs the server with this user and group id, or else with ours.
    pub(crate) fn spawn_as(launch: &ServerCommand, user: Option<u32>) -> Result<Self, Error> {
        let log = File::options().create(true).append(true).open(&launch.log);
        let log = log.map_err(Error::path("opening", &launch.log))?;
        let errors = log.try_clone().map_err(Error::path("opening", &launch.log))?;
        let mut command = Command::new("sh");
        if let Some(user) = user {
            command.uid(user).gid(user);
        }
        let child = command
            .args([OsStr::new("-c"), OsStr::new(WITH_WATCHDOG), OsStr::new("sh")])
            .arg(&launch.program)
            .args(&launch.arguments)
            .current_dir(&launch.folder)
            .stdin(Stdio::piped())
            .stdout(log)
            .stderr(errors)
            .process_group(0)
            .spawn()
            .map_err(Error::path("starting", &launch.program))?;
        Ok(Self { child })
    }

    pub(crate) fn id(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    /// Waits until the server has ended. Keeps its input open meanwhile: `Child::wait` would close
    /// it, and the watchdog would then kill the server.
    pub(crate) fn wait(&mut self) {
        let _watchdog = self.child.stdin.take();
        let _ = self.child.wait();
    }

    pub(crate) fn has_ended(&mut self) -> bool {
        !matches!(self.child.try_wait(), Ok(None))
    }

    /// Sends SIGKILL, and returns when the process has ended and released its ports and locks.
    pub(crate) fn kill(&mut self) {
        // Both fail only if nothing is left to kill.
        let _ = kill_process_group(Pid::from_child(&self.child), Signal::KILL);
        let _ = self.child.wait();
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

pub(crate) fn log_tail(path: &Path) -> String {
    let text = std::fs::read(path).unwrap_or_default();
    let tail = text.get(text.len().saturating_sub(LOG_TAIL)..).unwrap_or(&text);
    String::from_utf8_lossy(tail).into_owned()
}

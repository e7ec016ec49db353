//! Runs the host of the tour as a process, and calls its commands.

use std::fs::File;
use std::io::Write;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use serde_json::Value;

use crate::run::{output, root, target};

/// Time limit for each expected event.
const TIMEOUT: Duration = Duration::from_secs(30);
/// A part of the error with which a host refuses to start.
const NO_SECCOMP: &str = "isolation requires seccomp";

pub(crate) struct Host {
    folder: PathBuf,
    process: Option<Child>,
}

impl Host {
    /// Writes the configuration and the components of these packages into the folder.
    pub(crate) fn prepare(folder: PathBuf, configuration: &str, packages: &[&str]) -> Result<Self> {
        let host = Self { folder, process: None };
        for package in packages {
            let file = format!("{}.wasm", package.replace('-', "_"));
            host.deploy(&file, &file)?;
        }
        let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
        let configuration = configuration.replace("127.0.0.1:9180", &format!("127.0.0.1:{port}"));
        std::fs::write(host.configuration(), configuration)?;
        Ok(host)
    }

    pub(crate) fn configuration(&self) -> PathBuf {
        self.path("pumphouse.toml")
    }

    /// A file in the host's folder.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    pub(crate) fn binary(&self) -> PathBuf {
        target().join("debug/pumphouse")
    }

    /// Replaces a component by renaming a complete copy, as a deployment should.
    pub(crate) fn deploy(&self, file: &str, name: &str) -> Result<()> {
        let built = root().join("guests/target/wasm32-wasip2/release").join(file);
        let (temporary, destination) =
            (self.folder.join("handlers/.new"), self.folder.join("handlers").join(name));
        std::fs::copy(&built, &temporary)
            .with_context(|| format!("can't copy {}", built.display()))?;
        std::fs::rename(temporary, destination)?;
        Ok(())
    }

    /// Deploys one of the folder's components to a handler that takes uploads.
    pub(crate) fn upload(&self, file: &str, handler: &str) -> Result<()> {
        let mut command = Command::new(self.binary());
        command.arg("deploy").arg(self.folder.join("handlers").join(file));
        output(command.args(["--handler", handler, "--config"]).arg(self.configuration())).map(drop)
    }

    /// Starts the host and waits until it is ready.
    pub(crate) fn start(&mut self) -> Result<()> {
        self.spawn()?;
        self.wait_until_ready()
    }

    /// Starts the host. If this machine has no seccomp, starts it again without isolation.
    pub(crate) fn spawn(&mut self) -> Result<()> {
        self.spawn_process()?;
        let is_refused = |host: &Self| {
            std::fs::read_to_string(host.log()).is_ok_and(|log| log.contains(NO_SECCOMP))
        };
        self.wait_for("the host to start", |host| Ok(is_refused(host) || host.status().is_ok()))?;
        if !is_refused(self) {
            return Ok(());
        }

        println!("This machine has no seccomp, so the tour sets `host.isolation = \"none\"`.\n");
        self.kill()?;
        std::fs::remove_file(self.log())?;
        let configuration = std::fs::read_to_string(self.configuration())?;
        let unconfined = configuration.replace("[host]\n", "[host]\nisolation = \"none\"\n");
        std::fs::write(self.configuration(), unconfined)?;
        self.spawn_process()
    }

    fn spawn_process(&mut self) -> Result<()> {
        let log = File::options().create(true).append(true).open(self.log())?;
        let child = Command::new(self.binary())
            .args(["run", "--config"])
            .arg(self.configuration())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .context("the host could not be started")?;
        self.process = Some(child);
        Ok(())
    }

    pub(crate) fn wait_until_ready(&self) -> Result<()> {
        self.wait_for("the host to be ready", |host| {
            let status = host.status()?;
            let subscriptions = status["subscriptions"].as_array().cloned().unwrap_or_default();
            Ok(!subscriptions.is_empty()
                && subscriptions
                    .iter()
                    .all(|it| it["condition"] == "running" || it["condition"] == "failing"))
        })
    }

    /// Kills the host without a shutdown.
    pub(crate) fn kill(&mut self) -> Result<()> {
        if let Some(mut process) = self.process.take() {
            process.kill()?;
            process.wait()?;
        }
        Ok(())
    }

    /// Sends SIGTERM and waits until the host has drained.
    pub(crate) fn stop(&mut self) -> Result<()> {
        let Some(mut process) = self.process.take() else { return Ok(()) };
        output(Command::new("kill").args(["-TERM", &process.id().to_string()]))?;
        let end = Instant::now() + TIMEOUT;
        while Instant::now() < end {
            if let Some(status) = process.try_wait()? {
                if !status.success() {
                    bail!(
                        "the host did not drain cleanly: {status}; its log is {}",
                        self.log().display()
                    );
                }
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        process.kill()?;
        bail!("the host did not end within {TIMEOUT:?}; its log is {}", self.log().display())
    }

    pub(crate) fn log(&self) -> PathBuf {
        self.folder.join("host.log")
    }

    /// Prepares a command of the binary with the configuration of this host.
    pub(crate) fn command(&self, verb: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(self.binary());
        command.arg(verb).args(arguments).arg("--config").arg(self.configuration());
        command
    }

    pub(crate) fn publish(&self, subscription: &str, body: &str) -> Result<()> {
        self.publish_with(&[subscription], body)
    }

    /// `arguments` are the subscription and further options.
    pub(crate) fn publish_with(&self, arguments: &[&str], body: &str) -> Result<()> {
        println!("     $ pumphouse publish {} --body '{body}'", arguments.join(" "));
        output(self.command("publish", arguments).args(["--body", body])).map(drop)
    }

    /// Publishes one message per line.
    pub(crate) fn publish_lines(&self, subscription: &str, lines: &str) -> Result<()> {
        let mut child = self
            .command("publish", &[subscription, "--lines"])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()?;
        if let Some(mut input) = child.stdin.take() {
            input.write_all(lines.as_bytes())?;
        }
        if !child.wait()?.success() {
            bail!("publishing to {subscription} failed");
        }
        Ok(())
    }

    pub(crate) fn peek(&self, queue: &str) -> Result<Vec<Value>> {
        let answer = output(&mut self.command("peek", &[queue, "--max", "100", "--json"]))?;
        let answer: Value = serde_json::from_str(&answer)?;
        Ok(answer["messages"].as_array().cloned().unwrap_or_default())
    }

    /// A subscription's dead letters, in the form of [`Self::peek`].
    pub(crate) fn dead_letters(&self, subscription: &str) -> Result<Vec<Value>> {
        let lines =
            output(&mut self.command("dead-letters", &["export", "--subscription", subscription]))?;
        Ok(lines.lines().map(serde_json::from_str).collect::<Result<_, _>>()?)
    }

    pub(crate) fn status(&self) -> Result<Value> {
        Ok(serde_json::from_str(&output(&mut self.command("status", &["--json"]))?)?)
    }

    /// Returns the lines that the host logged with this message.
    pub(crate) fn logged(&self, message: &str) -> Result<Vec<Value>> {
        let text = std::fs::read_to_string(self.log())?;
        let lines = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        Ok(lines.filter(|line| line["message"] == message).collect())
    }

    /// Returns the texts that a handler logged.
    pub(crate) fn guest_log(&self, handler: &str) -> Result<Vec<String>> {
        let lines =
            self.logged("handler log")?.into_iter().filter(|line| line["handler"] == handler);
        Ok(lines.map(|line| line["text"].as_str().unwrap_or_default().to_owned()).collect())
    }

    /// Waits until the condition is true. Errors count as false.
    pub(crate) fn wait_for(
        &self,
        what: &str,
        mut condition: impl FnMut(&Self) -> Result<bool>,
    ) -> Result<()> {
        let end = Instant::now() + TIMEOUT;
        let mut last = None;
        while Instant::now() < end {
            match condition(self) {
                Ok(true) => return Ok(()),
                Ok(false) => last = None,
                Err(error) => last = Some(error),
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        let cause = last.map(|error| format!(" ({error:#})")).unwrap_or_default();
        bail!("waited {TIMEOUT:?} for {what}{cause}; the host's log is {}", self.log().display())
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        // Stop the host also when the tour fails. Its log stays.
        let _ = self.kill();
    }
}

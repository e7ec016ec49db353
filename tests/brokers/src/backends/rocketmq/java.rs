//! RocketMQ's official Java client, to send and receive as other programs do.

mod message;

use std::process::Stdio;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};
use tokio::time::timeout;

use super::RocketMq;
use crate::{Error, install};
pub use message::{JavaMessage, Received, Sent};

/// The time limit for one run of the client, in addition to the time that it waits for messages.
/// Java starts slowly on a busy machine.
const RUN_TIMEOUT: Duration = Duration::from_secs(120);

const ERROR_TAIL: usize = 2_000;

/// The access key and the secret key.
pub(crate) type Login = (String, String);

/// RocketMQ's official Java client. Each call starts a Java program, which takes about a second.
/// Send many messages in one call.
#[derive(Debug, Clone)]
pub struct JavaClient {
    namesrv: String,
    login: Option<Login>,
}

impl JavaClient {
    /// A client of this name server, `HOST:PORT`. It may be the address of a proxy.
    #[must_use]
    pub fn new(namesrv: &str) -> Self {
        Self { namesrv: namesrv.to_owned(), login: None }
    }

    /// Signs the requests.
    #[must_use]
    pub fn login(mut self, access_key: &str, secret_key: &str) -> Self {
        self.login = Some((access_key.to_owned(), secret_key.to_owned()));
        self
    }

    /// Sends messages one after the other, and returns when all are confirmed. Messages of the same
    /// group go to the same queue.
    ///
    /// # Errors
    /// A message isn't confirmed. The earlier ones may have been sent.
    pub async fn send(&self, topic: &str, messages: &[JavaMessage]) -> Result<Vec<Sent>, Error> {
        let messages: Vec<Value> = messages.iter().map(JavaMessage::to_json).collect();
        let input = json!({ "do": "send", "topic": topic, "messages": messages });
        self.lines(input, RUN_TIMEOUT)
            .await?
            .iter()
            .map(|line| self.read(Sent::read(line)))
            .collect()
    }

    /// Receives messages for an existing group until there are `count` or the time is over. They
    /// count as consumed, and the next call continues after them. The client is a push consumer, so
    /// the group must not also receive with POP, the mode that the host uses.
    ///
    /// # Errors
    /// The client can't start.
    pub async fn receive(
        &self,
        topic: &str,
        group: &str,
        count: u32,
        limit: Duration,
    ) -> Result<Vec<Received>, Error> {
        let milliseconds = u64::try_from(limit.as_millis()).unwrap_or(u64::MAX);
        let input = json!({
            "do": "receive", "topic": topic, "group": group, "count": count, "limitMs": milliseconds,
        });
        let lines = self.lines(input, limit.saturating_add(RUN_TIMEOUT)).await?;
        lines.iter().map(|line| self.read(Received::read(line))).collect()
    }

    /// Runs a command that has no output.
    pub(crate) async fn manage(&self, input: Value) -> Result<(), Error> {
        self.lines(input, RUN_TIMEOUT).await.map(|_| ())
    }

    async fn lines(&self, mut input: Value, limit: Duration) -> Result<Vec<Value>, Error> {
        if let Some(input) = input.as_object_mut() {
            input.insert("namesrv".to_owned(), json!(self.namesrv));
            if let Some((access_key, secret_key)) = &self.login {
                input.insert("accessKey".to_owned(), json!(access_key));
                input.insert("secretKey".to_owned(), json!(secret_key));
            }
        }
        let child = spawn().await?;
        let running = run(child, input.to_string());
        let output = timeout(limit, running)
            .await
            .map_err(|_| self.failed(format!("timed out after {} s", limit.as_secs())))?
            .map_err(|error| self.failed(error.to_string()))?;
        if !output.status.success() {
            let end = output.stderr.len().saturating_sub(ERROR_TAIL);
            let stderr = output.stderr.get(end..).unwrap_or_default();
            return Err(self.failed(String::from_utf8_lossy(stderr).into_owned()));
        }
        let lines = output.stdout.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        lines.map(|line| self.read(serde_json::from_slice(line).ok())).collect()
    }

    fn read<T>(&self, read: Option<T>) -> Result<T, Error> {
        read.ok_or_else(|| self.failed("unexpected line in its output".to_owned()))
    }

    fn failed(&self, detail: String) -> Error {
        Error::Call { endpoint: self.namesrv.clone(), detail: format!("java client: {detail}") }
    }
}

async fn spawn() -> Result<Child, Error> {
    let folder = RocketMq::install().await?;
    let java = install::java("rocketmq")?;
    Command::new(&java)
        .args(install::JVM_OPTIONS)
        .args(install::JVM_MEMORY)
        .arg("-cp")
        .arg(install::class_path(&folder))
        .arg("Client")
        .current_dir(&folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(Error::path("starting", &java))
}

/// Writes the input, and then collects the output. That can't deadlock, because the program prints
/// nothing until it has read all its input.
async fn run(mut child: Child, input: String) -> std::io::Result<std::process::Output> {
    if let Some(mut pipe) = child.stdin.take() {
        pipe.write_all(input.as_bytes()).await?;
    }
    child.wait_with_output().await
}

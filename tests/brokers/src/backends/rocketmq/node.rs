//! Runs one process of a RocketMQ test server: its name server or a broker.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::NAME;
use crate::Error;
use crate::port::Port;
use crate::process::{Process, ServerCommand, log_tail};
use crate::remoting::{call, code};

// Far longer than a Java server needs on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(90);
const START_POLL: Duration = Duration::from_millis(50);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Node {
    pub(super) launch: ServerCommand,
    pub(super) port: Port,
    /// The node's name. A broker creates a topic with this name, which `wait_for_route` looks up.
    pub(super) name: String,
    pub(super) process: Option<Process>,
}

impl Node {
    pub(super) fn host(&self) -> String {
        format!("127.0.0.1:{}", self.port.number)
    }

    pub(super) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub(super) fn spawn(&mut self) -> Result<(), Error> {
        self.process = Some(Process::spawn(&self.launch)?);
        Ok(())
    }

    pub(super) fn kill(&mut self) {
        self.process = None;
    }

    /// Waits until the process answers a request, even with an error. The request is cheap, so
    /// repeating it doesn't slow down the start.
    pub(super) async fn wait_for_answer(&mut self) -> Result<(), Error> {
        let host = self.host();
        let probe = async || call(&host, code::GET_BROKER_CLUSTER_INFO, &[], &[]).await.is_ok();
        self.wait(probe, "no answer").await
    }

    /// Waits until the name server knows this broker.
    pub(super) async fn wait_for_route(&mut self, namesrv: &str) -> Result<(), Error> {
        let (name, host) = (self.name.clone(), format!("\"{}\"", self.host()));
        let probe = async || {
            let topic = [("topic", name.as_str())];
            let answer = call(namesrv, code::GET_ROUTEINFO_BY_TOPIC, &topic, &[]).await;
            answer.is_ok_and(|answer| {
                answer.body.windows(host.len()).any(|window| window == host.as_bytes())
            })
        };
        self.wait(probe, "no route to it").await
    }

    async fn wait(&mut self, probe: impl AsyncFn() -> bool, missing: &str) -> Result<(), Error> {
        let deadline = Instant::now() + START_TIMEOUT;
        while !matches!(timeout(PROBE_TIMEOUT, probe()).await, Ok(true)) {
            if self.process.as_mut().is_none_or(Process::has_ended) {
                return Err(self.failed("the process exited"));
            }
            if Instant::now() > deadline {
                let seconds = START_TIMEOUT.as_secs();
                return Err(self.failed(&format!("{missing} in {seconds} s")));
            }
            sleep(START_POLL).await;
        }
        Ok(())
    }

    fn failed(&self, problem: &str) -> Error {
        let (name, output) = (&self.name, log_tail(&self.launch.log));
        let detail = format!("{name}: {problem}; its output ends with: {output}");
        Error::Start { server: NAME, detail }
    }
}

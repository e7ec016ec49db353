//! The common parts of simple servers: a port, a folder, a process, and the wait for the first
//! answer.

use std::path::PathBuf;
use std::time::Duration;

use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use crate::port::Port;
use crate::process::{Process, ServerCommand, log_tail};
use crate::{Error, cache, raw};

// Far longer than a Java server needs on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(90);
const START_POLL: Duration = Duration::from_millis(30);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// The request that shows whether a server is ready.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Probe {
    ListQueues,
    Path(&'static str),
    /// For servers that don't speak HTTP.
    Connect,
}

#[derive(Debug)]
pub(crate) struct Server {
    launch: ServerCommand,
    probe: Probe,
    port: Port,
    // Declared before the folder, so that the process ends before its files are removed.
    process: Option<Process>,
    _folder: TempDir,
}

impl Server {
    /// Prepares a server without starting it. `launch` gets the folder for its files and its port.
    pub(crate) fn prepare(
        name: &'static str,
        probe: Probe,
        launch: impl FnOnce(PathBuf, u16) -> Result<ServerCommand, Error>,
    ) -> Result<Self, Error> {
        let port = Port::reserve()?;
        let folder = cache::run_directory(name)?;
        let launch = launch(folder.path().to_path_buf(), port.number)?;
        Ok(Self { launch, probe, port, process: None, _folder: folder })
    }

    pub(crate) fn endpoint(&self) -> String {
        format!("http://{}", self.host())
    }

    pub(crate) fn host(&self) -> String {
        format!("127.0.0.1:{}", self.port.number)
    }

    pub(crate) fn port(&self) -> u16 {
        self.port.number
    }

    /// Reads a file in the server's folder.
    pub(crate) fn read_file(&self, name: &str) -> Result<String, Error> {
        let path = self.launch.folder.join(name);
        std::fs::read_to_string(&path).map_err(Error::path("reading", &path))
    }

    pub(crate) fn process_id(&self) -> Option<u32> {
        self.process.as_ref()?.id().as_raw_pid().try_into().ok()
    }

    pub(crate) fn kill(&mut self) {
        self.process = None;
    }

    /// Starts the server and waits until it answers. Kills it first if it still runs.
    pub(crate) async fn start(&mut self) -> Result<(), Error> {
        self.kill();
        let mut process = Process::spawn(&self.launch)?;
        self.wait(&mut process).await?;
        self.process = Some(process);
        Ok(())
    }

    async fn wait(&self, process: &mut Process) -> Result<(), Error> {
        let deadline = Instant::now() + START_TIMEOUT;
        while !self.is_ready().await {
            if process.has_ended() {
                return Err(self.failed("the process exited"));
            }
            if Instant::now() > deadline {
                return Err(self.failed(&format!("no answer in {} s", START_TIMEOUT.as_secs())));
            }
            sleep(START_POLL).await;
        }
        Ok(())
    }

    async fn is_ready(&self) -> bool {
        matches!(timeout(PROBE_TIMEOUT, self.probe()).await, Ok(Ok(true)))
    }

    async fn probe(&self) -> Result<bool, Error> {
        let endpoint = self.endpoint();
        match self.probe {
            Probe::ListQueues => {
                let nothing = serde_json::json!({});
                Ok(raw::sqs(&endpoint, "ListQueues", &nothing).await?.status == 200)
            }
            Probe::Path(path) => Ok(raw::status(&endpoint, path).await? == 200),
            Probe::Connect => Ok(TcpStream::connect(self.host()).await.is_ok()),
        }
    }

    fn failed(&self, problem: &str) -> Error {
        let detail = format!("{problem}; its output ends with: {}", log_tail(&self.launch.log));
        Error::Start { server: self.launch.server, detail }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
    }
}

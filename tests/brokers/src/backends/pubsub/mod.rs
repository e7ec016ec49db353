//! Installs and starts Google's emulator of Pub/Sub for tests.

pub(super) mod sdk;

use std::ffi::OsString;
use std::path::PathBuf;

use crate::Error;
use crate::backend::{RunningServer, ServerKind};
use crate::install::{self, Recipe, Step, install_once};
use crate::process::ServerCommand;
use crate::server::{Probe, Server};

const NAME: &str = "pubsub";

/// Limits the log to warnings. By default, the emulator logs eight lines for each REST request.
const LOGGING: &str = "handlers=java.util.logging.ConsoleHandler\n.level=WARNING\n";
const USE_LOGGING: &str = "-Djava.util.logging.config.file=logging.properties";

const RECIPE: Recipe = Recipe {
    server: NAME,
    files: &[("curl.conf", include_str!("../../../pubsub/curl.conf"))],
    steps: &[
        Step { program: "curl", package: "curl", arguments: &["--config", "curl.conf"] },
        Step { program: "tar", package: "tar", arguments: &["-xzf", "emulator.tar.gz"] },
    ],
};

pub(super) const KIND: ServerKind = ServerKind {
    name: NAME,
    install: || Box::pin(PubsubEmulator::install()),
    start: || {
        Box::pin(async {
            let server = PubsubEmulator::start().await?;
            Ok(RunningServer { address: server.endpoint(), handle: Box::new(server) })
        })
    },
};

/// A running emulator of Google Pub/Sub, in memory. Killed when dropped.
///
/// One port serves gRPC and REST. The emulator accepts every project name and needs no credentials.
#[derive(Debug)]
pub struct PubsubEmulator {
    server: Server,
}

impl PubsubEmulator {
    /// Returns the script that starts the Pub/Sub emulator. Downloads the emulator, unless Google's SDK
    /// has it.
    ///
    /// # Errors
    /// Java or curl is missing, the download fails, or the folder can't be written.
    pub async fn install() -> Result<PathBuf, Error> {
        install::java(NAME)?;
        if let Some(script) = sdk::pubsub_script()? {
            return Ok(script);
        }
        sdk::existing(install_once(&RECIPE).await?.join(sdk::SCRIPT))
    }

    /// Finds the emulator, starts it, and returns when it answers.
    ///
    /// The environment variable `PUMPHOUSE_PUBSUB_EMULATOR` can name its script. Otherwise this
    /// searches the usual folders of Google's SDK, and the SDK of the `gcloud` on the search path.
    /// If none has the emulator, it is downloaded.
    ///
    /// # Errors
    /// The emulator or Java is missing, or the emulator doesn't start. The error says what to
    /// install, or shows the end of the output.
    pub async fn start() -> Result<Self, Error> {
        let jvm = [install::JVM_OPTIONS.as_slice(), &install::JVM_MEMORY, &[USE_LOGGING]].concat();
        Self::start_with(&jvm).await
    }

    /// Like [`PubsubEmulator::start`], but with Java's default memory and compiler, as in Google's
    /// script. Use this if many messages are leased at the same time: with little memory, the
    /// emulator mostly collects garbage.
    ///
    /// # Errors
    /// The same as for [`PubsubEmulator::start`].
    pub async fn start_as_shipped() -> Result<Self, Error> {
        Self::start_with(&[]).await
    }

    async fn start_with(jvm: &[&str]) -> Result<Self, Error> {
        let script = Self::install().await?;
        let java = install::java(NAME)?;
        let mut server = Server::prepare(NAME, Probe::Path("/"), |folder, port| {
            let logging = folder.join("logging.properties");
            std::fs::write(&logging, LOGGING).map_err(Error::path("writing", &logging))?;
            Ok(launch(script, java, jvm, folder, port))
        })?;
        server.start().await?;
        Ok(Self { server })
    }

    /// `http://127.0.0.1:PORT`. Stays the same after a restart.
    #[must_use]
    pub fn endpoint(&self) -> String {
        self.server.endpoint()
    }

    /// Kills the emulator with SIGKILL and waits until it has ended. Topics, subscriptions and
    /// messages are lost.
    pub fn kill(&mut self) {
        self.server.kill();
    }

    /// Starts the emulator again on the same port, without any data. Kills it first if it still
    /// runs.
    ///
    /// # Errors
    /// The emulator doesn't start.
    pub async fn restart(&mut self) -> Result<(), Error> {
        self.server.start().await
    }
}

/// Starts Java directly if the emulator's jar is found. Otherwise runs the script, which replaces
/// itself by Java.
fn launch(
    script: PathBuf,
    java: PathBuf,
    jvm: &[&str],
    folder: PathBuf,
    port: u16,
) -> ServerCommand {
    let log = folder.join("output.log");
    let address = ["--host=127.0.0.1".into(), format!("--port={port}").into()];
    let Some(jar) = sdk::pubsub_jar(&script) else {
        return ServerCommand {
            server: NAME,
            program: script,
            arguments: address.into(),
            folder,
            log,
        };
    };
    let mut arguments: Vec<OsString> = jvm.iter().map(Into::into).collect();
    arguments.extend(["-jar".into(), jar.into()]);
    arguments.extend(address);
    ServerCommand { server: NAME, program: java, arguments, folder, log }
}

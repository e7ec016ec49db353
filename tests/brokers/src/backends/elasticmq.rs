//! Installs and starts ElasticMQ, an emulator of SQS, for tests.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use crate::Error;
use crate::backend::{RunningServer, ServerKind};
use crate::install::{self, MAVEN, Recipe, install_once};
use crate::process::ServerCommand;
use crate::server::{Probe, Server};

const NAME: &str = "elasticmq";
const CONFIGURATION: &str = include_str!("../../elasticmq/server.conf");

const RECIPE: Recipe = Recipe {
    server: NAME,
    files: &[("pom.xml", include_str!("../../elasticmq/pom.xml"))],
    steps: &[MAVEN],
};

pub(super) const KIND: ServerKind = ServerKind {
    name: NAME,
    install: || Box::pin(ElasticMq::install()),
    start: || {
        Box::pin(async {
            let server = ElasticMq::start().await?;
            Ok(RunningServer { address: server.endpoint(), handle: Box::new(server) })
        })
    },
};

/// A running ElasticMQ server: only SQS, in memory. Killed when dropped.
///
/// Queue URLs are `http://127.0.0.1:PORT/000000000000/NAME`. The region in ARNs is `us-east-1`.
#[derive(Debug)]
pub struct ElasticMq {
    server: Server,
}

impl ElasticMq {
    /// Installs ElasticMQ if necessary, and returns its folder.
    ///
    /// # Errors
    /// Maven or Java is missing, Maven fails, or the folder can't be written.
    pub async fn install() -> Result<PathBuf, Error> {
        install::java(NAME)?;
        install_once(&RECIPE).await
    }

    /// Installs the server if necessary, starts it, and returns when it answers.
    ///
    /// # Errors
    /// A program that it needs is missing, or the server doesn't start. The error names the program
    /// or shows the end of the server's output.
    pub async fn start() -> Result<Self, Error> {
        let jars = Self::install().await?.join("lib").join("*");
        let java = install::java(NAME)?;
        let mut server = Server::prepare(NAME, Probe::ListQueues, |folder, port| {
            let configuration = folder.join("server.conf");
            let text = CONFIGURATION.replace("@PORT@", &port.to_string());
            std::fs::write(&configuration, text).map_err(Error::path("writing", &configuration))?;
            Ok(launch(java, &jars, &configuration, folder))
        })?;
        server.start().await?;
        Ok(Self { server })
    }

    /// `http://127.0.0.1:PORT`.
    #[must_use]
    pub fn endpoint(&self) -> String {
        self.server.endpoint()
    }
}

fn launch(java: PathBuf, jars: &Path, configuration: &Path, folder: PathBuf) -> ServerCommand {
    let mut arguments: Vec<OsString> = install::JVM_OPTIONS.iter().map(Into::into).collect();
    arguments.extend(install::JVM_MEMORY.map(OsString::from));
    arguments.push(format!("-Dconfig.file={}", configuration.display()).into());
    arguments.push("-cp".into());
    arguments.push(jars.into());
    arguments.push("org.elasticmq.server.Main".into());
    ServerCommand { server: NAME, program: java, arguments, log: folder.join("output.log"), folder }
}

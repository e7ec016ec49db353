//! Installs and starts fauxqs, an emulator of SQS and SNS, for tests.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Error;
use crate::backend::{RunningServer, ServerKind};
use crate::install::{self, Recipe, Step, install_once};
use crate::process::ServerCommand;
use crate::server::{Probe, Server};

const NAME: &str = "fauxqs";
const NODE_PACKAGE: &str = "Node.js 22.5 or later";

const RECIPE: Recipe = Recipe {
    server: NAME,
    files: &[
        ("package.json", include_str!("../../fauxqs/package.json")),
        ("package-lock.json", include_str!("../../fauxqs/package-lock.json")),
        ("start.mjs", include_str!("../../fauxqs/start.mjs")),
    ],
    steps: &[Step {
        program: "npm",
        package: "npm (it comes with Node.js)",
        // The dependencies include Node.js itself, as a prebuilt binary, so no install script has
        // to run.
        arguments: &["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"],
    }],
};

pub(super) const KIND: ServerKind = ServerKind {
    name: NAME,
    install: || Box::pin(Fauxqs::install()),
    start: || {
        Box::pin(async {
            let server = Fauxqs::start().await?;
            Ok(RunningServer { address: server.endpoint(), handle: Box::new(server) })
        })
    },
};

/// A running fauxqs server: SQS and SNS on one endpoint, in memory. Killed when dropped.
///
/// Queue URLs are `http://127.0.0.1:PORT/000000000000/NAME`. The region of a queue or topic is that
/// of the request's signature, or else `us-east-1`. Signatures aren't checked.
#[derive(Debug)]
pub struct Fauxqs {
    server: Server,
}

impl Fauxqs {
    /// Installs fauxqs and Node.js if necessary, and returns their folder.
    ///
    /// # Errors
    /// npm is missing or fails, or the folder can't be written.
    pub async fn install() -> Result<PathBuf, Error> {
        install_once(&RECIPE).await
    }

    /// Installs the server if necessary, starts it, and returns when it answers.
    ///
    /// # Errors
    /// A program that it needs is missing, or the server doesn't start. The error names the program
    /// or shows the end of the server's output.
    pub async fn start() -> Result<Self, Error> {
        let installed = Self::install().await?;
        let node = node(&installed)?;
        let script = installed.join("start.mjs");
        let mut server = Server::prepare(NAME, Probe::ListQueues, |folder, port| {
            Ok(ServerCommand {
                server: NAME,
                program: node,
                arguments: vec![script.into(), port.to_string().into()],
                log: folder.join("output.log"),
                folder,
            })
        })?;
        server.start().await?;
        Ok(Self { server })
    }

    /// `http://127.0.0.1:PORT`, for SQS and SNS.
    #[must_use]
    pub fn endpoint(&self) -> String {
        self.server.endpoint()
    }
}

/// Returns the Node.js that was installed with fauxqs. If npm had no build for this machine,
/// returns the `node` on the search path.
fn node(installed: &Path) -> Result<PathBuf, Error> {
    let bundled = installed.join("node_modules/.bin/node");
    if bundled.exists() {
        return Ok(bundled);
    }
    let node = install::find("node", NAME, NODE_PACKAGE)?;
    if is_recent(&node) {
        return Ok(node);
    }
    Err(Error::MissingProgram { program: "a recent node", server: NAME, package: NODE_PACKAGE })
}

fn is_recent(node: &Path) -> bool {
    let output = Command::new(node).arg("--version").output();
    let text = output.map(|output| output.stdout).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let mut parts = text.trim().trim_start_matches('v').split('.').map(str::parse::<u32>);
    match (parts.next(), parts.next()) {
        (Some(Ok(major)), Some(Ok(minor))) => (major, minor) >= (22, 5),
        _ => false,
    }
}

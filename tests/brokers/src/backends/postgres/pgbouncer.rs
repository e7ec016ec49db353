//! Installs and starts PgBouncer, a connection pooler for PostgreSQL, for tests.

use std::fs;
use std::path::PathBuf;

use tempfile::TempDir;

use super::{APT, Postgres, RUN, server_user, wait_until_ready};
use crate::backend::{RunningServer, ServerKind};
use crate::install::{self, Recipe, Step, install_once};
use crate::port::Port;
use crate::process::{Process, ServerCommand};
use crate::{Error, cache};

const NAME: &str = "pgbouncer";

const RECIPE: Recipe = Recipe {
    server: NAME,
    files: &[APT, RUN],
    steps: &[Step {
        program: "sh",
        package: "a shell",
        arguments: &["-c", ". ./apt.sh; unpack pgbouncer; expose pgbouncer"],
    }],
};

pub(crate) const KIND: ServerKind = ServerKind {
    name: NAME,
    install: || Box::pin(PgBouncer::install()),
    start: || {
        Box::pin(async {
            let server = Postgres::start().await?;
            let pooler = PgBouncer::start(&server).await?;
            Ok(RunningServer { address: pooler.address(), handle: Box::new((pooler, server)) })
        })
    },
};

/// A running PgBouncer in transaction mode. Its clients take turns on two connections to each
/// database, as the administrator. Killed when dropped.
#[derive(Debug)]
pub struct PgBouncer {
    _process: Process,
    port: Port,
    _folder: TempDir,
}

impl PgBouncer {
    /// Returns the program. Downloads Debian's package, unless it is on the search path.
    ///
    /// # Errors
    /// There is neither the program nor `apt-get`, or the download fails.
    pub async fn install() -> Result<PathBuf, Error> {
        let installed = install::find(NAME, NAME, "PgBouncer");
        if installed.is_ok() || install::find("apt-get", NAME, "apt").is_err() {
            return installed;
        }
        Ok(install_once(&RECIPE).await?.join(NAME))
    }

    /// Installs the program if necessary, starts it, and returns when it answers.
    ///
    /// # Errors
    /// It can't be installed, or doesn't start.
    pub async fn start(server: &Postgres) -> Result<Self, Error> {
        let (port, folder) = (Port::reserve()?, cache::run_directory(NAME)?);
        let user = if server_user().is_some() { "user = nobody" } else { "" };
        let settings = format!(
            "[databases]\n* = host=127.0.0.1 port={} user=postgres\n\
             [pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {}\nunix_socket_dir =\n\
             auth_type = any\npool_mode = transaction\ndefault_pool_size = 2\n\
             server_round_robin = 1\n{user}\n",
            server.port.number, port.number
        );
        let file = folder.path().join("pgbouncer.ini");
        fs::write(&file, settings).map_err(Error::path("writing", &file))?;

        let launch = ServerCommand {
            server: NAME,
            program: Self::install().await?,
            arguments: vec![file.into()],
            log: folder.path().join("output.log"),
            folder: folder.path().to_owned(),
        };
        let mut process = Process::spawn(&launch)?;
        wait_until_ready(&mut process, &launch, &port).await?;
        Ok(Self { _process: process, port, _folder: folder })
    }

    /// `127.0.0.1:PORT`
    #[must_use]
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port.number)
    }
}

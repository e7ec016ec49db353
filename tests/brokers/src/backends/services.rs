//! Test servers that are started by a script `run.sh`. These are the services that handlers reach
//! through sockets, such as MySQL, and the servers that are defined in a broker's crate.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::broker_folders::find_recipe;
use crate::Error;
use crate::backend::{RunningServer, ServerKind};
use crate::certificate::write_with_authority;
use crate::install::{FROM_CONDA_FORGE, PIP, Recipe, install_once};
use crate::port::Port;
use crate::process::ServerCommand;
use crate::server::{Probe, Server};

const MYSQL: Recipe = Recipe {
    server: "mysql",
    files: &[
        ("packages.txt", include_str!("../../mysql/packages.txt")),
        ("run.sh", include_str!("../../mysql/run.sh")),
    ],
    steps: FROM_CONDA_FORGE,
};

const MONGODB: Recipe = Recipe {
    server: "mongodb",
    files: &[
        ("packages.txt", include_str!("../../mongodb/packages.txt")),
        ("run.sh", include_str!("../../mongodb/run.sh")),
    ],
    steps: FROM_CONDA_FORGE,
};

const SMTP: Recipe = Recipe {
    server: "smtp",
    files: &[
        ("requirements.txt", include_str!("../../smtp/requirements.txt")),
        ("run.sh", include_str!("../../smtp/run.sh")),
    ],
    steps: &[PIP],
};

pub(super) const MYSQL_KIND: ServerKind = ServerKind {
    name: MYSQL.server,
    install: || Box::pin(install_once(&MYSQL)),
    start: || Box::pin(start_for_command_line(&MYSQL)),
};

pub(super) const MONGODB_KIND: ServerKind = ServerKind {
    name: MONGODB.server,
    install: || Box::pin(install_once(&MONGODB)),
    start: || Box::pin(start_for_command_line(&MONGODB)),
};

pub(super) const SMTP_KIND: ServerKind = ServerKind {
    name: SMTP.server,
    install: || Box::pin(install_once(&SMTP)),
    start: || Box::pin(start_for_command_line(&SMTP)),
};

/// Starts a server for the command `pumphouse-test-brokers start SERVER`.
async fn start_for_command_line(recipe: &Recipe) -> Result<RunningServer, Error> {
    let service = Service::start(recipe, &[]).await?;
    Ok(RunningServer { address: service.server.host(), handle: Box::new(service) })
}

/// A running server, with a certificate for `localhost` and `127.0.0.1`. Killed when dropped.
#[derive(Debug)]
pub struct Service {
    server: Server,
    installed: PathBuf,
}

impl Service {
    /// Starts MySQL, with optional TLS. The user, the password and the database are all `test`.
    ///
    /// # Errors
    /// The server can't be installed, or doesn't start.
    pub async fn start_mysql() -> Result<Self, Error> {
        Self::start(&MYSQL, &[]).await
    }

    /// Starts MongoDB, without a login or TLS.
    ///
    /// # Errors
    /// The server can't be installed, or doesn't start.
    pub async fn start_mongodb() -> Result<Self, Error> {
        Self::start(&MONGODB, &[]).await
    }

    /// Starts aiosmtpd, with optional STARTTLS. [`Self::output`] has the mails.
    ///
    /// # Errors
    /// The server can't be installed, or doesn't start.
    pub async fn start_smtp() -> Result<Self, Error> {
        Self::start(&SMTP, &[]).await
    }

    /// Starts the server in a folder `host/brokers/*/tests/servers/NAME`. Its `run.sh` gets the folder
    /// of its installation, a free port, and then these arguments.
    ///
    /// # Errors
    /// No broker has such a folder, or the server can't be installed, or doesn't start.
    pub async fn start_from_broker_folder(name: &str, arguments: &[&str]) -> Result<Self, Error> {
        Self::start(&find_recipe(name)?, arguments).await
    }

    async fn start(recipe: &Recipe, extra_arguments: &[&str]) -> Result<Self, Error> {
        let installed = install_once(recipe).await?;
        let mut server = Server::prepare(recipe.server, Probe::Connect, |folder, port| {
            write_with_authority(&folder, &["localhost"])?;
            let mut arguments = vec![installed.join("run.sh").into(), installed.clone().into()];
            arguments.push(port.to_string().into());
            arguments.extend(extra_arguments.iter().map(Into::into));

            let log = folder.join("output.log");
            Ok(ServerCommand {
                server: recipe.server,
                program: "sh".into(),
                arguments,
                folder,
                log,
            })
        })?;
        server.start().await?;
        Ok(Self { server, installed })
    }

    /// Kills the server, and starts it again on the same port.
    ///
    /// # Errors
    /// The server doesn't start.
    pub async fn restart(&mut self) -> Result<(), Error> {
        self.server.start().await
    }

    /// Kills the server. Its files stay, for [`Self::restart`].
    pub fn kill(&mut self) {
        self.server.kill();
    }

    /// The id of the server's process. `None` after [`Self::kill`].
    #[must_use]
    pub fn process_id(&self) -> Option<u32> {
        self.server.process_id()
    }

    /// The folder where the server is installed. conda-forge's packages are in its subfolder
    /// `server`, and Python's in `packages`.
    #[must_use]
    pub fn installation(&self) -> &Path {
        &self.installed
    }

    /// Its port on `127.0.0.1`.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.server.port()
    }

    /// The authority that has signed its certificate, as PEM.
    ///
    /// # Errors
    /// The file can't be read.
    pub fn certificate_authority(&self) -> Result<String, Error> {
        self.server.read_file("ca.pem")
    }

    /// What the server has printed.
    ///
    /// # Errors
    /// The file can't be read.
    pub fn output(&self) -> Result<String, Error> {
        self.server.read_file("output.log")
    }
}

/// A running Redis server for handlers, in memory and without a password.
#[derive(Debug)]
pub struct Redis {
    /// The server. `service.port()` is its port without TLS.
    pub service: Service,
    tls_port: Port,
}

impl Redis {
    /// Installs the server if necessary, starts it, and returns when it answers.
    ///
    /// # Errors
    /// The server can't be installed, or doesn't start.
    pub async fn start() -> Result<Self, Error> {
        let tls_port = Port::reserve()?;
        let arguments = ["--appendonly", "no", "--tls-port", &tls_port.number.to_string()];
        Ok(Self {
            service: Service::start_from_broker_folder("redis", &arguments).await?,
            tls_port,
        })
    }

    /// The port that requires TLS.
    #[must_use]
    pub fn tls_port(&self) -> u16 {
        self.tls_port.number
    }

    /// The path of `redis-cli`.
    #[must_use]
    pub fn client_program(&self) -> PathBuf {
        self.service.installed.join("server/bin/redis-cli")
    }

    /// Runs a command whose words are separated by spaces, and returns the reply. Blocks.
    ///
    /// # Errors
    /// The server doesn't answer, or refuses the command.
    pub fn run(&self, command: &str) -> Result<String, Error> {
        let program = self.client_program();
        let mut client = Command::new(&program);
        client.args(["-e", "-p", &self.service.port().to_string()]).args(command.split(' '));
        let output = client.output().map_err(Error::path("running", &program))?;
        if !output.status.success() {
            let detail = String::from_utf8_lossy(&output.stderr).into_owned();
            return Err(Error::Call { endpoint: self.service.server.host(), detail });
        }
        Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
    }
}

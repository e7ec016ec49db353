//! Installs and starts PostgreSQL for tests, and can crash or freeze it.

pub(super) mod pgbouncer;
mod programs;

use std::ffi::OsString;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::time::{Instant, sleep};
use tokio_postgres::{Client, NoTls};

use crate::backend::{RunningServer, ServerKind};
use crate::install::{self, Recipe, Step, install_once};
use crate::port::Port;
use crate::process::{Process, ServerCommand, log_tail};
use crate::{Certificate, Error, unique};

const NAME: &str = "postgres";
const START_TIMEOUT: Duration = Duration::from_secs(90);
const START_POLL: Duration = Duration::from_millis(30);
/// The user id of `nobody`. PostgreSQL refuses to run as root, so tests that run as root start it
/// as this user.
const NOBODY: u32 = 65_534;

/// The server's access rules (`pg_hba.conf`). Every user but the administrator needs a password.
const ACCESS: &str =
    "host all postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n";

const APT: (&str, &str) = ("apt.sh", include_str!("../../../postgres/apt.sh"));
const RUN: (&str, &str) = ("run.sh", include_str!("../../../postgres/run.sh"));

const RECIPE: Recipe = Recipe {
    server: NAME,
    files: &[APT, RUN, ("download.sh", include_str!("../../../postgres/download.sh"))],
    steps: &[Step { program: "sh", package: "a shell", arguments: &["download.sh"] }],
};

pub(super) const KIND: ServerKind = ServerKind {
    name: NAME,
    install: || Box::pin(Postgres::install()),
    start: || {
        Box::pin(async {
            let server = Postgres::start().await?;
            Ok(RunningServer { address: server.create_database().await?, handle: Box::new(server) })
        })
    },
};

/// A running PostgreSQL server, on disk. It offers TLS, but doesn't require it. Stopped when
/// dropped.
#[derive(Debug)]
pub struct Postgres {
    launch: ServerCommand,
    port: Port,
    certificate: Certificate,
    process: Option<Process>,
    _folder: TempDir,
}

impl Postgres {
    /// Returns the folder of PostgreSQL's programs. Downloads Debian's package, unless a server is
    /// installed.
    ///
    /// # Errors
    /// There is neither a server nor `apt-get`, the download fails, or the folder can't be written.
    pub async fn install() -> Result<PathBuf, Error> {
        if let Some(folder) = programs::find_installed().await {
            return Ok(folder);
        }

        let missing =
            Error::MissingProgram { program: "initdb", server: NAME, package: "PostgreSQL" };
        install::find("apt-get", NAME, "apt").map_err(|_| missing)?;
        install_once(&RECIPE).await
    }

    /// Installs the server if necessary, starts it, and returns when it answers.
    ///
    /// The server never waits for the disk. A [`crash`](Self::crash) still loses no commit, because
    /// the operating system keeps what was written.
    ///
    /// # Errors
    /// The server can't be installed, or doesn't start.
    pub async fn start() -> Result<Self, Error> {
        Self::start_with(&["--fsync=off", "--wal_init_zero=off"]).await
    }

    /// Like [`Postgres::start`], but the server waits for the disk, as benchmarks need.
    ///
    /// # Errors
    /// The same as for [`Postgres::start`].
    pub async fn start_with_fsync() -> Result<Self, Error> {
        Self::start_with(&[]).await
    }

    async fn start_with(options: &[&str]) -> Result<Self, Error> {
        let programs = Self::install().await?;
        // Uses the system's temporary folder rather than the one for the other servers, because
        // `nobody` may not be allowed to enter the workspace.
        let folder = tempfile::Builder::new().prefix("pumphouse-postgres-").tempdir();
        let folder = folder.map_err(Error::path("creating a folder in", &std::env::temp_dir()))?;
        let data = folder.path().join("data");

        let certificate = Certificate::make(folder.path(), "server")?;
        let access = folder.path().join("access.conf");
        fs::write(&access, ACCESS).map_err(Error::path("writing", &access))?;
        give_to_server(folder.path(), 0o755)?;
        for file in [access.as_path(), certificate.certificate.as_ref(), certificate.key.as_ref()] {
            give_to_server(file, 0o600)?;
        }

        let programs = programs::make_reachable(programs, folder.path()).await?;
        init_database(&programs, &data).await?;

        let port = Port::reserve()?;
        let settings = [
            format!("hba_file={}", access.display()),
            format!("port={}", port.number),
            "listen_addresses=127.0.0.1".to_owned(),
            "unix_socket_directories=".to_owned(),
            "max_connections=300".to_owned(),
            // The default leaves files in /dev/shm if the server is killed.
            "dynamic_shared_memory_type=mmap".to_owned(),
            "ssl=on".to_owned(),
            format!("ssl_cert_file={}", certificate.certificate),
            format!("ssl_key_file={}", certificate.key),
        ];
        let mut arguments = vec![OsString::from("-D"), data.into()];
        arguments.extend(settings.map(|setting| format!("--{setting}").into()));
        arguments.extend(options.iter().map(OsString::from));
        let launch = ServerCommand {
            server: NAME,
            program: programs.join("postgres"),
            arguments,
            log: folder.path().join("output.log"),
            folder: folder.path().to_owned(),
        };

        let mut server = Self { launch, port, certificate, process: None, _folder: folder };
        server.restart().await?;
        Ok(server)
    }

    /// `127.0.0.1:PORT`
    #[must_use]
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port.number)
    }

    /// The id of the server's main process, which is the parent of its other processes. `None` if
    /// it isn't running.
    #[must_use]
    pub fn process_id(&self) -> Option<u32> {
        self.process.as_ref()?.id().as_raw_nonzero().get().try_into().ok()
    }

    /// The server's self-signed certificate, as PEM.
    #[must_use]
    pub fn ca_file(&self) -> PathBuf {
        self.certificate.certificate.clone().into()
    }

    /// Creates an empty database. Returns its URL, for the administrator `postgres`.
    ///
    /// # Errors
    /// The server fails.
    pub async fn create_database(&self) -> Result<String, Error> {
        let name = unique("test");
        let client = Self::connect(&self.url("postgres")).await?;
        let created = client.batch_execute(&format!("CREATE DATABASE \"{name}\"")).await;
        created.map_err(|error| call_error(&self.address(), &error))?;
        Ok(self.url(&name))
    }

    /// Connects to a database, as another program would.
    ///
    /// # Errors
    /// The server is away, or refuses the connection.
    pub async fn connect(url: &str) -> Result<Client, Error> {
        let connected = tokio_postgres::connect(url, NoTls).await;
        let (client, connection) = connected.map_err(|error| call_error(url, &error))?;
        tokio::spawn(connection);
        Ok(client)
    }

    /// Stops the server without a checkpoint, like a crash. Returns when it has ended.
    pub fn crash(&mut self) {
        self.thaw();
        if let Some(mut process) = self.process.take() {
            // Sends SIGQUIT, because after SIGKILL the server's children would outlive it and block
            // its next start.
            let _ = kill_process(process.id(), Signal::QUIT);
            process.wait();
        }
    }

    /// Starts the server with its data, and waits until it answers. Crashes it first if it runs.
    ///
    /// # Errors
    /// The server doesn't start.
    pub async fn restart(&mut self) -> Result<(), Error> {
        self.crash();
        let mut process = Process::spawn_as(&self.launch, server_user())?;
        wait_until_ready(&mut process, &self.launch, &self.port).await?;
        self.process = Some(process);
        Ok(())
    }

    /// Makes the server silent until [`thaw`](Self::thaw). Its connections stay open. Needs Linux.
    pub fn freeze(&self) {
        self.signal_all(Signal::STOP);
    }

    /// Ends a [`freeze`](Self::freeze).
    pub fn thaw(&self) {
        self.signal_all(Signal::CONT);
    }

    /// Sends a signal to the server and to each of its children. One signal to the process group
    /// wouldn't reach them, because each child has its own group.
    fn signal_all(&self, signal: Signal) {
        let Some(server) = self.process.as_ref().map(Process::id) else { return };
        let _ = kill_process(server, signal);

        let children = format!("/proc/{0}/task/{0}/children", server.as_raw_nonzero());
        let children = fs::read_to_string(children).unwrap_or_default();
        for child in children.split_whitespace().filter_map(|id| Pid::from_raw(id.parse().ok()?)) {
            let _ = kill_process(child, signal);
        }
    }

    fn url(&self, database: &str) -> String {
        format!("postgres://postgres@{}/{database}", self.address())
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        self.crash();
    }
}

async fn wait_until_ready(
    process: &mut Process,
    launch: &ServerCommand,
    port: &Port,
) -> Result<(), Error> {
    let url = format!("postgres://postgres@127.0.0.1:{}/postgres", port.number);
    let deadline = Instant::now() + START_TIMEOUT;
    while Postgres::connect(&url).await.is_err() {
        if process.has_ended() || Instant::now() > deadline {
            let detail = format!("its output ends with: {}", log_tail(&launch.log));
            return Err(Error::Start { server: launch.server, detail });
        }
        sleep(START_POLL).await;
    }
    Ok(())
}

fn server_user() -> Option<u32> {
    rustix::process::geteuid().is_root().then_some(NOBODY)
}

fn give_to_server(path: &Path, mode: u32) -> Result<(), Error> {
    chown(path, server_user(), server_user())
        .and_then(|()| fs::set_permissions(path, Permissions::from_mode(mode)))
        .map_err(Error::path("changing the owner of", path))
}

async fn init_database(programs: &Path, data: &Path) -> Result<(), Error> {
    let program = programs.join("initdb");
    let mut command = programs::command(&program);
    command.args(["--no-sync", "--no-locale", "--encoding=UTF8", "--username=postgres"]).arg(data);

    let output = command.output().await.map_err(Error::path("running", &program))?;
    if !output.status.success() {
        let detail = String::from_utf8_lossy(&output.stderr).into_owned();
        return Err(Error::Start { server: NAME, detail });
    }
    Ok(())
}

fn call_error(endpoint: &str, error: &tokio_postgres::Error) -> Error {
    Error::Call { endpoint: endpoint.to_owned(), detail: format!("{error:?}") }
}

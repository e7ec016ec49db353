//! Installs and starts RabbitMQ for tests. Tests manage the server by sending Erlang expressions to
//! a control socket, which `control.erl` serves.

mod cluster;

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::time::Duration;

use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::process::Command;
use tokio::time::{Instant, sleep};

pub use self::cluster::RabbitMqCluster;
use crate::backend::{RunningServer, ServerKind};
use crate::certificate::write_with_authority;
use crate::install::{MICROMAMBA, Recipe, Step, install_once};
use crate::port::Port;
use crate::process::{Process, ServerCommand, log_tail};
use crate::{Error, cache};

const NAME: &str = "rabbitmq";
const START_TIMEOUT: Duration = Duration::from_secs(180);
const START_POLL: Duration = Duration::from_millis(100);
const SETTINGS: &str = include_str!("../../../rabbitmq/rabbitmq.conf");

/// Installs RabbitMQ from conda-forge, because Debian 12 and Ubuntu 24.04 have only version 3.
const RECIPE: Recipe = Recipe {
    server: NAME,
    files: &[
        ("packages.txt", include_str!("../../../rabbitmq/packages.txt")),
        ("install.sh", include_str!("../../../rabbitmq/install.sh")),
        ("run.sh", include_str!("../../../rabbitmq/run.sh")),
        ("control.erl", include_str!("../../../rabbitmq/control.erl")),
    ],
    steps: &[
        MICROMAMBA,
        Step { program: "python3", package: "python3-venv", arguments: &["-m", "venv", "venv"] },
        Step { program: "sh", package: "a shell", arguments: &["install.sh"] },
    ],
};

pub(super) const KIND: ServerKind = ServerKind {
    name: NAME,
    install: || Box::pin(install_once(&RECIPE)),
    start: || {
        Box::pin(async {
            let server = RabbitMq::start().await?;
            Ok(RunningServer { address: server.address(), handle: Box::new(server) })
        })
    },
};

/// A running RabbitMQ node, on disk. Anonymous clients are its user `guest`. Killed when dropped.
#[derive(Debug)]
pub struct RabbitMq {
    launch: ServerCommand,
    python: PathBuf,
    port: Port,
    tls_port: Port,
    management_port: Option<Port>,
    management_tls_port: Port,
    // Declared before the folder, so that the processes end before their files are removed.
    process: Option<Process>,
    _port_mapper: Arc<PortMapper>,
    _cluster_port: Port,
    /// A temporary folder with a link to `folder`. It gives the control socket a short path, as
    /// Unix sockets require.
    shortcut: TempDir,
    _shortcut_remover: Child,
    folder: TempDir,
}

impl RabbitMq {
    /// The user that the certificate in `client.pem` names. A test must create it.
    pub const CERTIFICATE_USER: &str = "client";

    /// Installs the server if necessary, starts it, and returns when it answers.
    ///
    /// # Errors
    /// The server can't be installed, or doesn't start.
    pub async fn start() -> Result<Self, Error> {
        Self::start_with(None).await
    }

    /// Like [`Self::start`], but with the management plugin.
    ///
    /// # Errors
    /// The server can't be installed, or doesn't start.
    pub async fn start_with_management() -> Result<Self, Error> {
        Self::start_with(Some(Port::reserve()?)).await
    }

    async fn start_with(management_port: Option<Port>) -> Result<Self, Error> {
        let mut server = Self::prepare(0, &PortMapper::start().await?, management_port, "").await?;
        server.restart().await?;
        Ok(server)
    }

    /// Writes the files of the node with this number, without starting it.
    async fn prepare(
        number: usize,
        mapper: &Arc<PortMapper>,
        management_port: Option<Port>,
        more_settings: &str,
    ) -> Result<Self, Error> {
        let installed = install_once(&RECIPE).await?;
        let folder = cache::run_directory(NAME)?;
        make_private(folder.path())?;

        let (port, tls_port) = (Port::reserve()?, Port::reserve()?);
        let cluster_port = Port::reserve()?;
        // Signs the certificates with an authority, because Erlang refuses a self-signed client
        // certificate.
        write_with_authority(folder.path(), &["server", Self::CERTIFICATE_USER])?;
        let management_tls_port = Port::reserve()?;
        let management_ports = management_port.as_ref().map(|port| (port, &management_tls_port));
        write_settings(folder.path(), &port, &tls_port, management_ports, more_settings)?;
        let plugins = match management_port {
            Some(_) => "rabbitmq_auth_mechanism_ssl,rabbitmq_management,rabbitmq_federation",
            None => "rabbitmq_auth_mechanism_ssl",
        };

        let launch = command(
            folder.path(),
            "env".into(),
            &[
                // Overrides the node name that `run.sh` sets.
                &format!("ERL_FLAGS=-env RABBITMQ_NODENAME {}", node_name(number)),
                &"sh",
                &installed.join("run.sh").display(),
                &installed.display(),
                &mapper.port.number,
                &cluster_port.number,
                &plugins,
            ],
        );

        let shortcut = link_to(folder.path())?;
        Ok(Self {
            launch,
            python: installed.join("venv/bin/python"),
            port,
            tls_port,
            management_port,
            management_tls_port,
            process: None,
            _port_mapper: mapper.clone(),
            _cluster_port: cluster_port,
            _shortcut_remover: remove_at_exit(shortcut.path())?,
            shortcut,
            folder,
        })
    }

    /// `127.0.0.1:PORT`
    #[must_use]
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port.number)
    }

    /// The address for TLS, which requires a client certificate.
    #[must_use]
    pub fn tls_address(&self) -> String {
        format!("127.0.0.1:{}", self.tls_port.number)
    }

    /// The port of the management API, if the server has that plugin.
    #[must_use]
    pub fn management_port(&self) -> Option<u16> {
        self.management_port.as_ref().map(|port| port.number)
    }

    /// The TLS port of the management API. Nothing listens there unless the server has the
    /// management plugin.
    #[must_use]
    pub fn management_tls_port(&self) -> u16 {
        self.management_tls_port.number
    }

    /// The folder with `ca.pem`, and with the client's `client.pem` and `client.key`.
    #[must_use]
    pub fn certificates(&self) -> &Path {
        self.folder.path()
    }

    /// The socket to which [`Self::eval`] sends its expressions, for programs in other languages.
    /// See `control.erl`.
    #[must_use]
    pub fn control_socket(&self) -> PathBuf {
        self.shortcut.path().join("server/control")
    }

    /// Sends SIGKILL, and returns when the server has ended.
    ///
    /// # Errors
    /// The server wasn't running.
    pub async fn kill(&mut self) -> Result<(), Error> {
        // First makes RabbitMQ save its list of quorum queues, which it otherwise does half a
        // second late. A queue that is missing from the list loses its messages, and never answers
        // again.
        self.eval("ok = dets:sync(ra_directory_reverse)").await?;
        self.process = None;
        Ok(())
    }

    /// Starts the server with its data after [`Self::kill`], and waits until it answers.
    ///
    /// # Errors
    /// The server doesn't start.
    pub async fn restart(&mut self) -> Result<(), Error> {
        self.wait_until_running(Process::spawn(&self.launch)?).await
    }

    async fn wait_until_running(&mut self, mut process: Process) -> Result<(), Error> {
        let deadline = Instant::now() + START_TIMEOUT;
        while !self.eval("rabbit:is_running()").await.is_ok_and(|answer| answer == "true") {
            if process.has_ended() || Instant::now() > deadline {
                let detail = format!("its output ends with: {}", log_tail(&self.launch.log));
                return Err(Error::Start { server: NAME, detail });
            }
            sleep(START_POLL).await;
        }

        self.process = Some(process);
        Ok(())
    }

    /// Evaluates Erlang expressions in the server, and returns the value of the last one.
    ///
    /// # Errors
    /// The server is away, or an expression fails.
    pub async fn eval(&self, expressions: &str) -> Result<String, Error> {
        let path = self.control_socket();
        let mut answer = String::new();
        let call = async {
            let mut socket = UnixStream::connect(&path).await?;
            socket.write_all(format!("{}.\n", expressions.replace('\n', " ")).as_bytes()).await?;
            socket.read_to_string(&mut answer).await
        };
        call.await.map_err(Error::path("calling", &path))?;

        match answer.strip_prefix("ok ") {
            Some(value) => Ok(value.to_owned()),
            None => Err(Error::Call { endpoint: self.address(), detail: answer }),
        }
    }

    /// Creates a quorum queue with these arguments, which are numbers or texts in JSON. The
    /// argument `x-queue-type` chooses another type.
    ///
    /// # Errors
    /// The server is away, or refuses the arguments.
    pub async fn create_queue(
        &self,
        name: &str,
        arguments: &serde_json::Value,
    ) -> Result<(), Error> {
        let create = format!("control:create(<<{name:?}>>, <<{:?}>>)", arguments.to_string());
        self.eval(&create).await.map(drop)
    }

    /// Sets the policy of one queue, which needn't exist yet.
    ///
    /// # Errors
    /// The server is away, or refuses the definition.
    pub async fn set_policy(
        &self,
        queue: &str,
        definition: &serde_json::Value,
    ) -> Result<(), Error> {
        let set = format!(
            r#"ok = rabbit_policy:set(<<"/">>, <<"{queue}">>, <<"^{queue}$">>,
                maps:to_list(json:decode(<<{:?}>>)), 0, <<"queues">>, <<"test">>)"#,
            definition.to_string()
        );
        self.eval(&set).await.map(drop)
    }

    /// The number of messages in a queue, including those that are delivered but not yet
    /// acknowledged.
    ///
    /// # Errors
    /// The server is away, or the queue doesn't exist.
    pub async fn depth(&self, queue: &str) -> Result<u64, Error> {
        let answer = self.eval(&format!("control:depth(<<{queue:?}>>)")).await?;
        answer.parse().map_err(|_| Error::Call { endpoint: self.address(), detail: answer })
    }

    /// Runs Python code with `json` and `pika`, a client of AMQP 0-9-1, already imported. The code
    /// gets a `channel` that waits for confirmations. Returns what the code prints.
    ///
    /// # Errors
    /// The code fails. The error has its traceback.
    pub async fn pika(&self, code: &str) -> Result<String, Error> {
        let script = format!(
            "import json, pika\n\
             connection = pika.BlockingConnection(pika.ConnectionParameters('127.0.0.1', {}))\n\
             channel = connection.channel()\n\
             channel.confirm_delivery()\n\
             {code}\n\
             connection.close()",
            self.port.number
        );
        let output = Command::new(&self.python).arg("-c").arg(script).output().await;
        let output = output.map_err(Error::path("running", &self.python))?;
        if !output.status.success() {
            let detail = String::from_utf8_lossy(&output.stderr).into_owned();
            return Err(Error::Call { endpoint: self.address(), detail });
        }
        Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
    }
}

/// Erlang's port mapper `epmd`, which tells nodes each other's ports. We start it ourselves,
/// because the one that Erlang starts automatically would outlive the test.
#[derive(Debug)]
struct PortMapper {
    _process: Process,
    port: Port,
    _folder: TempDir,
}

impl PortMapper {
    async fn start() -> Result<Arc<Self>, Error> {
        let program = install_once(&RECIPE).await?.join("server/bin/epmd");
        let (folder, port) = (cache::run_directory(NAME)?, Port::reserve()?);
        let launch =
            command(folder.path(), program, &[&"-address", &"127.0.0.1", &"-port", &port.number]);
        Ok(Arc::new(Self { _process: Process::spawn(&launch)?, port, _folder: folder }))
    }
}

fn command(folder: &Path, program: PathBuf, arguments: &[&dyn ToString]) -> ServerCommand {
    ServerCommand {
        server: NAME,
        program,
        arguments: arguments.iter().map(|argument| argument.to_string().into()).collect(),
        folder: folder.to_owned(),
        log: folder.join("output.log"),
    }
}

fn node_name(number: usize) -> String {
    match number {
        0 => "rabbit@localhost".to_owned(),
        _ => format!("rabbit{number}@localhost"),
    }
}

/// Restricts the folder to its owner, because anybody who reaches the control socket in it can run
/// any code.
fn make_private(folder: &Path) -> Result<(), Error> {
    let only_owner = std::os::unix::fs::PermissionsExt::from_mode(0o700);
    fs::set_permissions(folder, only_owner).map_err(Error::path("protecting", folder))
}

fn link_to(folder: &Path) -> Result<TempDir, Error> {
    let shortcut = tempfile::Builder::new().prefix("pumphouse-rabbitmq-").tempdir();
    shortcut
        .and_then(|it| std::os::unix::fs::symlink(folder, it.path().join("server")).map(|()| it))
        .map_err(Error::path("linking to", folder))
}

/// Starts a shell that removes the folder when our process ends. `Drop` isn't enough, because a
/// server in a `static` is never dropped. The shell waits for its input to close, which happens
/// however our process ends.
fn remove_at_exit(folder: &Path) -> Result<Child, Error> {
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", r#"read -r _; rm -rf "$0""#]).arg(folder).process_group(0);
    let shell = shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
    shell.map_err(Error::path("scheduling the removal of", folder))
}

fn write_settings(
    folder: &Path,
    port: &Port,
    tls_port: &Port,
    management_ports: Option<(&Port, &Port)>,
    more_settings: &str,
) -> Result<(), Error> {
    let mut text = format!(
        "{SETTINGS}\n{more_settings}\n\
         listeners.tcp.1 = 127.0.0.1:{}\n\
         listeners.ssl.1 = 127.0.0.1:{}\n\
         ssl_options.cacertfile = {folder}/ca.pem\n\
         ssl_options.certfile = {folder}/server.pem\n\
         ssl_options.keyfile = {folder}/server.key\n",
        port.number,
        tls_port.number,
        folder = folder.display()
    );
    if let Some((port, tls_port)) = management_ports {
        text += &format!(
            "management.tcp.ip = 127.0.0.1\n\
             management.tcp.port = {}\n\
             management.ssl.ip = 127.0.0.1\n\
             management.ssl.port = {}\n\
             management.ssl.certfile = {folder}/server.pem\n\
             management.ssl.keyfile = {folder}/server.key\n",
            port.number,
            tls_port.number,
            folder = folder.display()
        );
    }
    write(folder, "rabbitmq.conf", &text)
}

fn write(folder: &Path, name: &str, text: &str) -> Result<(), Error> {
    let path = folder.join(name);
    fs::write(&path, text).map_err(Error::path("writing", &path))
}

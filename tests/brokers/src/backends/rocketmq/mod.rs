//! Installs and starts RocketMQ for tests, and can kill and restart its processes.

mod admin;
mod java;
mod node;
mod setup;

use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::backend::{RunningServer, ServerKind};
use crate::install::{self, MAVEN, Recipe, Step, install_once};
use crate::{Error, cache};
pub use admin::TopicKind;
use java::Login;
pub use java::{JavaClient, JavaMessage, Received, Sent};
use node::Node;
pub use setup::Setup;

const NAME: &str = "rocketmq";

/// Compiles our Java programs for RocketMQ.
const JAVAC: Step = Step {
    program: "javac",
    package: "openjdk-17-jdk-headless",
    arguments: &["-cp", "lib/*", "-d", "classes", "NoReplication.java", "Client.java"],
};

const RECIPE: Recipe = Recipe {
    server: NAME,
    files: &[
        ("pom.xml", include_str!("../../../rocketmq/pom.xml")),
        ("Client.java", include_str!("../../../rocketmq/Client.java")),
        ("NoReplication.java", include_str!("../../../rocketmq/NoReplication.java")),
        (
            "classes/META-INF/service/org.apache.rocketmq.store.ha.HAService",
            include_str!("../../../rocketmq/ha-service"),
        ),
        ("classes/rmq.logback.xml", include_str!("../../../rocketmq/rmq.logback.xml")),
    ],
    steps: &[MAVEN, JAVAC],
};

pub(super) const KIND: ServerKind = ServerKind {
    name: NAME,
    install: || Box::pin(RocketMq::install()),
    start: || {
        Box::pin(async {
            let setup = Setup::default().auto_create_topics().auto_create_groups();
            let server = RocketMq::start(setup).await?;
            Ok(RunningServer { address: server.namesrv(), handle: Box::new(server) })
        })
    },
};

/// A running RocketMQ: a name server and one or two brokers. Killed when dropped.
///
/// Brokers are numbered from 0. Broker N has the name `broker-N`. The name of the cluster is
/// `test`.
///
/// We observed this with version 5.5.0:
///
/// - After SIGKILL of a broker, no confirmed message is lost, but recent acknowledgements are. The
///   broker saves them ten seconds after its start, and then every five seconds. The name server
///   soon removes the broker from its routes.
/// - After SIGTERM, a broker takes 12 to 18 s to exit, and loses nothing.
/// - After SIGKILL of the name server, brokers and connected clients continue. A restarted one
///   knows no routes for up to ten seconds.
/// - A broker rejects messages if its disk is more than 90 % full. This limit can't be raised.
#[derive(Debug)]
pub struct RocketMq {
    namesrv: Node,
    brokers: Vec<Node>,
    login: Option<Login>,
    // Declared after the processes, so that they end before their files are removed.
    _folder: TempDir,
}

impl RocketMq {
    /// Installs RocketMQ and its Java client if necessary, and returns their folder.
    ///
    /// # Errors
    /// Maven, Java or its compiler is missing or fails, or the folder can't be written.
    pub async fn install() -> Result<PathBuf, Error> {
        // Checks for the compiler before Maven runs, so that the error names the JDK's package.
        // That package also contains Java itself.
        install::find(JAVAC.program, NAME, JAVAC.package)?;
        install_once(&RECIPE).await
    }

    /// Installs RocketMQ if necessary and starts it. Returns when every broker answers and the name
    /// server knows it.
    ///
    /// # Errors
    /// A program that it needs is missing, or a server doesn't start. The error names the program
    /// or shows the end of the server's output.
    pub async fn start(setup: Setup) -> Result<Self, Error> {
        let jars = Self::install().await?;
        let folder = cache::run_directory_with_space(NAME)?;
        let mut servers = Self::prepare(&setup, &jars, folder)?;
        servers.namesrv.spawn()?;
        for broker in &mut servers.brokers {
            broker.spawn()?;
        }
        servers.namesrv.wait_for_answer().await?;
        servers.wait_for_routes().await?;
        Ok(servers)
    }

    fn prepare(setup: &Setup, jars: &Path, folder: TempDir) -> Result<Self, Error> {
        let java = install::java(NAME)?;
        let namesrv = setup.namesrv(&java, jars, folder.path())?;
        let address = namesrv.host();
        let brokers = setup.names().map(|name| {
            let folder = folder.path().join(&name);
            setup.broker(&java, jars, &folder, &name, &address)
        });
        let brokers = brokers.collect::<Result<_, _>>()?;
        Ok(Self { namesrv, brokers, login: setup.login.clone(), _folder: folder })
    }

    /// The address of the name server, `127.0.0.1:PORT`. Stays the same after a restart.
    #[must_use]
    pub fn namesrv(&self) -> String {
        self.namesrv.host()
    }

    /// The addresses of the brokers, each `127.0.0.1:PORT`. They stay the same after a restart.
    #[must_use]
    pub fn brokers(&self) -> Vec<String> {
        self.brokers.iter().map(Node::host).collect()
    }

    /// RocketMQ's official client for these servers, with all permissions.
    #[must_use]
    pub fn java_client(&self) -> JavaClient {
        let client = JavaClient::new(&self.namesrv());
        match &self.login {
            Some((access_key, secret_key)) => client.login(access_key, secret_key),
            None => client,
        }
    }

    /// Kills a broker with SIGKILL and waits until it has ended. Confirmed messages are kept.
    pub fn kill_broker(&mut self, number: usize) {
        if let Some(broker) = self.brokers.get_mut(number) {
            broker.kill();
        }
    }

    /// Starts a broker again with the same port and messages. Kills it first if it still runs.
    /// Returns when it answers and, if the name server runs, the name server knows it.
    ///
    /// # Errors
    /// The broker doesn't exist or doesn't start.
    pub async fn restart_broker(&mut self, number: usize) -> Result<(), Error> {
        let namesrv = self.namesrv.is_running().then(|| self.namesrv.host());
        let broker = self.broker(number)?;
        broker.kill();
        broker.spawn()?;
        broker.wait_for_answer().await?;
        match namesrv {
            Some(namesrv) => broker.wait_for_route(&namesrv).await,
            None => Ok(()),
        }
    }

    /// Kills the name server with SIGKILL and waits until it has ended. It stores nothing: the
    /// brokers continue, and register again after its restart.
    pub fn kill_namesrv(&mut self) {
        self.namesrv.kill();
    }

    /// Starts the name server again on the same port. Kills it first if it still runs. Returns when
    /// all running brokers have registered, which takes up to ten seconds.
    ///
    /// # Errors
    /// The name server doesn't start.
    pub async fn restart_namesrv(&mut self) -> Result<(), Error> {
        self.namesrv.kill();
        self.namesrv.spawn()?;
        self.namesrv.wait_for_answer().await?;
        self.wait_for_routes().await
    }

    async fn wait_for_routes(&mut self) -> Result<(), Error> {
        let namesrv = self.namesrv.host();
        for broker in self.brokers.iter_mut().filter(|broker| broker.is_running()) {
            broker.wait_for_answer().await?;
            broker.wait_for_route(&namesrv).await?;
        }
        Ok(())
    }

    fn broker(&mut self, number: usize) -> Result<&mut Node, Error> {
        let count = self.brokers.len();
        let detail = format!("no broker {number}, there are {count} and the first is 0");
        self.brokers.get_mut(number).ok_or(Error::Start { server: NAME, detail })
    }
}

//! Installs and starts Kafka clusters for tests. Each node is a Java process, `Node.java`, which
//! also runs Kafka's Java clients on a test's behalf.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::time::{Instant, sleep, timeout};

use crate::backend::{RunningServer, ServerKind};
use crate::certificate::write_with_authority;
use crate::install::{self, JVM_OPTIONS, MAVEN, Recipe, Step, class_path, install_once};
use crate::port::Port;
use crate::process::{Process, ServerCommand, log_tail};
use crate::{Error, TcpProxy, cache};

const NAME: &str = "kafka";
const START_TIMEOUT: Duration = Duration::from_secs(180);
const START_POLL: Duration = Duration::from_millis(100);
const CALL_TIMEOUT: Duration = Duration::from_secs(150);
const SETTINGS: &str = include_str!("../../kafka/server.properties");
const OPTIONS: [&str; 3] = ["-Xms64m", "-Xmx512m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"];

const POM: (&str, &str) = ("pom.xml", include_str!("../../kafka/pom.xml"));
const NODE: (&str, &str) = ("Node.java", include_str!("../../kafka/Node.java"));
const COMPILE: Step = Step {
    program: "javac",
    package: "openjdk-17-jdk-headless",
    arguments: &["-encoding", "UTF-8", "-proc:none", "-cp", "lib/*", "-d", "classes", "Node.java"],
};
const RECIPE: Recipe = Recipe { server: NAME, files: &[POM, NODE], steps: &[MAVEN, COMPILE] };

/// Maven adds the arguments in this file to its own.
const MAVEN_CONFIG: (&str, &str) = (".mvn/maven.config", "-Dkafka.version=3.9.1");
const VERSION_3: Recipe = Recipe { server: "kafka-3", files: &[POM, NODE, MAVEN_CONFIG], ..RECIPE };

pub(super) const KIND: ServerKind = ServerKind {
    name: NAME,
    install: || Box::pin(install_once(&RECIPE)),
    start: || {
        Box::pin(async {
            let server = Kafka::start().await?;
            Ok(RunningServer { address: server.address(), handle: Box::new(server) })
        })
    },
};

/// A record whose parts are text or null.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct KafkaRecord {
    /// The key.
    pub key: Option<String>,
    /// The body.
    pub value: Option<String>,
    /// The headers.
    pub headers: BTreeMap<String, Option<String>>,
}

impl KafkaRecord {
    /// A record without headers. If `key` is empty, the record has no key.
    #[must_use]
    pub fn new(key: &str, value: &str) -> Self {
        let key = (!key.is_empty()).then(|| key.to_owned());
        Self { key, value: Some(value.to_owned()), headers: BTreeMap::new() }
    }

    /// The headers that aren't null.
    #[must_use]
    pub fn text_headers(&self) -> BTreeMap<String, String> {
        self.headers.iter().filter_map(|(name, it)| Some((name.clone(), it.clone()?))).collect()
    }
}

/// A running Kafka cluster, on disk. Killed when dropped.
///
/// Its methods use Kafka's Java clients. Unless they say otherwise, they fail if the cluster is away
/// or refuses the request.
#[derive(Debug)]
pub struct Kafka {
    installed: PathBuf,
    // Declared before the folder, so that the processes end before their files are removed.
    nodes: Vec<Node>,
    folder: TempDir,
}

#[derive(Debug)]
struct Node {
    process: Option<Process>,
    plain: Port,
    sasl: Port,
    tls: Port,
    controller: Port,
    control: Port,
}

fn address(port: &Port) -> String {
    format!("127.0.0.1:{}", port.number)
}

impl Kafka {
    /// The line for a host's `[kafka]` section that matches this cluster's session timeout.
    pub const SESSION_TIMEOUT: &str = "session_timeout = \"12s\"";

    /// Installs the server if necessary, starts one node, and returns when it answers.
    pub async fn start() -> Result<Self, Error> {
        Self::start_cluster(1).await
    }

    /// Starts several nodes. Each has a replica of every topic.
    pub async fn start_cluster(size: usize) -> Result<Self, Error> {
        Self::start_with(&RECIPE, size).await
    }

    /// Like [`Self::start`], for Kafka 3.9.
    pub async fn start_version_3() -> Result<Self, Error> {
        Self::start_with(&VERSION_3, 1).await
    }

    async fn start_with(recipe: &Recipe, size: usize) -> Result<Self, Error> {
        let (installed, folder) = (install_once(recipe).await?, cache::run_directory(NAME)?);
        write_with_authority(folder.path(), &["server", "client"])?;
        write_keystore(folder.path())?;

        let mut cluster = Self { installed, nodes: Vec::new(), folder };
        for _ in 0..size {
            let [plain, sasl, tls, controller, control] = [(); 5].map(|()| Port::reserve());
            cluster.nodes.push(Node {
                process: None,
                plain: plain?,
                sasl: sasl?,
                tls: tls?,
                controller: controller?,
                control: control?,
            });
        }
        cluster.restart().await?;
        Ok(cluster)
    }

    /// `127.0.0.1:PORT` of the first node.
    #[must_use]
    pub fn address(&self) -> String {
        self.first(|node| &node.plain)
    }

    /// The addresses of all nodes.
    #[must_use]
    pub fn addresses(&self) -> Vec<String> {
        self.nodes.iter().map(|node| address(&node.plain)).collect()
    }

    /// The address for signing in with SASL. With the mechanism PLAIN, the user `alice` has the
    /// password `secret`.
    #[must_use]
    pub fn sasl_address(&self) -> String {
        self.first(|node| &node.sasl)
    }

    /// The address for TLS, which requires a client certificate.
    #[must_use]
    pub fn tls_address(&self) -> String {
        self.first(|node| &node.tls)
    }

    /// The address to which [`Self::call`] sends its requests, for programs in other languages.
    #[must_use]
    pub fn control_address(&self) -> String {
        self.first(|node| &node.control)
    }

    /// The process of the first node, if it runs.
    #[must_use]
    pub fn process_id(&self) -> Option<u32> {
        self.nodes.first()?.process.as_ref()?.id().as_raw_nonzero().get().try_into().ok()
    }

    fn first(&self, port: fn(&Node) -> &Port) -> String {
        self.nodes.first().map(port).map(address).unwrap_or_default()
    }

    /// The folder with `ca.pem`, and with the client's `client.pem` and `client.key`.
    #[must_use]
    pub fn certificates(&self) -> &Path {
        self.folder.path()
    }

    /// Starts a proxy for each node. The proxies rewrite the nodes' addresses in Kafka's answers,
    /// so a client keeps using the proxies.
    pub async fn proxies(&self) -> Result<Vec<TcpProxy>, Error> {
        let mut proxies = Vec::new();
        for address in self.addresses() {
            proxies.push(TcpProxy::start(&address).await?);
        }

        // Kafka encodes an address as its host, followed by the port as four bytes.
        let on_wire = |port: u16| [b"127.0.0.1\0\0".as_slice(), &port.to_be_bytes()].concat();
        for (node, its_proxy) in self.nodes.iter().zip(&proxies) {
            for proxy in &proxies {
                proxy.replace_in_answers(on_wire(node.plain.number), on_wire(its_proxy.port()));
            }
        }
        Ok(proxies)
    }

    /// Sends SIGKILL to a node, and returns when it has ended. The first node is 0.
    pub fn kill(&mut self, node: usize) {
        if let Some(node) = self.nodes.get_mut(node) {
            node.process = None;
        }
    }

    /// Deletes a killed node's files for the first partition of a topic.
    pub fn erase_records(&self, node: usize, topic: &str) -> Result<(), Error> {
        let folder = self.folder.path().join(format!("{node}/data/{topic}-0"));
        fs::remove_dir_all(&folder).map_err(Error::path("removing", &folder))
    }

    /// Starts the nodes that were killed, with their data, and waits until all answer.
    pub async fn restart(&mut self) -> Result<(), Error> {
        let commands = self.nodes.iter().enumerate().map(|(id, node)| self.prepare(id, node));
        let commands = commands.collect::<Result<Vec<_>, _>>()?;
        for (node, command) in self.nodes.iter_mut().zip(&commands) {
            if node.process.is_none() {
                node.process = Some(Process::spawn(command)?);
            }
        }

        let deadline = Instant::now() + START_TIMEOUT;
        while self.call(json!({ "do": "nodes" })).await.ok() != Some(self.nodes.len()) {
            for (node, command) in self.nodes.iter_mut().zip(&commands) {
                if node.process.as_mut().is_none_or(Process::has_ended) || Instant::now() > deadline
                {
                    let detail = format!("its output ends with: {}", log_tail(&command.log));
                    return Err(Error::Start { server: NAME, detail });
                }
            }
            sleep(START_POLL).await;
        }
        Ok(())
    }

    /// Writes a node's settings, and returns the command that starts it.
    fn prepare(&self, id: usize, node: &Node) -> Result<ServerCommand, Error> {
        let [plain, sasl, tls, controller] =
            [&node.plain, &node.sasl, &node.tls, &node.controller].map(address);
        let voter = |(id, node): (usize, &Node)| format!("{id}@{}", address(&node.controller));
        let voters = Vec::from_iter(self.nodes.iter().enumerate().map(voter)).join(",");
        let (replicas, majority) = (self.nodes.len(), self.nodes.len() / 2 + 1);
        let text = format!(
            "{SETTINGS}\n\
             node.id={id}\n\
             controller.quorum.voters={voters}\n\
             listeners=PLAIN://{plain},SASL://{sasl},TLS://{tls},CONTROLLER://{controller}\n\
             default.replication.factor={replicas}\n\
             offsets.topic.replication.factor={replicas}\n\
             transaction.state.log.replication.factor={replicas}\n\
             min.insync.replicas={majority}\n"
        );

        let folder = self.folder.path().join(id.to_string());
        let written = fs::create_dir_all(&folder)
            .and_then(|()| fs::write(folder.join("server.properties"), text));
        written.map_err(Error::path("writing to", &folder))?;

        let mut arguments = self.java_arguments("Node");
        arguments.extend(
            [node.control.number.to_string(), self.addresses().join(",")].map(OsString::from),
        );
        let (program, log) = (install::java(NAME)?, folder.join("output.log"));
        Ok(ServerCommand { server: NAME, program, arguments, folder, log })
    }

    fn java_arguments(&self, class: &str) -> Vec<OsString> {
        let mut arguments =
            Vec::from_iter(JVM_OPTIONS.into_iter().chain(OPTIONS).map(OsString::from));
        arguments.extend(["-cp".into(), class_path(&self.installed), class.into()]);
        arguments
    }

    /// Sends a request to a running node, and returns the result. `Node.java` defines the requests.
    pub async fn call<T: DeserializeOwned>(&self, request: Value) -> Result<T, Error> {
        let running = self.nodes.iter().find(|node| node.process.is_some());
        let endpoint = running.map(|node| address(&node.control)).unwrap_or_default();
        let call = async {
            let (mut socket, mut answer) = (TcpStream::connect(&endpoint).await?, Vec::new());
            socket.write_all(format!("{request}\n").as_bytes()).await?;
            socket.read_to_end(&mut answer).await?;
            Ok::<Value, std::io::Error>(serde_json::from_slice(&answer)?)
        };

        let answer =
            timeout(CALL_TIMEOUT, call).await.unwrap_or_else(|timeout| Err(timeout.into()));
        let failed = |detail| Error::Call { endpoint: endpoint.clone(), detail };
        let answer = answer.map_err(|error| failed(error.to_string()))?;
        let value = answer.get("ok").and_then(|value| T::deserialize(value).ok());
        value.ok_or_else(|| failed(answer.to_string()))
    }

    /// Like [`Self::call`], for a request without a result.
    pub async fn run(&self, request: Value) -> Result<(), Error> {
        self.call::<Value>(request).await.map(drop)
    }

    /// Creates a topic. `settings` is an object such as `{ "cleanup.policy": "compact" }`.
    pub async fn create_topic(
        &self,
        topic: &str,
        partitions: u32,
        settings: Value,
    ) -> Result<(), Error> {
        self.run(json!({ "do": "create", "topic": topic, "partitions": partitions, "settings": settings })).await
    }

    /// Sends records in order, and returns the ids that a host gives them.
    pub async fn send(&self, topic: &str, records: &[KafkaRecord]) -> Result<Vec<String>, Error> {
        self.call(json!({ "do": "send", "topic": topic, "records": records })).await
    }

    /// All records of a topic.
    pub async fn read(&self, topic: &str) -> Result<Vec<KafkaRecord>, Error> {
        self.call(json!({ "do": "read", "topic": topic })).await
    }

    /// The number of offsets in a topic that come after a group's committed offsets.
    pub async fn lag(&self, topic: &str, group: &str) -> Result<u64, Error> {
        self.call(json!({ "do": "lag", "topic": topic, "group": group })).await
    }

    /// Runs one of Kafka's command-line tools, such as `consumer.ConsoleConsumer --topic a`, and
    /// returns its output. That takes a few seconds.
    pub async fn tool(&self, command_line: &str, input: &str) -> Result<String, Error> {
        let mut words = command_line.split(' ');
        let class = format!("org.apache.kafka.tools.{}", words.next().unwrap_or_default());
        let java = install::java(NAME)?;
        let mut command = Command::new(&java);
        command
            .args(self.java_arguments(&class))
            .args(words)
            .args(["--bootstrap-server", &self.address()]);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);

        let run = async {
            let mut child = command.spawn()?;
            if let Some(mut stdin) = child.stdin.take() {
                stdin.write_all(input.as_bytes()).await?;
            }
            child.wait_with_output().await
        };
        let output = timeout(CALL_TIMEOUT, run).await.unwrap_or_else(|timeout| Err(timeout.into()));
        let output = output.map_err(Error::path("running", &java))?;
        if !output.status.success() {
            let detail = String::from_utf8_lossy(&output.stderr).into_owned();
            return Err(Error::Call { endpoint: class, detail });
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

/// Writes the server's key and certificate into one file, as Java needs.
fn write_keystore(folder: &Path) -> Result<(), Error> {
    let write = || {
        let parts = [fs::read(folder.join("server.key"))?, fs::read(folder.join("server.pem"))?];
        fs::write(folder.join("server.keystore"), parts.concat())
    };
    write().map_err(Error::path("writing to", folder))
}

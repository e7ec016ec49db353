//! The settings that a test can choose for RocketMQ, and the commands that start its processes.

use std::ffi::OsString;
use std::path::Path;

use serde_json::json;

use super::NAME;
use super::java::Login;
use super::node::Node;
use crate::port::Port;
use crate::process::ServerCommand;
use crate::{Certificate, Error, install};

const NAMESRV: &str = include_str!("../../../rocketmq/namesrv.conf");
const BROKER: &str = include_str!("../../../rocketmq/broker.conf");
const LOGIN: &str = include_str!("../../../rocketmq/login.conf");

/// Turns TLS off. With TLS, a broker would spend its first three seconds generating keys.
const NO_TLS: &str = "-Dtls.server.mode=disabled";
const NAMESRV_MEMORY: [&str; 2] = ["-Xms32m", "-Xmx128m"];
const BROKER_MEMORY: [&str; 3] = ["-Xms64m", "-Xmx384m", "-XX:MaxDirectMemorySize=1g"];

/// Gives the broker access to Java's internals, with the same options as in its own start script.
const BROKER_ACCESS: [&str; 5] = [
    "--add-exports=java.base/jdk.internal.ref=ALL-UNNAMED",
    "--add-opens=java.base/java.nio=ALL-UNNAMED",
    "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
    "--add-exports=java.base/sun.nio.ch=ALL-UNNAMED",
    "--add-opens=java.base/jdk.internal.ref=ALL-UNNAMED",
];

/// A broker also listens on a second port: its main port minus this number.
const SECOND_PORT_BELOW: u16 = 2;

/// The settings of RocketMQ. By default, there is one broker without authentication, and topics and
/// groups aren't created automatically.
#[derive(Debug, Clone, Default)]
pub struct Setup {
    has_two_brokers: bool,
    creates_topics: bool,
    creates_groups: bool,
    pub(super) login: Option<Login>,
    settings: Vec<(String, String)>,
    properties: Vec<(String, String)>,
}

impl Setup {
    /// Starts two brokers, so that a topic can have queues on both.
    #[must_use]
    pub fn two_brokers(mut self) -> Self {
        self.has_two_brokers = true;
        self
    }

    /// Creates a topic when the first message is sent to it (`autoCreateTopicEnable`).
    #[must_use]
    pub fn auto_create_topics(mut self) -> Self {
        self.creates_topics = true;
        self
    }

    /// Creates a consumer group when it first receives (`autoCreateSubscriptionGroup`).
    #[must_use]
    pub fn auto_create_groups(mut self) -> Self {
        self.creates_groups = true;
        self
    }

    /// Makes the brokers reject requests that aren't signed with these keys
    /// (`authenticationEnabled`). The name server accepts all requests.
    #[must_use]
    pub fn login(mut self, access_key: &str, secret_key: &str) -> Self {
        self.login = Some((access_key.to_owned(), secret_key.to_owned()));
        self
    }

    /// Makes the brokers save the state of their timers every five seconds, which takes a tenth of
    /// a core. Use this if a test restarts a broker that has leased or delayed messages. Otherwise
    /// the restarted broker fires all timers since its first start again.
    #[must_use]
    pub fn save_timers(self) -> Self {
        self.setting("timerFlushIntervalMs", "5000")
    }

    /// Adds `name=value` to the configuration of every broker, for example `reviveInterval`.
    /// Overrides existing settings.
    #[must_use]
    pub fn setting(mut self, name: &str, value: &str) -> Self {
        self.settings.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Adds the Java property `-Dname=value` to every process. Overrides existing properties. If
    /// you set `tls.server.mode`, it must still allow connections without TLS, because the tests
    /// use them.
    #[must_use]
    pub fn property(mut self, name: &str, value: &str) -> Self {
        self.properties.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Makes the servers offer TLS with this certificate, and require the same certificate from
    /// clients that use TLS. Connections without TLS still work, because this crate's own requests
    /// don't use it.
    #[must_use]
    pub fn mutual_tls(self, certificate: &Certificate) -> Self {
        let Certificate { certificate, key } = certificate;
        self.property("tls.server.mode", "permissive")
            .property("tls.test.mode.enable", "false")
            .property("tls.server.certPath", certificate)
            .property("tls.server.keyPath", key)
            .property("tls.server.need.client.auth", "require")
            .property("tls.server.authClient", "true")
            .property("tls.server.trustCertPath", certificate)
    }

    pub(super) fn names(&self) -> impl Iterator<Item = String> {
        (0..=usize::from(self.has_two_brokers)).map(|number| format!("broker-{number}"))
    }

    pub(super) fn namesrv(&self, java: &Path, jars: &Path, folder: &Path) -> Result<Node, Error> {
        let port = Port::reserve()?;
        let file = folder.join("namesrv.conf");
        let text = NAMESRV.replace("@PORT@", &port.number.to_string());
        std::fs::write(&file, text).map_err(Error::path("writing", &file))?;
        let mut arguments: Vec<OsString> = NAMESRV_MEMORY.iter().map(Into::into).collect();
        arguments.extend(self.common(jars, folder));
        arguments.push("org.apache.rocketmq.namesrv.NamesrvStartup".into());
        arguments.extend(["-c".into(), file.into()]);
        Ok(node("namesrv", port, java, arguments, folder))
    }

    pub(super) fn broker(
        &self,
        java: &Path,
        jars: &Path,
        folder: &Path,
        name: &str,
        namesrv: &str,
    ) -> Result<Node, Error> {
        let port = Port::reserve_with(SECOND_PORT_BELOW)?;
        std::fs::create_dir_all(folder).map_err(Error::path("creating", folder))?;
        let file = folder.join("broker.conf");
        let text = self.configuration(port.number, folder, name, namesrv);
        std::fs::write(&file, text).map_err(Error::path("writing", &file))?;
        let mut arguments: Vec<OsString> = BROKER_MEMORY.iter().map(Into::into).collect();
        arguments.extend(BROKER_ACCESS.iter().map(Into::into));
        arguments.extend(self.common(jars, folder));
        arguments.push("org.apache.rocketmq.broker.BrokerStartup".into());
        arguments.extend(["-c".into(), file.into()]);
        Ok(node(name, port, java, arguments, folder))
    }

    fn configuration(&self, port: u16, folder: &Path, name: &str, namesrv: &str) -> String {
        let mut text = BROKER
            .replace("@NAME@", name)
            .replace("@PORT@", &port.to_string())
            .replace("@NAMESRV@", namesrv)
            .replace("@DIR@", &folder.display().to_string())
            .replace("@AUTO_TOPICS@", &self.creates_topics.to_string())
            .replace("@AUTO_GROUPS@", &self.creates_groups.to_string());
        if let Some((access_key, secret_key)) = &self.login {
            let user = json!({ "username": access_key, "password": secret_key }).to_string();
            let inner = json!({ "accessKey": access_key, "secretKey": secret_key }).to_string();
            text += &LOGIN.replace("@USER@", &user).replace("@INNER@", &inner);
        }
        for (name, value) in &self.settings {
            text += &format!("{name}={value}\n");
        }
        text
    }

    fn common(&self, jars: &Path, folder: &Path) -> Vec<OsString> {
        let mut arguments: Vec<OsString> = install::JVM_OPTIONS.iter().map(Into::into).collect();
        arguments.push(NO_TLS.into());
        // The servers write their logs to `user.home`, and search `rocketmq.home.dir` for the files
        // of a normal installation.
        arguments.push(format!("-Duser.home={}", folder.display()).into());
        arguments.push(format!("-Drocketmq.home.dir={}", folder.display()).into());
        // Each start unpacks a library of 12 MB into the temporary folder, and a killed process
        // doesn't remove it. In the server's own folder, it is removed with the other files.
        arguments.push(format!("-Djava.io.tmpdir={}", folder.display()).into());
        arguments
            .extend(self.properties.iter().map(|(name, value)| format!("-D{name}={value}").into()));
        arguments.extend(["-cp".into(), install::class_path(jars)]);
        arguments
    }
}

fn node(name: &str, port: Port, java: &Path, arguments: Vec<OsString>, folder: &Path) -> Node {
    let launch = ServerCommand {
        server: NAME,
        program: java.to_path_buf(),
        arguments,
        folder: folder.to_path_buf(),
        log: folder.join("output.log"),
    };
    Node { launch, port, name: name.to_owned(), process: None }
}

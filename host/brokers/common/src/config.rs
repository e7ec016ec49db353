//! Connections, sources and destinations as the configuration describes them. All of it is plain
//! data, so the code that checks a whole configuration needn't know any broker.

use std::any::Any;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::Capabilities;
use pumphouse_contract::tcp_rule::TcpRule;
use pumphouse_reader::Secret;

use crate::{Provision, ProvisionError, Settings};

/// The key of the embedded broker. It has one connection, which stays open until the host stops.
pub const EMBEDDED: &str = "embedded";

/// The key of the queues in the host's store. No broker may have it.
pub const STORE: &str = "store";

/// The key of the backlogs in the host's store, where messages wait for the tenants on plans.
pub const BACKLOG: &str = "backlog";

const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "[::1]"];

/// What the host needs to know about a kind of broker. Start with [`BrokerInfo::new`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BrokerInfo {
    /// Its key in the configuration. Stored addresses contain it, so it must never change.
    pub key: &'static str,
    /// Its name in messages for people.
    pub name: &'static str,
    /// The required keys of a source.
    pub source_keys: &'static [&'static str],
    /// The required keys of a destination.
    pub sink_keys: &'static [&'static str],
    /// Its names for the keys of the table `native`. `None` if the broker has no dead-letter
    /// policy.
    pub native_keys: Option<NativeKeys>,
    /// The broker's word for the thing whose readers split its messages among them, such as `queue`
    /// or Kafka's `group`. If two subscriptions read the same one, the host advises to give each
    /// its own.
    pub reader_noun: &'static str,
    /// Advice for error messages: how to get a source that keeps the order of messages.
    pub ordering_advice: &'static str,
    /// Advice for warnings: why a source may have no delivery count, and what to do about it (F-3).
    pub counting_advice: &'static str,
    /// A phrase for messages to the operator, such as `a dead-letter exchange`. It names the
    /// broker's feature that takes a rejected message if the subscription names no destination for
    /// it (C-12). `None` if the broker has no such feature.
    pub rejection_route: Option<&'static str>,
    /// Whether a delivery says when its message was first delivered (S-3).
    pub reports_first_delivery: bool,
    /// Whether the broker reports how many messages wait in a source. The host asks for that number
    /// through `Sink::depth` of the source's `publisher`.
    pub reports_depth: bool,
    /// Whether the broker normally deletes old messages, and reports after what time (S-8).
    pub reports_retention: bool,
    /// Whether requests for settings count towards a quota or a bill, so that the host should check
    /// idle subscriptions less often.
    pub meters_checks: bool,
    /// Whether a removed message stays readable for other programs, because the broker is a log.
    pub keeps_removed_messages: bool,
    /// For how long the broker may keep answering receives with no messages, although some are
    /// available. Zero if one empty receive proves that there are none.
    pub max_silence: Duration,
    /// Directives as in `RUST_LOG`, to silence its client library. Usually empty.
    pub log_filter: &'static str,
}

impl BrokerInfo {
    /// A broker that has plain queues, and reports nothing about them.
    #[must_use]
    pub const fn new(key: &'static str) -> Self {
        Self {
            key,
            name: key,
            source_keys: &["queue"],
            sink_keys: &["queue"],
            native_keys: None,
            reader_noun: "queue",
            ordering_advice: "use a source that keeps the order",
            counting_advice: "the source reports no delivery count; use `retry.window`",
            rejection_route: None,
            reports_first_delivery: false,
            reports_depth: false,
            reports_retention: false,
            meters_checks: false,
            keeps_removed_messages: false,
            max_silence: Duration::from_secs(2),
            log_filter: "",
        }
    }
}

/// A broker's names for the keys of `native`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NativeKeys {
    /// The key of the delivery limit.
    pub limit: &'static str,
    /// The key of the destination, within `native.dead_letter`.
    pub dead_letter: &'static str,
    /// Its other keys.
    pub others: &'static [&'static str],
}

/// The section of one connection, as `Broker::read_section` has read it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Section {
    /// The broker's own settings.
    pub settings: Settings,
    /// The addresses of the broker. Two connections reach the same broker if they share an address,
    /// or if both lists are empty.
    pub servers: Vec<String>,
    /// Everything else that decides which queue a plain name means, such as a region and a profile.
    pub identity: Vec<Option<String>>,
    /// Whether the messages are lost when this process ends.
    pub is_volatile: bool,
}

impl Section {
    /// For a broker whose address is in a secret URL. The host doesn't look at secrets while it
    /// reads the configuration, so it can't compare the addresses. It assumes that two connections
    /// reach the same broker if their URLs come from the same variable or file.
    #[must_use]
    pub fn with_secret_url(url: &Secret, settings: Settings) -> Self {
        let server = match url {
            Secret::Env(name) => name.clone(),
            Secret::File(path) => path.display().to_string(),
        };
        Self { servers: vec![server], settings, ..Self::default() }
    }
}

/// A connection: `[KEY]`, or `[KEY.connections.NAME]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConnectionConfig {
    /// The kind of broker.
    pub broker: BrokerInfo,
    /// `None` for the default connection, `[KEY]`.
    pub name: Option<String>,
    /// Whether the host creates, checks or trusts the connection's queues and topics at the start.
    pub provision: Provision,
    /// Its other keys.
    pub section: Section,
}

impl ConnectionConfig {
    /// The broker's own settings.
    ///
    /// # Errors
    /// The settings aren't of type `T`, because the connection belongs to another broker.
    pub fn settings<T: Any>(&self) -> Result<&T, ProvisionError> {
        self.section.settings.get().ok_or_else(|| foreign_settings(self.broker.key))
    }

    /// Whether this is the embedded broker.
    #[must_use]
    pub fn is_embedded(&self) -> bool {
        self.broker.key == EMBEDDED
    }

    /// Whether this stands for the queues in the host's store.
    #[must_use]
    pub fn is_store(&self) -> bool {
        self.broker.key == STORE
    }

    /// Whether it reaches the backlog of a tenant on a plan.
    #[must_use]
    pub fn is_backlog(&self) -> bool {
        self.broker.key == BACKLOG
    }

    /// Whether both connections reach the same broker, as far as their sections show.
    #[must_use]
    pub fn has_same_broker(&self, other: &Self) -> bool {
        let servers = |connection: &Self| -> Vec<String> {
            connection.section.servers.iter().map(|server| normalize_server(server)).collect()
        };
        let (ours, theirs) = (servers(self), servers(other));
        self.broker.key == other.broker.key
            && (ours == theirs || ours.iter().any(|server| theirs.contains(server)))
    }

    /// Whether this rule from `grants.tcp` would let a handler connect to one of the broker's
    /// servers. It only compares names, and doesn't resolve them.
    #[must_use]
    pub fn has_server_allowed_by(&self, rule: &TcpRule) -> bool {
        self.section.servers.iter().any(|server| {
            let server = normalize_server(server);
            let Ok(TcpRule { host, port, .. }) = TcpRule::parse(&server) else { return false };
            let name = host.to_string();
            let names = if name == "localhost" { &LOOPBACK[..] } else { &[name.as_str()] };
            port == rule.port
                && names.iter().any(|name| rule.host.matches(name))
                && (rule.allows_private() || !host.is_private())
        })
    }

    /// Puts `connection NAME: ` before the description of a problem if the connection has a name.
    #[must_use]
    pub fn prefix_problem(&self, problem: String) -> String {
        match &self.name {
            Some(connection) => format!("connection {connection}: {problem}"),
            None => problem,
        }
    }

    /// Appends `@NAME` to the name of a queue or topic if the connection has a name.
    #[must_use]
    pub fn qualify(&self, name: &str) -> String {
        match &self.name {
            Some(connection) => format!("{name}@{connection}"),
            None => name.to_owned(),
        }
    }
}

/// Gives the usual spellings of a URL or `host:port` one form. Doesn't resolve names.
fn normalize_server(server: &str) -> String {
    let server = server.trim_end_matches('/').to_ascii_lowercase();
    let (scheme, address) = server.split_once("://").unwrap_or(("", &server));

    let default_port = if scheme == "https" { "443" } else { "80" };
    let (host, port) = match address.rsplit_once(':') {
        Some((host, port)) if !port.contains(']') => (host, port),
        _ => (address, default_port),
    };
    let host = if LOOPBACK.contains(&host) { "localhost" } else { host };
    format!("{host}:{port}")
}

/// The identity of a queue, topic or subscription at its broker, as far as its name in the
/// configuration shows. The host builds the resource's address from these fields, and stores that
/// address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resource {
    /// Separates kinds that can have the same name, such as `topics/`. Usually empty.
    pub prefix: &'static str,
    /// The name within its scope.
    pub name: String,
    /// The scope in which the name is unique. It has at most two parts, such as a region and an
    /// account. An unknown part is `None`.
    pub scope: Vec<Option<String>>,
}

impl Resource {
    /// A resource that has only a name, without a prefix or a scope.
    #[must_use]
    pub fn new(name: impl Into<String>) -> Self {
        Self { prefix: "", name: name.into(), scope: Vec::new() }
    }
}

/// A queue, topic or subscription of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// Its connection.
    pub connection: Arc<ConnectionConfig>,
    /// Its name as written in the file.
    pub name: String,
    /// Its name in messages for people.
    pub short_name: String,
    /// The resource that the name refers to.
    pub resource: Resource,
    /// Whether the host creates or checks it at the start.
    pub provision: Provision,
    /// The broker's own settings.
    pub settings: Settings,
}

impl Endpoint {
    /// The endpoint's name for use in a sentence: `the queue orders` on the embedded broker, and
    /// for example `SQS orders` on another.
    #[must_use]
    pub fn label(&self) -> String {
        if self.connection.is_embedded() {
            format!("the queue {}", self.name)
        } else {
            self.to_string()
        }
    }

    /// An endpoint that has only a name.
    #[must_use]
    pub fn new(connection: &Arc<ConnectionConfig>, name: &str) -> Self {
        Self {
            connection: Arc::clone(connection),
            name: name.to_owned(),
            short_name: name.to_owned(),
            resource: Resource::new(name),
            provision: connection.provision,
            settings: Settings::default(),
        }
    }

    /// The kind of its broker.
    #[must_use]
    pub fn broker(&self) -> &BrokerInfo {
        &self.connection.broker
    }

    /// The broker's own settings.
    ///
    /// # Errors
    /// The settings aren't of type `T`, because the endpoint belongs to another broker.
    pub fn settings<T: Any>(&self) -> Result<&T, ProvisionError> {
        self.settings.get().ok_or_else(|| foreign_settings(&self.name))
    }
}

impl fmt::Display for Endpoint {
    /// The broker's name and the endpoint's, such as `SQS orders`. On a named connection,
    /// `SQS orders@europe`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.broker().name, self.connection.qualify(&self.short_name))
    }
}

impl Hash for Endpoint {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.name.hash(state);
    }
}

fn foreign_settings(name: &str) -> ProvisionError {
    ProvisionError::invalid(name, "its settings belong to another broker".to_owned())
}

/// Where a subscription's messages come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceConfig {
    /// The queue, topic or subscription that the host reads.
    pub endpoint: Endpoint,
    /// Where messages for it are published: the same queue, or its topic. `None` if it's unknown.
    pub publisher: Option<Endpoint>,
    /// A topic that also feeds the source, such as the SNS topic that an SQS queue subscribes to.
    /// In that case `publisher` is the queue, not the topic. The check for messages that go in a
    /// circle needs both (F-5).
    pub fed_by: Option<Endpoint>,
    /// Why the host must not publish to this source: the source expects a format that the host
    /// doesn't write, such as an SNS envelope. `None` if the host may publish.
    pub cannot_publish_because: Option<&'static str>,
    /// The source's capabilities, as far as the configuration shows them.
    pub capabilities: Capabilities,
    /// Its consumer group. Each group gets all messages of the endpoint.
    pub group: Option<String>,
    /// The broker's own dead-letter policy (C-15).
    pub native: Option<NativePolicy>,
    /// Other places where the broker or its clients leave the source's failed messages.
    pub failed_messages: Vec<Endpoint>,
}

impl SourceConfig {
    /// A queue that is read and published to with the same settings.
    #[must_use]
    pub fn new(endpoint: Endpoint, capabilities: Capabilities) -> Self {
        Self {
            publisher: Some(Endpoint { provision: Provision::Assume, ..endpoint.clone() }),
            endpoint,
            fed_by: None,
            cannot_publish_because: None,
            capabilities,
            group: None,
            native: None,
            failed_messages: Vec::new(),
        }
    }

    /// The destination of the broker's own dead-letter policy, if the file names it.
    #[must_use]
    pub fn native_dead_letter(&self) -> Option<&SinkConfig> {
        self.native.as_ref()?.dead_letter.as_deref()
    }
}

/// A subscription's table `native`. A *native* policy or limit is one that the broker itself
/// applies, unlike the host's `max_deliveries` and `dead_letter` (C-15).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NativePolicy {
    /// The maximum number of deliveries, including the first.
    pub limit: u32,
    /// Where the broker then moves a message. `None` if the file doesn't say.
    pub dead_letter: Option<Box<SinkConfig>>,
}

/// A destination for rejected messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SinkConfig {
    /// Where they are published.
    pub endpoint: Endpoint,
    /// How they are read again.
    pub reader: SourceConfig,
    /// Whether the configuration changes how the destination is read, for example by naming a
    /// Pub/Sub subscription. If several subscriptions have the same destination and one of them has
    /// a custom reader, the host uses that reader.
    pub has_custom_reader: bool,
}

//! The types of a valid configuration.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Read;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use pumphouse_contract::Policy;
use pumphouse_contract::ports::Ordering;

use crate::place::Place;
use crate::tenancy::{HandlerConfig, Tenant};
use crate::words::{LogFormat, LogLevel, Provision, Semantics, Store};

const LONGEST_SECRET_BYTES: u64 = 64 * 1024;

/// Why a Pub/Sub subscription has no delivery count. The message of F-3 ends with this text.
pub const UNCOUNTED: &str = "a Pub/Sub subscription without a dead-letter policy reports no delivery count; set `native`, or use `retry.window`";

/// A whole configuration. Two are equal if they mean the same, so a reload can find the differences.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// `[host]`.
    pub host: Host,
    /// `[embedded]`.
    pub embedded: Embedded,
    /// `[sqs]`. None if the section is missing and nothing uses SQS.
    pub sqs: Option<Sqs>,
    /// `[pubsub]`. None if the section is missing and nothing uses Pub/Sub.
    pub pubsub: Option<Pubsub>,
    /// `[rocketmq]`. None if the section is missing and nothing uses RocketMQ.
    pub rocketmq: Option<Rocketmq>,
    /// The tenants by name.
    pub tenants: BTreeMap<String, Tenant>,
    /// The handlers by full name, `tenant/handler`.
    pub handlers: BTreeMap<String, HandlerConfig>,
    /// The subscriptions in the order of their names.
    pub subscriptions: Vec<Subscription>,
}

impl Config {
    /// Whether the host creates or checks this source or destination when it starts.
    #[must_use]
    pub fn provision_of(&self, place: &Place) -> Provision {
        let configured = match place {
            Place::Embedded { .. } => Some(Provision::Create),
            Place::Sqs(_) => self.sqs.as_ref().map(|section| section.provision),
            Place::Pubsub(_) => self.pubsub.as_ref().map(|section| section.provision),
            Place::Rocketmq(_) => self.rocketmq.as_ref().map(|section| section.provision),
        };
        configured.unwrap_or(Provision::Validate)
    }
}

/// `[host]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Host {
    /// `state`. A relative path starts at the configuration's directory.
    pub state: PathBuf,
    /// `admin.listen`. None if it's `off`.
    pub admin_listen: Option<SocketAddr>,
    /// `shutdown_timeout`.
    pub shutdown_timeout: Duration,
    /// `log`.
    pub log: Log,
    /// `max_instances`.
    pub max_instances: u32,
    /// `http.ca_file`. A relative path starts at the configuration's directory.
    pub http_ca_file: Option<PathBuf>,
}

/// `host.log`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Log {
    /// `format`.
    pub format: LogFormat,
    /// `level`.
    pub level: LogLevel,
}

/// `[embedded]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Embedded {
    /// `store`.
    pub store: Store,
}

/// `[sqs]`. The AWS SDK finds missing settings in the environment, the profile or the instance's metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sqs {
    /// `region`.
    pub region: Option<String>,
    /// `endpoint`, without a trailing slash.
    pub endpoint: Option<String>,
    /// `provision`.
    pub provision: Provision,
}

/// `[pubsub]`. Missing settings come from the environment, the credentials or the metadata server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pubsub {
    /// `project`.
    pub project: Option<String>,
    /// `endpoint`, without a trailing slash.
    pub endpoint: Option<String>,
    /// `provision`.
    pub provision: Provision,
}

/// `[rocketmq]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rocketmq {
    /// `name_servers`, each as `host:port`. At least one.
    pub name_servers: Vec<String>,
    /// `namespace`.
    pub namespace: Option<String>,
    /// `access_key` and `secret_key`. None: requests aren't signed.
    pub access: Option<Access>,
    /// `tls`. None: plain TCP.
    pub tls: Option<Tls>,
    /// `provision`.
    pub provision: Provision,
}

/// The keys that sign requests to RocketMQ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Access {
    /// `access_key`.
    pub key: Setting,
    /// `secret_key`.
    pub secret: Secret,
}

/// `rocketmq.tls`. Relative paths start at the configuration's directory.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Tls {
    /// `ca_file`. None: the system's certificate authorities.
    pub ca_file: Option<PathBuf>,
    /// `cert_file`. Set together with `key_file`.
    pub cert_file: Option<PathBuf>,
    /// `key_file`.
    pub key_file: Option<PathBuf>,
}

/// Where a secret is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Secret {
    /// In this environment variable.
    Env(String),
    /// In this file. Line breaks at its end are ignored.
    File(PathBuf),
}

/// A secret can't be read.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// The environment variable isn't set, is empty or isn't UTF-8.
    #[error("environment variable {0} is not set")]
    Env(String),
    /// The file can't be read.
    #[error("secret file {path} can't be read")]
    File {
        /// The path of the file.
        path: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// The file is empty, too long or not UTF-8.
    #[error("secret file {0} must contain a text of 1 byte to 64 KiB")]
    Content(PathBuf),
}

impl Secret {
    /// Reads the secret. May read a file, so don't call it from async code.
    ///
    /// # Errors
    /// The variable or the file doesn't exist, or doesn't contain a valid secret.
    pub fn resolve(&self) -> Result<String, SecretError> {
        match self {
            Self::Env(name) => std::env::var(name)
                .ok()
                .filter(|value| !value.is_empty())
                .ok_or_else(|| SecretError::Env(name.clone())),
            Self::File(path) => read_secret(path),
        }
    }
}

fn read_secret(path: &Path) -> Result<String, SecretError> {
    let failed = |source| SecretError::File { path: path.to_owned(), source };
    let file = std::fs::File::open(path).map_err(failed)?;
    let mut bytes = Vec::new();
    file.take(LONGEST_SECRET_BYTES + 1).read_to_end(&mut bytes).map_err(failed)?;
    let whole = bytes.len() as u64 <= LONGEST_SECRET_BYTES;
    let text = String::from_utf8(bytes).ok().filter(|_| whole);
    let text = text.map(|text| text.trim_end_matches(['\r', '\n']).to_owned());
    text.filter(|text| !text.is_empty()).ok_or_else(|| SecretError::Content(path.to_owned()))
}

/// A setting that may be a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Setting {
    /// The value itself.
    Text(String),
    /// A reference to the value.
    Secret(Secret),
}

impl Setting {
    /// Reads the value. May read a file, so don't call it from async code.
    ///
    /// # Errors
    /// The setting refers to a secret that can't be read.
    pub fn resolve(&self) -> Result<String, SecretError> {
        match self {
            Self::Text(text) => Ok(text.clone()),
            Self::Secret(secret) => secret.resolve(),
        }
    }
}

/// `[subscriptions.<subscription>]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscription {
    /// Its name.
    pub name: String,
    /// The tenant of its handler.
    pub tenant: String,
    /// `source`.
    pub source: Place,
    /// `handler`: `tenant/handler`.
    pub handler: String,
    /// `concurrency`.
    pub concurrency: u32,
    /// `max_deliveries`, `retry` and `on_fault`.
    pub policy: Policy,
    /// `dead_letter`.
    pub dead_letter: Option<Place>,
    /// `invalid_message`.
    pub invalid_message: Option<Place>,
    /// `deduplicate`.
    pub deduplicate: Option<Deduplicate>,
    /// Whether the source contains rejected messages, which keep their delivery counts (C-7). True if
    /// `reads_dead_letters` is set, or if the source is a destination of a subscription.
    pub reads_dead_letters: bool,
    /// `native`.
    pub native: Option<Native>,
    /// `semantics`, if declared.
    pub semantics: Option<Semantics>,
    /// `ordering`, if declared.
    pub ordering: Option<Ordering>,
}

impl Subscription {
    /// Why the source reports no delivery count, as far as the configuration shows (C-8). None if it reports one.
    #[must_use]
    pub fn count_stands_still(&self) -> Option<&'static str> {
        (self.source.pubsub_source().is_some() && self.native.is_none()).then_some(UNCOUNTED)
    }
}

/// `deduplicate` (S-5).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Deduplicate {
    /// `key`.
    pub key: DeduplicationKey,
    /// `ttl`.
    pub ttl: Duration,
}

/// How duplicates are recognized.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeduplicationKey {
    /// By the broker's message id.
    Id,
    /// By this header. The id is used for a message without the header.
    Header(String),
}

impl fmt::Display for DeduplicationKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id => f.write_str("id"),
            Self::Header(name) => write!(f, "header:{name}"),
        }
    }
}

/// `native`: the broker's own dead-letter policy (C-15).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Native {
    /// Maximum number of deliveries, including the first. `max_receive_count` on SQS, `max_delivery_attempts` on
    /// Pub/Sub.
    pub limit: u32,
    /// `dead_letter`. Always set on Pub/Sub.
    pub dead_letter: Option<Place>,
}

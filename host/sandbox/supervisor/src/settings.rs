//! Settings of the sandbox, of tenants and of handlers.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::lambda::LambdaTrigger;
use pumphouse_contract::ports::{AwsRole, GoogleIam, StoreServers, Sts};
use pumphouse_protocol::network::{HttpGrant, TcpRule};
use pumphouse_protocol::{PoolSizes, VersionGrants, VersionSpec};
use tokio::process::Command;

use crate::os;

pub use pumphouse_contract::settings::{Limits, TenantLimits};

const MIB: u64 = 1024 * 1024;
/// The number of guest threads in addition to one per core, if all tenants share the host's
/// threads. It equals the number of calls that one tenant may run concurrently by default.
///
/// Some work for guests can't be interrupted, such as filling or releasing memory. Even if all
/// calls of one tenant do such work, other tenants' calls still get a thread, and the kernel shares
/// the processors among the threads.
const SPARE_THREADS: usize = 4;

/// The settings that all handlers of a host share.
#[derive(Debug, Clone)]
pub struct SandboxSettings {
    /// The folder that keeps compiled components across restarts. Without it, the host compiles
    /// them at every start. The host creates a missing folder and makes sure that others can't
    /// write to it.
    pub cache: Option<PathBuf>,
    /// Compiles each component in a separate process, which has limits and can be killed. With
    /// `None`, a thread of this process compiles, and a component that overloads the compiler can
    /// take the process down. In both cases, the compiler has a low priority once the host handles
    /// messages.
    pub compile_worker: Option<CompileWorker>,
    /// The program that runs each tenant's handlers, in a confined process. With `None`, they run
    /// on threads of this process, and only the engine separates them.
    pub workers: Option<WorkerProgram>,
    /// Runs handlers only in worker processes that have confined themselves with seccomp.
    pub requires_seccomp: bool,
    /// Maximum number of components in memory. The others are loaded from the cache when a message
    /// arrives for them, and replace the least recently called ones. Without a cache, all stay in
    /// memory.
    pub max_loaded: usize,
    /// The number of threads that run guests. Without `workers`, all tenants share them, and the
    /// default is one for each core, plus four. With `workers`, it is the maximum for each worker
    /// process, and the default is one for each core.
    pub guest_threads: Option<usize>,
    /// The machine's memory, in bytes. `None` asks the system. The memory budget is this, or the
    /// container's limit if that is lower.
    pub machine_memory: Option<u64>,
    /// How many files the process may open. `None` asks the system. Handlers' connections may use
    /// half of them.
    pub max_open_files: Option<u64>,
    /// Maximum number of concurrent instances. Further calls wait. With `workers`, it applies to
    /// each tenant, and only the memory limits their sum. Without, it applies to all tenants
    /// together. In both cases, a tenant may use a quarter of it by default.
    pub max_instances: usize,
    /// Maximum number of concurrent instances that include an interpreter. These instances have
    /// their own pool. Handlers that are composed of several components have another pool, which
    /// has this size too, but at most 256. Each of the two pools is reserved when its first handler
    /// is deployed.
    pub max_heavy_instances: usize,
    /// How long an instance that is reused waits for its next message.
    pub idle_timeout: Duration,
    /// Maximum size of a component's file, in bytes.
    pub max_component_bytes: u64,
    /// How often the host drops expired instances and connections.
    pub cleanup_interval: Duration,
    /// PEM files with certificate authorities that handlers' connections trust in addition to the
    /// system's.
    pub http_ca_files: Vec<PathBuf>,
    /// The host's own addresses. Handlers can't connect to them, whatever their grants.
    pub admin_addresses: Vec<SocketAddr>,
    /// The servers of the host's store. `grants.tcp` can't reach them.
    pub store_servers: Option<Arc<dyn StoreServers>>,
    /// Assumes the handlers' AWS roles. Without it, a handler with a role can't be called.
    pub sts: Option<Arc<dyn Sts>>,
    /// Gets the tokens of the handlers' Google service accounts. Without it, a handler with such an
    /// account can't be called.
    pub google_iam: Option<Arc<dyn GoogleIam>>,
    /// Reads one of the host's environment variables. The variables name the proxy for handlers'
    /// requests. They also name the servers that hand out the host's cloud credentials, which
    /// handlers must not reach.
    pub read_variable: fn(&str) -> Option<String>,
}

impl Default for SandboxSettings {
    fn default() -> Self {
        Self {
            cache: None,
            compile_worker: None,
            workers: None,
            requires_seccomp: false,
            max_loaded: 2_048,
            guest_threads: None,
            machine_memory: None,
            max_open_files: None,
            max_instances: 512,
            max_heavy_instances: 512,
            idle_timeout: Duration::from_secs(300),
            max_component_bytes: 128 * MIB,
            cleanup_interval: Duration::from_secs(1),
            http_ca_files: Vec::new(),
            admin_addresses: Vec::new(),
            store_servers: None,
            sts: None,
            google_iam: None,
            read_variable: |name| std::env::var(name).ok(),
        }
    }
}

impl SandboxSettings {
    pub(crate) fn pool_sizes(&self) -> PoolSizes {
        PoolSizes { lean_instances: self.max_instances, heavy_instances: self.max_heavy_instances }
    }

    pub(crate) fn threads(&self) -> usize {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        self.guest_threads.unwrap_or(cores + SPARE_THREADS)
    }
}

/// The program for worker and compiler processes. The sandbox starts it with `arguments`, followed
/// by more arguments, which the program must pass to `run_worker`. It must be built from the same
/// version of this crate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkerProgram {
    /// The absolute path of the program.
    pub path: PathBuf,
    /// The first arguments on its command line.
    pub arguments: Vec<OsString>,
}

impl WorkerProgram {
    /// Uses the running program, with one argument before the sandbox's own. On Linux, this works
    /// even if the program's file was replaced since the start.
    pub fn this_program(argument: impl Into<OsString>) -> Self {
        Self { path: os::this_program(), arguments: vec![argument.into()] }
    }

    /// Returns the command that starts the program, without any of the host's environment
    /// variables.
    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(&self.path);
        command.args(&self.arguments).env_clear().current_dir("/").kill_on_drop(true);
        command
    }
}

/// The process that compiles a component, and its limits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompileWorker {
    /// The program to start.
    pub program: WorkerProgram,
    /// Maximum address space, in bytes. Has no effect on macOS.
    pub max_memory: u64,
    /// Maximum processor time, in whole seconds.
    pub max_cpu_time: Duration,
    /// Maximum wall-clock time, after which the worker is killed. It must be much longer than
    /// `max_cpu_time`, because a low-priority process gets little processor time on a busy machine.
    pub timeout: Duration,
    /// How many threads compile one component. The default is the number of cores, up to four.
    pub threads: usize,
}

/// The default number of compiler threads is at most this, because each needs memory for the
/// function that it compiles.
pub(crate) const MAX_COMPILER_THREADS: usize = 4;

impl From<WorkerProgram> for CompileWorker {
    fn from(program: WorkerProgram) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            program,
            max_memory: 2 * 1024 * MIB,
            max_cpu_time: Duration::from_secs(180),
            timeout: Duration::from_secs(1_200),
            threads: cores.min(MAX_COMPILER_THREADS),
        }
    }
}

/// A handler to load.
#[derive(Debug, Clone)]
pub struct HandlerSpec {
    /// The name, as `tenant/name`.
    pub name: String,
    /// The path of the component. Without it, the handler takes uploads.
    pub component: Option<PathBuf>,
    /// Limits for each call.
    pub limits: Limits,
    /// What the handler can access in addition to its message.
    pub grants: Grants,
    /// Whether an instance handles more than one message. By default, only instances that include
    /// an interpreter do.
    pub instances: Option<InstancePolicy>,
    /// The event that the handler gets if it's a function for AWS Lambda.
    pub lambda_trigger: LambdaTrigger,
    /// Whether one of its subscriptions has `batch`, so that a new version must take batches.
    pub needs_batches: bool,
}

impl HandlerSpec {
    /// Creates a handler with the default limits and grants.
    pub fn new(name: impl Into<String>, component: impl Into<PathBuf>) -> Self {
        Self {
            name: name.into(),
            component: Some(component.into()),
            limits: Limits::default(),
            grants: Grants::default(),
            instances: None,
            lambda_trigger: LambdaTrigger::default(),
            needs_batches: false,
        }
    }

    /// The part that the tenant's worker gets.
    pub(crate) fn for_worker(&self) -> VersionSpec {
        let Grants { logging, config, config_references, secrets, http, tcp, .. } =
            self.grants.clone();
        let secrets = secrets.into_iter().map(|(name, it)| (name, it.expose().into())).collect();
        let http = http.unwrap_or_default();

        VersionSpec {
            name: self.name.clone(),
            takes_uploads: self.component.is_none(),
            limits: self.limits,
            lambda_trigger: self.lambda_trigger,
            grants: VersionGrants { logging, config, config_references, secrets, http, tcp },
        }
    }
}

/// Whether an instance handles several messages. An instance always stays with one version of one
/// handler.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InstancePolicy {
    /// A new instance for every message, so no state is left from the previous one.
    Fresh,
    /// An instance is reused after it returned an outcome or an error. It is dropped after any
    /// other fault, and after [`SandboxSettings::idle_timeout`] without a message.
    Reused,
}

/// What a handler can access in addition to its message. By default only the log.
#[derive(Clone, PartialEq, Eq)]
pub struct Grants {
    /// `grants.logging`: writing to the operator's log.
    pub logging: bool,
    /// `grants.settings`: settings by name.
    pub config: Option<BTreeMap<String, String>>,
    /// The names in `config` whose values came from a variable or a file. The host redacts them
    /// like secrets.
    pub config_references: BTreeSet<String>,
    /// `grants.secrets`: secrets by name. An empty map grants nothing.
    pub secrets: BTreeMap<String, SecretText>,
    /// `grants.http`: outgoing HTTP. Without it, every request is denied.
    pub http: Option<HttpGrant>,
    /// `grants.tcp`: the servers that the handler may connect to.
    pub tcp: Vec<TcpRule>,
    /// `grants.aws_role`: the role whose keys the handler's AWS SDK gets. It can't change while the
    /// handler is loaded.
    pub aws_role: Option<AwsRole>,
    /// `grants.google_service_account`: the address of the account whose tokens the handler gets.
    /// It can't change while the handler is loaded.
    pub google_service_account: Option<String>,
    /// Why the handler must not be called with these grants, for example because one of its secrets
    /// can't be decrypted.
    pub blocked_by: Option<String>,
}

impl Default for Grants {
    fn default() -> Self {
        Self {
            logging: true,
            config: None,
            config_references: BTreeSet::new(),
            secrets: BTreeMap::new(),
            http: None,
            tcp: Vec::new(),
            aws_role: None,
            google_service_account: None,
            blocked_by: None,
        }
    }
}

impl fmt::Debug for Grants {
    /// Omits all values, because some settings are secrets too.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let config = self.config.as_ref().map(|config| config.keys().collect::<Vec<_>>());
        f.debug_struct("Grants")
            .field("logging", &self.logging)
            .field("config", &config)
            .field("config_references", &self.config_references)
            .field("secrets", &self.secrets)
            .field("http", &self.http)
            .field("tcp", &self.tcp)
            .field("aws_role", &self.aws_role)
            .field("google_service_account", &self.google_service_account)
            .field("blocked_by", &self.blocked_by)
            .finish()
    }
}

/// A text that `Debug` doesn't show, and that has no `Display`.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretText(Arc<str>);

impl SecretText {
    /// Wraps a secret value.
    pub fn new(value: impl Into<Arc<str>>) -> Self {
        Self(value.into())
    }

    /// Returns the secret value. Don't log it.
    #[must_use]
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for SecretText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretText(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grants_show_names_and_no_values() {
        let grants = Grants {
            config: Some([("url".into(), "postgres://u:hunter2@db".into())].into()),
            secrets: [("token".into(), SecretText::new("s3cr3t-token"))].into(),
            ..Grants::default()
        };
        let shown = format!("{grants:?} {:?}", SecretText::new("s3cr3t-token"));
        assert!(shown.contains("url") && shown.contains("token"), "{shown}");
        assert!(!shown.contains("hunter2") && !shown.contains("s3cr3t-token"), "{shown}");
    }
}

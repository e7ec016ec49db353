//! Starts and stops the RocketMQ client, and pools its handles.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::size_limits::SizeLimits;
use pumphouse_contract::{Clock, with_causes};
use rocketmq_client_rust::{
    ClientConfig, ClientInstanceHandle, ClientResult, ClientRpcHook, ClientRuntime,
    ClientRuntimeConfig, TelemetryHandle,
};
use rocketmq_runtime::{RuntimeConfig, RuntimeOwner, ShutdownDeadline};

use crate::group_list::GroupListCache;
use crate::settings::full_name;
use crate::signer::Signer;
use crate::{Access, RocketmqSettings, Timeouts, Tls};

/// The number of the client's own threads. Few are enough, because they only do I/O. Messages are
/// decoded and handled on the host's threads.
const THREADS: usize = 2;

/// How long the client may take to shut down. After that, `close` stops waiting for its tasks.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum number of idle handles to keep. More requests than this can run concurrently, but the
/// extra handles are shut down when their requests end.
const MAX_IDLE_HANDLES: usize = 256;

/// The number under which the runtime registers our client. It can be constant, because each
/// `Rocketmq` has its own runtime with one client. All handles with this number share the client's
/// connections to the servers.
const CLIENT_DOMAIN: u64 = 1;

/// Why the client can't be started.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("can't start the rocketmq client: {0}")]
pub struct RocketmqError(String);

/// The connection to RocketMQ. Clones share it.
///
/// Requests go through *handles* of the client library. A handle allows only one request at a time,
/// even if that is a long poll. Each request therefore takes a separate handle from a pool, so that
/// it doesn't wait for a poll.
#[derive(Clone)]
pub struct Rocketmq {
    client: Arc<Client>,
    namespace: Option<Arc<str>>,
    pub(crate) timeouts: Timeouts,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) group_lists: Arc<GroupListCache>,
    /// By topic.
    pub(crate) size_limits: Arc<SizeLimits>,
}

/// The client's runtime and the idle handles.
struct Client {
    owner: Mutex<Option<RuntimeOwner>>,
    runtime: Arc<ClientRuntime>,
    config: ClientConfig,
    signer: Option<Arc<Signer>>,
    idle: Mutex<Vec<Arc<ClientInstanceHandle>>>,
}

impl fmt::Debug for Rocketmq {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Rocketmq")
            .field("name_servers", &self.client.config.namesrv_addr)
            .field("namespace", &self.namespace)
            .finish_non_exhaustive()
    }
}

impl Rocketmq {
    /// Starts the client and its threads. Doesn't call name servers or brokers.
    ///
    /// # Errors
    /// The client can't start.
    pub async fn connect(
        settings: RocketmqSettings,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, RocketmqError> {
        // The client uses the process's default crypto provider, and panics if two are compiled in
        // and none is installed. This does nothing if one is installed already.
        #[expect(deprecated, reason = "we keep ring; see ADR 110")]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let client = Client::new(&settings)?;
        let first = client.create_handle().map_err(|error| RocketmqError(with_causes(&error)))?;
        first.start().await.map_err(|error| RocketmqError(with_causes(&error)))?;
        client.return_handle(first);
        let RocketmqSettings { namespace, timeouts, .. } = settings;
        Ok(Self {
            client: Arc::new(client),
            namespace: namespace.map(Into::into),
            timeouts,
            clock,
            group_lists: Arc::default(),
            size_limits: Arc::default(),
        })
    }

    /// Stops the client, its connections and its threads within 3 seconds. Later calls fail.
    pub async fn close(&self) {
        let deadline = ShutdownDeadline::after(CLOSE_TIMEOUT);
        let idle = std::mem::take(&mut *self.client.idle.lock());
        for handle in idle {
            let _ = tokio::time::timeout(deadline.remaining(), handle.shutdown_owned()).await;
        }
        let report = self.client.runtime.shutdown_until(deadline).await;
        if !report.is_healthy() {
            tracing::debug!(report = %report.to_json(), "client not closed in time");
        }
        let Some(owner) = self.client.take_owner() else { return };
        let _ = owner.shutdown_tasks_until(deadline).await;
        let _ = owner.shutdown_background();
    }

    /// Signs all later requests with these keys. Does nothing if the settings had no keys.
    pub fn set_access(&self, access: &Access) {
        if let Some(signer) = &self.client.signer {
            signer.set_access(access);
        }
    }

    /// The name of a topic or a group with its namespace.
    pub(crate) fn namespaced(&self, name: &str) -> String {
        full_name(self.namespace.as_deref(), name)
    }

    /// Takes a handle for one request.
    pub(crate) fn take_handle(&self) -> ClientResult<PooledHandle> {
        let idle = self.client.idle.lock().pop();
        let handle = match idle {
            Some(handle) => handle,
            None => self.client.create_handle()?,
        };
        Ok(PooledHandle { handle, client: Arc::clone(&self.client) })
    }
}

impl Client {
    fn new(settings: &RocketmqSettings) -> Result<Self, RocketmqError> {
        let failed = RocketmqError;
        let threads = RuntimeConfig {
            worker_threads: THREADS,
            thread_name: "rocketmq".to_owned(),
            shutdown_timeout: CLOSE_TIMEOUT,
            ..RuntimeConfig::default()
        };
        let plan = RuntimeOwner::plan(threads).map_err(|error| failed(error.to_string()))?;
        let owner = plan.build().map_err(|error| failed(error.to_string()))?;
        let runtime = ClientRuntime::try_new(
            owner.root_context().component("pumphouse"),
            ClientRuntimeConfig {
                shutdown_timeout: CLOSE_TIMEOUT,
                ..ClientRuntimeConfig::default()
            },
            TelemetryHandle::noop(),
        );
        let runtime = runtime.map_err(|error| failed(with_causes(&error)))?;
        Ok(Self {
            owner: Mutex::new(Some(owner)),
            runtime,
            config: client_config(settings).map_err(|error| failed(with_causes(&error)))?,
            signer: settings.access.as_ref().map(|access| Arc::new(Signer::new(access))),
            idle: Mutex::default(),
        })
    }

    fn create_handle(&self) -> ClientResult<Arc<ClientInstanceHandle>> {
        let config = self.config.clone();
        let hook = self.signer.clone().map(|signer| signer as Arc<ClientRpcHook>);
        let handle =
            ClientInstanceHandle::get_or_create(&self.runtime, CLIENT_DOMAIN, config, hook)?;
        Ok(Arc::new(handle))
    }

    fn return_handle(&self, handle: Arc<ClientInstanceHandle>) {
        let mut idle = self.idle.lock();
        if idle.len() < MAX_IDLE_HANDLES {
            idle.push(handle);
            return;
        }
        drop(idle);
        // A handle must be shut down explicitly, which needs a runtime.
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(async move { handle.shutdown_owned().await });
        }
    }

    fn take_owner(&self) -> Option<RuntimeOwner> {
        self.owner.lock().take()
    }
}

impl Drop for Client {
    /// Stops the threads of a connection that wasn't closed.
    fn drop(&mut self) {
        if let Some(owner) = self.take_owner() {
            let _ = owner.shutdown_background();
        }
    }
}

/// A handle for one request. Returns to the idle handles when dropped.
pub(crate) struct PooledHandle {
    handle: Arc<ClientInstanceHandle>,
    client: Arc<Client>,
}

impl Deref for PooledHandle {
    type Target = ClientInstanceHandle;

    fn deref(&self) -> &Self::Target {
        &self.handle
    }
}

impl Drop for PooledHandle {
    fn drop(&mut self) {
        self.client.return_handle(Arc::clone(&self.handle));
    }
}

fn client_config(settings: &RocketmqSettings) -> ClientResult<ClientConfig> {
    let mut config = ClientConfig::builder()
        .namesrv_addr(settings.name_servers.join(";"))
        .instance_name(format!("pumphouse-{}", std::process::id()))
        // Don't use the broker's second port, the "VIP channel", which is obsolete in RocketMQ 5.
        .enable_vip_channel(false)
        .enable_trace(false)
        .build()?;
    if let Some(tls) = &settings.tls {
        configure_tls(&mut config, tls);
    }
    Ok(config)
}

/// Turns TLS on. The client reads the files again for each new connection, so they can be rotated.
fn configure_tls(config: &mut ClientConfig, tls: &Tls) {
    config.set_use_tls(true);
    config.set_tls_client_auth_server(true);
    if let Some(path) = &tls.ca_file {
        config.set_tls_client_trust_cert_path(path);
    }
    if let (Some(certificate), Some(key)) = (&tls.cert_file, &tls.key_file) {
        config.set_tls_client_cert_path(certificate);
        config.set_tls_client_key_path(key);
    }
}

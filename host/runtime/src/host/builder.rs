//! Starts a host.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join;
use pumphouse_config::Config;
use pumphouse_contract::Clock;
use pumphouse_contract::ports::{Databases, GoogleIam, StoreServers, Sts, Tracer};
use pumphouse_dead_letters::IndexedDepths;
use pumphouse_embedded::EmbeddedBroker;
use pumphouse_pump::{Subscription, SystemClock};
use pumphouse_sandbox::{LoadedHandler, Sandbox, SandboxSettings, WorkerProgram};
use pumphouse_store::Store;
use pumphouse_telemetry::Metrics;
use tokio::net::TcpListener;

use super::Host;
use crate::api::Listeners;
use crate::connections::Connections;
use crate::connections::databases::DatabasePools;
use crate::connections::open::open_all;
use crate::error::{Error, Result};
use crate::handlers::{self, HandlerLoader, ManagedHandlers};
use crate::metering::Metering;
use crate::plans::Plans;
use crate::plans::signups::check_configuration;
use crate::services::{Services, report};
use crate::state_folder::last_known::LastKnownFile;
use crate::state_folder::lock::StateLock;
use crate::subscriptions::active::ActiveConfig;
use crate::subscriptions::factory::{Customize, PumpFactory};
use crate::subscriptions::membership::Membership;
use crate::subscriptions::pauses::KnownPauses;
use crate::subscriptions::registry::{CollectCounts, Registry};
use crate::tasks::handlers::join_and_catch_up;
use crate::tasks::metering;
use crate::tasks::removal::TenantRemoval;
use crate::tenant_data::TenantData;
use crate::timeline::HostTimeline;
use crate::watch::SCAN_INTERVAL;
use crate::watch::config::ConfigFile;

/// The options of a host that the configuration file doesn't have. See [`Host::builder`].
#[must_use = "call `start` to run the host"]
pub struct Builder {
    config: Config,
    store: Option<Store>,
    sandbox: Option<Sandbox>,
    config_file: Option<ConfigFile>,
    scan_interval: Duration,
    handlers: BTreeMap<String, Arc<LoadedHandler>>,
    worker_program: Option<WorkerProgram>,
    sts: Option<Arc<dyn Sts>>,
    google_iam: Option<Arc<dyn GoogleIam>>,
    databases: Option<Arc<dyn Databases>>,
    tracer: Option<Arc<dyn Tracer>>,
    customize: Option<Customize>,
    admin_listener: Option<TcpListener>,
    is_paused: bool,
}

impl Host {
    /// Prepares a host for this configuration.
    pub fn builder(config: Config) -> Builder {
        Builder {
            config,
            store: None,
            sandbox: None,
            config_file: None,
            scan_interval: SCAN_INTERVAL,
            handlers: BTreeMap::new(),
            worker_program: None,
            sts: None,
            google_iam: None,
            databases: None,
            tracer: None,
            customize: None,
            admin_listener: None,
            is_paused: false,
        }
    }
}

impl Builder {
    /// Uses this store instead of the files in `host.state`. If the configuration has `host.store`,
    /// pass the result of `pumphouse_postgres::open`. The first start with such a shared store
    /// moves the data from the files in `host.state` into the store.
    pub fn store(mut self, store: Store) -> Self {
        self.store = Some(store);
        self
    }

    /// Runs the handlers in this sandbox instead of a new one. Hosts that share a sandbox also
    /// share its cache and its tenants' limits.
    pub fn sandbox(mut self, sandbox: Sandbox) -> Self {
        self.sandbox = Some(sandbox);
        self
    }

    /// Uses this handler instead of loading the configured one with the same name. It must come
    /// from the sandbox that you pass to [`sandbox`](Self::sandbox).
    pub fn handler(mut self, handler: Arc<LoadedHandler>) -> Self {
        self.handlers.insert(handler.name().to_owned(), handler);
        self
    }

    /// Names the configuration file that the program passes to [`Host::reload`] whenever the file
    /// changes. If a handler's component and the configuration file are replaced together, the new
    /// code then waits for the reload, and never runs with the old settings.
    pub fn config_file(mut self, path: &Path) -> Self {
        self.config_file = Some(ConfigFile::new(path));
        self
    }

    /// How often the host checks the handlers' `component` files. The default is once a second.
    pub fn scan_interval(mut self, interval: Duration) -> Self {
        self.scan_interval = interval;
        self
    }

    /// Compiles components and runs each tenant's handlers in confined processes that run the
    /// program `worker`. Without a worker program, the host compiles and runs handlers in its own
    /// process, and it starts only with `host.isolation = "none"`.
    pub fn worker_program(mut self, worker: WorkerProgram) -> Self {
        self.worker_program = Some(worker);
        self
    }

    /// Assumes the roles in `grants.aws_role` through this service, such as
    /// `pumphouse_sqs::StsClient`. By default there is none, and handlers with a role wait.
    pub fn sts(mut self, sts: Option<Arc<dyn Sts>>) -> Self {
        self.sts = sts;
        self
    }

    /// Impersonates the accounts in `grants.google_service_account` through this service, such as
    /// `pumphouse_pubsub::IamClient`. By default there is none, and handlers with an account wait.
    pub fn google_iam(mut self, google_iam: Option<Arc<dyn GoogleIam>>) -> Self {
        self.google_iam = google_iam;
        self
    }

    /// Uses `databases`, such as the result of `pumphouse_sql::databases`, to open the databases in
    /// `grants.database`. By default, the host can't open any, so the subscriptions of handlers
    /// with a database wait. The host then also doesn't know the server of `host.store`, and can't
    /// stop a handler from connecting to that server through `grants.tcp`.
    pub fn databases(mut self, databases: Arc<dyn Databases>) -> Self {
        self.databases = Some(databases);
        self
    }

    /// Serves the admin API on this listener, which must be bound to `host.admin.listen`. If the
    /// old and the new host each get a duplicate of the same socket, the port stays open while one
    /// host replaces the other.
    pub fn admin_listener(mut self, listener: TcpListener) -> Self {
        self.admin_listener = Some(listener);
        self
    }

    /// Records a span for each delivery with this tracer, such as that of a
    /// `pumphouse_otel::Exporter`. By default, there are no spans.
    pub fn tracer(mut self, tracer: Option<Arc<dyn Tracer>>) -> Self {
        self.tracer = tracer;
        self
    }

    /// Whether all subscriptions start paused. The default is `false`.
    pub fn paused(mut self, is_paused: bool) -> Self {
        self.is_paused = is_paused;
        self
    }

    /// Calls `customize` before a subscription starts to receive, also after a reload. Use it to
    /// wrap the subscription's handler, source or observer.
    pub fn customize(
        mut self,
        customize: impl Fn(&mut Subscription) + Send + Sync + 'static,
    ) -> Self {
        self.customize = Some(Arc::new(customize));
        self
    }

    /// Starts the host. It waits a few seconds for brokers and components. A subscription that
    /// isn't ready by then starts later, and its status says what it waits for.
    ///
    /// # Errors
    ///
    /// Fails if the state directory, the admin port or the embedded broker can't be used, or if the
    /// settings of a handler are wrong. If another broker can't be used, its subscriptions wait.
    pub async fn start(self) -> Result<Host> {
        let config = self.config;
        let lock = StateLock::acquire(&config.host.state).await?;
        // The later steps write to the state folder. So check all of its databases first, and
        // change none of them if this program would misread one.
        check_state_folder(&config.host.state)?;

        // Bind the ports before any message is received. Otherwise a port that is in use would fail
        // the start after the broker has already counted deliveries.
        let listeners = Listeners::bind(&config.host, self.admin_listener).await?;

        let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
        let connections = Connections::open(&config, &clock).await?;
        let store = open_store(&config, self.store).await?;
        check_configuration(&store, None, &config).await?;
        let connections = connections.with_store(&store, &config);
        let last_known = Arc::new(LastKnownFile::load(&config.host.state));
        let tenant_data = Arc::new(TenantData::load(&config, &store, &last_known).await?);
        let store_servers = self.databases.as_ref().and_then(|it| it.store_servers());

        let loading = async {
            let sandbox = match self.sandbox {
                Some(sandbox) => sandbox,
                None => {
                    let program = self.worker_program;
                    create_sandbox(&config, program, self.sts, self.google_iam, store_servers)
                        .await?
                }
            };
            handlers::set_tenants(&sandbox, &config, config.tenants.keys());
            let loader = Arc::new(HandlerLoader::new(
                sandbox.clone(),
                tenant_data.clone(),
                store.versions.clone(),
                config.host.state.clone(),
                self.config_file,
                self.scan_interval,
            ));
            let loaded = load_handlers(&loader, &config, self.handlers).await?;
            Ok::<_, Error>((sandbox, loader, loaded))
        };
        // Opening a source receives no messages yet, so the sources are opened while the handlers
        // are loaded.
        let subscriptions = Vec::from_iter(config.subscriptions.iter().map(|it| it.name.clone()));
        let opening = async { Ok(open_all(&subscriptions, &config, &connections).await) };
        let ((sandbox, loader, loaded), attempts) = try_join(loading, opening).await?;

        let membership = Arc::new(match store.cluster {
            Some(_) => Membership::load(last_known.clone()),
            None => Membership::default(),
        });
        let pauses = KnownPauses::load(&store, &last_known, self.is_paused).await?;
        let host_name = report::host_name(config.host.admin_listen);
        let active =
            ActiveConfig::new(config, connections, loaded, tenant_data.clone(), &membership, None);

        let timeline = Arc::new(HostTimeline::new(store.timeline.clone()));
        let collect_counts: CollectCounts = {
            let timeline = timeline.clone();
            Arc::new(move |subscription| timeline.collect(subscription))
        };
        let registry =
            Arc::new(Registry::new(active, store.pauses.clone(), pauses, collect_counts));

        let indexed_depths = IndexedDepths::new(store.dead_letters.clone(), clock.clone());
        let pumps = Arc::new(PumpFactory {
            registry: registry.clone(),
            membership: membership.clone(),
            store: store.clone(),
            clock: clock.clone(),
            databases: DatabasePools::new(self.databases),
            metrics: Metrics::new(),
            tracer: self.tracer,
            indexed_depths: Arc::new(indexed_depths),
            tail: Arc::default(),
            customize: self.customize,
            on_moved: Default::default(),
            suspect_lock: Arc::default(),
            warned_uncounted: Default::default(),
        });
        let metering = Metering::new(store.usage.clone(), sandbox.clone(), clock.clone());
        let services = Services {
            clock,
            store,
            sandbox,
            tenant_data,
            metering: Arc::new(metering),
            loader,
            registry,
            pumps,
            membership,
            recent_reports: Arc::default(),
            timeline,
            log_flush: Arc::default(),
            host_name,
        };

        join_and_catch_up(&services).await;
        let removal = Arc::new(TenantRemoval::new(services.clone(), last_known));
        removal.apply_configuration().await;
        metering::load(&services).await;
        let plans = Plans::new(services.clone()).await;
        services.pumps.start_all(&services.registry.active(), attempts);
        services.registry.warn_about_unread_queues();

        Ok(Host::new(services, removal, plans, lock, listeners))
    }
}

/// Loads the configured handlers, except those that the program has `given`.
async fn load_handlers(
    loader: &HandlerLoader,
    config: &Config,
    mut given: BTreeMap<String, Arc<LoadedHandler>>,
) -> Result<ManagedHandlers> {
    let (mut handlers, mut others) = (ManagedHandlers::new(), Vec::new());
    for (name, handler) in &config.handlers {
        match given.remove(name) {
            Some(loaded) => {
                handlers.insert(name.clone(), Arc::new(loader.adopt(loaded, handler).await?));
            }
            None => others.push(name.clone()),
        }
    }

    handlers.extend(loader.load(config, &others, &ManagedHandlers::new()).await?);
    Ok(handlers)
}

/// Checks the databases in a state folder, as [`Builder::start`] does. It changes nothing, and a
/// host may be using the folder. Blocks.
///
/// # Errors
///
/// Fails if one of them is too new, too old to convert, or another program's.
pub fn check_state_folder(state: &Path) -> Result<()> {
    pumphouse_sqlite::check_files(state).map_err(|it| Error::IncompatibleState(it.to_string()))?;
    EmbeddedBroker::check_file(state).map_err(|it| Error::IncompatibleState(it.message))
}

/// Opens the store even if no subscription needs it yet, because a reload may add a subscription
/// that does.
async fn open_store(config: &Config, given: Option<Store>) -> Result<Store> {
    let directory = &config.host.state;
    match given {
        Some(store) if store.cluster.is_some() => {
            pumphouse_sqlite::move_to(directory, &store).await.map_err(Error::Move)?;
            Ok(store)
        }
        Some(store) => Ok(store),
        None if config.host.store.is_some() => Err(Error::NoSharedStore),
        // If all messages are in memory, the store needn't survive a restart either.
        None if config.is_volatile() => Ok(pumphouse_sqlite::open_temporary(directory)?),
        None => Ok(pumphouse_sqlite::open(directory)?),
    }
}

/// Starts the sandbox. Warns if the system's limits are too low for the configured handlers.
async fn create_sandbox(
    config: &Config,
    worker: Option<WorkerProgram>,
    sts: Option<Arc<dyn Sts>>,
    google_iam: Option<Arc<dyn GoogleIam>>,
    store_servers: Option<Arc<dyn StoreServers>>,
) -> Result<Sandbox> {
    let defaults = SandboxSettings::default();
    let sandbox = pumphouse_sandbox::start(SandboxSettings {
        sts,
        google_iam,
        store_servers,
        ..handlers::sandbox_settings(config, worker)
    })?;
    sandbox.check_isolation().await?;

    let loaded = config.handlers.len().min(defaults.max_loaded);
    for warning in pumphouse_sandbox::check_system_limits(loaded) {
        tracing::warn!(finding = %warning, "system limit too low");
    }
    Ok(sandbox)
}

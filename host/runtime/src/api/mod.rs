//! Connects the admin API to the running host.

mod deployer;
mod limiter;
pub(crate) mod readiness;
mod test_messages;
mod value_limits;
mod values;

use std::net::SocketAddr;
use std::sync::Arc;

use futures_util::future::OptionFuture;
use parking_lot::Mutex;
use pumphouse_admin::{AdminPorts, Metrics, ReadinessCheck, Tls, serve_metrics};
use pumphouse_config::Host;
use pumphouse_contract::names::{
    ALL_TENANTS, split_tenant_subscription, tenant_of, tenant_subscription,
};
use pumphouse_contract::ports::{Handlers, SubscriptionStatus, Subscriptions, Tenants};
use pumphouse_dead_letters::DeadLetterService;
use pumphouse_telemetry::HostStatus;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use self::deployer::Deployer;
use self::test_messages::TestPublisher;
use self::values::ValuesApi;
use crate::error::{Error, Result};
use crate::plans::Plans;
use crate::plans::signups::SignupApi;
use crate::services::Services;
use crate::services::log_flush::FlushedLogs;
use crate::state_folder::token::AdminToken;
use crate::tasks::removal::TenantRemoval;
use crate::timeline::TimelineApi;

/// The host's ports, before they answer requests. Each may be switched off.
pub(crate) struct Listeners {
    admin: Option<AdminListener>,
    metrics: Option<TcpListener>,
}

struct AdminListener {
    listener: TcpListener,
    tls: Option<Tls>,
    token: AdminToken,
}

impl Listeners {
    /// Uses `admin`, if given, instead of binding `host.admin.listen`.
    pub(crate) async fn bind(host: &Host, admin: Option<TcpListener>) -> Result<Self> {
        let mut listeners = Self { admin: None, metrics: None };
        if let Some(address) = host.admin_listen {
            let listener = match admin {
                Some(listener) => listener,
                None => bind(address, "host.admin.listen").await?,
            };
            let tls = host.admin_tls.as_ref().map(|tls| Tls::open(&tls.cert_file, &tls.key_file));
            let (tls, token) = (tls.transpose()?, AdminToken::open(host, address)?);
            listeners.admin = Some(AdminListener { listener, tls, token });
        }
        if let Some(address) = host.metrics_listen {
            listeners.metrics = Some(bind(address, "host.admin.metrics_listen").await?);
        }
        Ok(listeners)
    }

    /// Answers requests until `stop` is cancelled.
    pub(crate) async fn serve(
        self,
        services: Services,
        tenants: (Arc<TenantRemoval>, Arc<Plans>),
        dead_letters: Arc<DeadLetterService>,
        readiness: ReadinessCheck,
        stop: CancellationToken,
    ) {
        if self.admin.is_none() && self.metrics.is_none() {
            return;
        }

        let metrics = metrics_encoder(services.clone());
        let serving_metrics = self.metrics.map(|listener| {
            serve_metrics(listener, metrics.clone(), readiness.clone(), stop.cancelled())
        });
        let serving_admin = self
            .admin
            .map(|admin| admin.serve(&services, tenants, dead_letters, metrics, readiness, &stop));
        tokio::join!(OptionFuture::from(serving_metrics), OptionFuture::from(serving_admin));
    }
}

async fn bind(address: SocketAddr, key: &str) -> Result<TcpListener> {
    TcpListener::bind(address).await.map_err(|source| Error::Io {
        problem: format!("can't listen on {address}; stop what uses the port, or change {key}"),
        source,
    })
}

impl AdminListener {
    async fn serve(
        self,
        services: &Services,
        (removal, plans): (Arc<TenantRemoval>, Arc<Plans>),
        dead_letters: Arc<DeadLetterService>,
        metrics: Metrics,
        readiness: ReadinessCheck,
        stop: &CancellationToken,
    ) {
        let (registry, deployer) = (&services.registry, Arc::new(Deployer::new(services.clone())));
        let ports = AdminPorts {
            dead_letters: dead_letters.clone(),
            readiness,
            token: self.token.subscribe(),
            tokens: services.store.tokens.clone(),
            tenant_lifecycle: removal,
            plans: Arc::new(SignupApi { plans, dead_letters: dead_letters.clone() }),
            sign_in_codes: services.store.cluster.as_ref().map(|cluster| cluster.sign_in_codes()),
            subscriptions: registry.clone(),
            timeline: Arc::new(TimelineApi {
                timeline: services.timeline.clone(),
                registry: registry.clone(),
            }),
            deliveries: services.pumps.tail.clone(),
            handlers: Arc::new(services.sandbox.clone()),
            deployments: deployer.clone(),
            tenants: Arc::new(services.sandbox.clone()),
            usage: services.store.usage.clone(),
            limits: registry.clone(),
            values: Arc::new(ValuesApi::new(services.clone(), deployer)),
            logs: Arc::new(FlushedLogs {
                stored: services.store.logs.clone(),
                flush: services.log_flush.clone(),
            }),
            hosts: Arc::new(services.clone()),
            metrics,
            test_messages: Arc::new(TestPublisher::new(registry.clone())),
            queues: Some(registry.clone()),
        };
        if let Err(error) =
            pumphouse_admin::serve(self.listener, self.tls, ports, stop.cancelled()).await
        {
            tracing::error!(%error, "admin API ended");
        }
    }
}

fn metrics_encoder(services: Services) -> Metrics {
    let metrics = services.pumps.metrics.clone();
    let Services { registry, sandbox, membership, store, metering, .. } = services;
    let scraping = Mutex::new(());
    Arc::new(move || {
        // Handle one scrape at a time. If a scrape applied its older usage after another scrape's
        // newer usage, the lower numbers would look like a reset of the counters, and the usage
        // would be counted twice.
        let _one_at_a_time = scraping.lock();
        // The tenants on plans are too many for a series each, so they share those of `NAME@*`. A
        // status with that name keeps these series while all tenants sleep.
        let is_in_file = |subscription: &str| split_tenant_subscription(subscription).is_none();
        let (mut subscriptions, mut handlers) = (registry.list(), Handlers::list(&sandbox));
        let mut tenants = Tenants::list(&sandbox);
        subscriptions.extend(registry.active().config.shared_subscriptions().map(|(it, _)| {
            let name = tenant_subscription(&it.name, ALL_TENANTS);
            SubscriptionStatus { name, ..SubscriptionStatus::default() }
        }));
        handlers.retain(|status| !metering.is_on_plan(tenant_of(&status.name)));
        tenants.retain(|status| !metering.is_on_plan(&status.name));

        for pump in
            registry.all().iter().filter(|it| is_in_file(it.name())).filter_map(|it| it.pump())
        {
            let pumphouse_pump::Subscription { name, source, .. } = pump.subscription();
            metrics.set_source_stats(name, source.buffered(), source.duplicates(), source.lost());
        }
        metrics.encode(&HostStatus {
            subscriptions,
            handlers,
            tenants,
            isolation: Some(Tenants::isolation(&sandbox)),
            unread_queues: registry.unread_queues(),
            is_config_rejected: registry.rejected_configuration().is_some(),
            shared_store: store.cluster.is_some().then(|| membership.status()),
        })
    })
}

//! Connects the admin API to the running host.

use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_admin::AdminPorts;
use pumphouse_config::Config;
use pumphouse_contract::ports::{Handlers, Subscriptions, Tenants};
use pumphouse_dead_letters::DeadLetterService;
use pumphouse_telemetry::HostStatus;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::active::Services;
use crate::error::{Error, Result};
use crate::readiness;
use crate::registry::Registry;
use crate::report;
use crate::token::AdminToken;
use crate::versions::Deployer;

/// The admin API's port and token, before it answers requests.
pub(crate) struct AdminListener {
    listener: TcpListener,
    token: AdminToken,
}

impl AdminListener {
    /// Returns `None` if the admin API is switched off.
    pub(crate) async fn bind(config: &Config) -> Result<Option<Self>> {
        let Some(listen) = config.host.admin_listen else { return Ok(None) };
        let listener = TcpListener::bind(listen).await.map_err(|source| Error::Io {
            problem: format!(
                "can't listen on {listen}; stop what uses the port, or change host.admin.listen"
            ),
            source,
        })?;
        Ok(Some(Self { listener, token: AdminToken::open(&config.host, listen)? }))
    }

    /// Answers requests until `stop` is cancelled.
    pub(crate) async fn serve(
        self,
        services: Services,
        registry: Arc<Registry>,
        dead_letters: Arc<DeadLetterService>,
        stop: CancellationToken,
    ) {
        let ports = AdminPorts {
            dead_letters,
            readiness: readiness::watch(&services, registry.clone()),
            token: self.token.subscribe(),
            tokens: services.store.tokens.clone(),
            subscriptions: registry.clone(),
            deliveries: services.tail.clone(),
            handlers: Arc::new(services.sandbox.clone()),
            deployments: Arc::new(Deployer::new(services.clone(), registry.clone())),
            tenants: Arc::new(services.sandbox.clone()),
            limits: registry.clone(),
            hosts: report::hosts(&services, &registry),
            metrics: metrics_encoder(&services, &registry),
            queues: Some(registry),
            version: env!("CARGO_PKG_VERSION"),
        };
        if let Err(error) =
            pumphouse_admin::serve(self.listener, ports, stop.cancelled_owned()).await
        {
            tracing::error!(%error, "admin listener ended");
        }
    }
}

fn metrics_encoder(
    services: &Services,
    registry: &Arc<Registry>,
) -> Arc<dyn Fn() -> String + Send + Sync> {
    let (metrics, registry, sandbox) =
        (services.metrics.clone(), registry.clone(), services.sandbox.clone());
    let membership = services.store.cluster.is_some().then(|| services.membership.clone());
    let scraping = Mutex::new(());
    Arc::new(move || {
        // Usage that is applied after a newer snapshot would look like a reset, and be counted
        // twice.
        let _one_at_a_time = scraping.lock();
        for subscription in registry.all() {
            if let Some(source) = subscription.source() {
                metrics.set_source_stats(
                    subscription.name(),
                    source.buffered(),
                    source.duplicates(),
                );
            }
        }
        metrics.encode(&HostStatus {
            subscriptions: registry.list(),
            handlers: Handlers::list(&sandbox),
            tenants: Tenants::list(&sandbox),
            unread_queues: registry.unread_queues(),
            is_config_rejected: registry.rejected_configuration().is_some(),
            shared_store: membership.as_ref().map(|it| it.status()),
        })
    })
}

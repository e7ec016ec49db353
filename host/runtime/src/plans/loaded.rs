//! Opens everything that a tenant on a plan needs: its data, its handlers and its backlog.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_config::Config;
use pumphouse_contract::names::split_tenant_subscription;
use pumphouse_contract::store::StoreError;
use pumphouse_contract::with_causes;
use pumphouse_store::backlogs::TenantQueue;
use pumphouse_store::signups::Signup;

use crate::connections::backlog::{Backlog, BacklogSignals};
use crate::connections::open::{OpenAttempt, open_all};
use crate::handlers::{self, ManagedHandlers};
use crate::services::Services;
use crate::subscriptions::active::ActiveConfig;
use crate::subscriptions::membership::Membership;

/// The parts of an awake tenant.
pub(super) struct Loaded {
    pub(super) active: Arc<ActiveConfig>,
    /// The queue of each subscription.
    pub(super) queues: BTreeMap<String, TenantQueue>,
    /// The revision that the handlers and the pauses have.
    pub(super) revision: Mutex<i64>,
}

impl Loaded {
    /// `config` is the tenant's, and `folder` is for its components. Also returns its subscriptions,
    /// which haven't started yet.
    pub(super) async fn open(
        services: &Services,
        (file, config): (&ActiveConfig, Config),
        signup: &Signup,
        signals: Arc<BacklogSignals>,
        folder: &Path,
    ) -> Result<(Arc<Self>, Vec<OpenAttempt>), StoreError> {
        let (store, tenant) = (&services.store, &signup.name);
        let data = Arc::new(services.tenant_data.load_signup(store, signup).await?);
        services.metering.read_months().await?;
        let queue_of = |(shared, name): (&String, &String)| {
            let queue =
                TenantQueue { tenant: tenant.clone(), tenant_id: signup.id, name: name.clone() };
            (shared.clone(), queue)
        };
        let queues =
            BTreeMap::from_iter(file.queue_names(&*store.scopes).await?.iter().map(queue_of));

        handlers::set_tenants(&services.sandbox, &config, [tenant]);
        let loader = services.loader.for_tenant(data.clone(), folder.to_owned());
        let names = Vec::from_iter(config.handlers.keys().cloned());
        let handlers = loader.load(&config, &names, &ManagedHandlers::new()).await;
        let handlers = handlers
            .map_err(|it| StoreError { location: tenant.clone(), text: with_causes(&it) })?;

        let limit = config.plans.get(&signup.plan).map(|plan| plan.backlog);
        let backlog = Backlog {
            store: store.backlogs.clone(),
            clock: services.clock.clone(),
            queues: queues.clone(),
            plan: Arc::new([(signup.plan.clone(), limit)].into()),
            signals,
        };
        let connections = file.connections.for_tenant(&file.config, tenant, backlog);
        let names = Vec::from_iter(config.subscriptions.iter().map(|it| it.name.clone()));
        let attempts = open_all(&names, &config, &connections).await;

        // Only one host at a time runs the tenant, so its rates aren't divided.
        let active =
            ActiveConfig::new(config, connections, handlers, data, &Membership::default(), None);
        let with_queue = |name: String| {
            let queue = queues.get(split_tenant_subscription(&name)?.0)?.clone();
            Some((name, queue))
        };
        let queues = names.into_iter().filter_map(with_queue).collect();
        Ok((Arc::new(Self { active, queues, revision: Mutex::new(signup.revision) }), attempts))
    }

    pub(super) fn apply_pauses(&self, services: &Services, signup: &Signup) {
        for (subscription, queue) in &self.queues {
            let paused_by = signup.pauses.get(&queue.name).copied();
            services.registry.set_paused_on_plan(subscription, paused_by);
        }
    }

    /// Whether a handler has a version in the store, even if its subscription hasn't noticed yet.
    pub(super) fn is_deployed(&self, handler: &str) -> bool {
        self.active.handlers.get(handler).is_some_and(|handler| !handler.is_undeployed())
    }
}

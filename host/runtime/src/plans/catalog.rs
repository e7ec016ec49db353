//! Adds the sleeping tenants to what the dead-letter jobs and queries see. Their dead letters would
//! otherwise count as missing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_config::Config;
use pumphouse_contract::TextError;
use pumphouse_contract::names::{split_tenant_subscription, tenant_subscription};
use pumphouse_contract::ports::{BoxFuture, Sink, Source};
use pumphouse_contract::store::StoreResult;
use pumphouse_dead_letters::{Catalog, DestinationInfo, Publishing, Target};
use tokio::time::{sleep, timeout};

use super::Plans;
use crate::subscriptions::catalog::describe_target;
use crate::subscriptions::registry::Registry;

/// How long a job waits for a tenant's handlers to be compiled.
const START_TIMEOUT: Duration = Duration::from_mins(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) struct PlanCatalog {
    plans: Arc<Plans>,
    /// The plan of each tenant that had dead letters when the operator last asked.
    with_dead_letters: Mutex<Arc<BTreeMap<String, String>>>,
}

impl PlanCatalog {
    pub(crate) fn new(plans: Arc<Plans>) -> Self {
        Self { plans, with_dead_letters: Mutex::default() }
    }

    fn registry(&self) -> &Registry {
        &self.plans.services.registry
    }

    /// The tenant on a plan whose dead letters have this address, if it has any.
    fn owner_of<'a>(&self, destination: &'a str) -> Option<&'a str> {
        let tenant = Config::tenant_in_address(destination)?;
        self.with_dead_letters.lock().contains_key(tenant).then_some(tenant)
    }
}

impl Catalog for PlanCatalog {
    fn destinations(&self) -> Vec<DestinationInfo> {
        let (awake, file) = (self.registry().destinations(), self.registry().active());
        let mut all = BTreeMap::from_iter(awake.into_iter().map(|it| (it.name.clone(), it)));

        let with_dead_letters = self.with_dead_letters.lock().clone();
        for tenant in with_dead_letters.keys() {
            let shared = file.config.shared_subscriptions();
            all.entry(Config::dead_letters_in_store(tenant).0).or_insert_with_key(|name| {
                DestinationInfo {
                    name: name.clone(),
                    subscriptions: shared
                        .map(|(it, _)| tenant_subscription(&it.name, tenant))
                        .collect(),
                    reports_depth: true,
                    ..DestinationInfo::default()
                }
            });
        }
        all.into_values().collect()
    }

    fn destinations_of(&self, tenant: &str) -> Vec<DestinationInfo> {
        self.registry().destinations_of(tenant)
    }

    fn find_sleeping(&self) -> StoreResult<'_, ()> {
        Box::pin(async {
            let mut found = BTreeMap::new();
            if !self.registry().active().config.plans.is_empty() {
                let store = &self.plans.services.store;
                let tenants = store.queues.depths().await?.into_iter().map(|it| it.queue.tenant);
                let tenants = Vec::from_iter(BTreeSet::from_iter(tenants));
                found.extend(
                    store.signups.get(tenants).await?.into_iter().map(|it| (it.name, it.plan)),
                );
            }
            *self.with_dead_letters.lock() = Arc::new(found);
            Ok(())
        })
    }

    fn wake<'a>(&'a self, destination: &'a str) -> StoreResult<'a, Box<dyn Send + Sync>> {
        Box::pin(async {
            let has_plans = !self.registry().active().config.plans.is_empty();
            let (Some(tenant), true) = (Config::tenant_in_address(destination), has_plans) else {
                return Ok(Box::new(()) as Box<dyn Send + Sync>);
            };

            let guard = self.plans.wake(tenant, |_signup| true).await?;
            let has_started = async {
                while guard.as_ref().is_some_and(|it| it.is_starting(&self.plans.services)) {
                    sleep(POLL_INTERVAL).await;
                }
            };
            let _ = timeout(START_TIMEOUT, has_started).await;
            Ok(Box::new(guard) as _)
        })
    }

    fn open_reader<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Source>, TextError>> {
        self.registry().open_reader(name)
    }

    fn depth<'a>(&'a self, destination: &'a str) -> BoxFuture<'a, Option<u64>> {
        let Some(tenant) = self.owner_of(destination) else {
            return self.registry().depth(destination);
        };
        Box::pin(async {
            let (_, reader) = Config::dead_letters_in_store(tenant);
            self.registry().active().connections.depth(&reader).await
        })
    }

    fn is_native<'a>(&'a self, destination: &'a str) -> BoxFuture<'a, bool> {
        match self.owner_of(destination) {
            Some(_) => Box::pin(async { false }),
            None => self.registry().is_native(destination),
        }
    }

    fn target(&self, name: &str) -> Option<Target> {
        self.registry().target(name).or_else(|| {
            let (_, tenant) = split_tenant_subscription(name)?;
            let plan = self.with_dead_letters.lock().get(tenant)?.clone();
            let config = self.registry().active().config.for_tenant(tenant, &plan)?;
            let subscription = config.subscriptions.into_iter().find(|it| it.name == name)?;
            Some(describe_target(&subscription, Publishing::Safe, None))
        })
    }

    fn open_publisher<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, TextError>> {
        self.registry().open_publisher(name)
    }
}

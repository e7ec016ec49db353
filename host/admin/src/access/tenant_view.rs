//! The host as one tenant sees it: its own handlers, subscriptions, usage and dead letters.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::activity::DeliveryPage;
use pumphouse_contract::isolation::IsolationStatus;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::{
    Actor, BoxFuture, Deliveries, HandlerStatus, Handlers, SubscriptionStatus, Subscriptions,
    TenantStatus, Tenants, UnreadQueue,
};
use pumphouse_contract::store::StoreResult;
use pumphouse_store::dead_letters::{
    DeadLetter, DeadLetters, Filter, JobRequest, JobStatus, Owner, Page, Summary, tenant_of_job,
};

use crate::hosts::{Hosts, Reports};
use crate::ports::{AdminPorts, TimelineChart, TimelinePort};

/// The ports (the traits through which endpoints reach the host) for a tenant's request. This lists
/// every field of `AdminPorts`, so that a new port doesn't compile until somebody decides what
/// tenants may see of it.
pub(crate) fn ports(tenant: &str, all: &Arc<AdminPorts>) -> AdminPorts {
    let view = Arc::new(TenantView { tenant: tenant.to_owned(), all: all.clone() });

    AdminPorts {
        subscriptions: view.clone(),
        timeline: view.clone(),
        deliveries: view.clone(),
        dead_letters: view.clone(),
        handlers: view.clone(),
        tenants: view.clone(),
        hosts: view,
        readiness: all.readiness.clone(),

        // These ports aren't filtered. Their methods take the name of a tenant, handler or
        // subscription. An endpoint must first check that the caller owns that name, with the
        // filtered ports above or with `Caller::handler`.
        limits: all.limits.clone(),
        plans: all.plans.clone(),
        values: all.values.clone(),
        logs: all.logs.clone(),
        usage: all.usage.clone(),
        deployments: all.deployments.clone(),
        test_messages: all.test_messages.clone(),

        // A tenant's requests never reach these ports. Endpoints use them only through
        // `Caller::operator_ports`.
        metrics: Arc::new(String::new),
        queues: None,
        tenant_lifecycle: all.tenant_lifecycle.clone(),
        token: all.token.clone(),
        tokens: all.tokens.clone(),
        sign_in_codes: None,
    }
}

struct TenantView {
    tenant: String,
    all: Arc<AdminPorts>,
}

impl TenantView {
    fn subscription_names(&self) -> BTreeSet<String> {
        Subscriptions::list(self).into_iter().map(|status| status.name).collect()
    }

    fn restrict(&self, filter: Filter) -> Filter {
        Filter { owner: Some(self.owner(&self.tenant)), ..filter }
    }

    fn has_job(&self, id: &str) -> bool {
        tenant_of_job(id) == Some(&self.tenant)
    }
}

impl Subscriptions for TenantView {
    fn list(&self) -> Vec<SubscriptionStatus> {
        self.all.subscriptions.list_of(&self.tenant)
    }

    /// A tenant doesn't learn why a configuration was rejected, because the errors quote the
    /// operator's file.
    fn rejected_configuration(&self) -> Option<String> {
        None
    }

    fn depths<'a>(&'a self, _: Option<&'a str>) -> BoxFuture<'a, BTreeMap<String, u64>> {
        self.all.subscriptions.depths(Some(&self.tenant))
    }

    fn warnings(&self, _: Option<&str>) -> BTreeMap<String, Vec<String>> {
        self.all.subscriptions.warnings(Some(&self.tenant))
    }

    fn unread_queues(&self) -> Vec<UnreadQueue> {
        Vec::new()
    }

    fn is_paused_by_operator(&self, subscription: &str) -> bool {
        self.all.subscriptions.is_paused_by_operator(subscription)
            && self.subscription_names().contains(subscription)
    }

    fn set_paused<'a>(
        &'a self,
        subscription: &'a str,
        is_paused: bool,
        by: Actor,
    ) -> StoreResult<'a, bool> {
        if !self.subscription_names().contains(subscription) {
            return Box::pin(async { Ok(true) });
        }
        self.all.subscriptions.set_paused(subscription, is_paused, by)
    }
}

impl TimelinePort for TenantView {
    fn last_depths(&self, _: Option<&str>) -> BTreeMap<String, u64> {
        self.all.timeline.last_depths(Some(&self.tenant))
    }

    fn chart<'a>(
        &'a self,
        _: Option<&'a str>,
        mut subscriptions: Vec<SubscriptionStatus>,
    ) -> StoreResult<'a, TimelineChart> {
        subscriptions.retain(|status| tenant_of(&status.handler) == self.tenant);
        self.all.timeline.chart(Some(&self.tenant), subscriptions)
    }
}

impl Deliveries for TenantView {
    fn read(&self, subscription: Option<&str>, cursor: Option<u64>) -> DeliveryPage {
        match subscription {
            Some(name) if self.subscription_names().contains(name) => {
                self.all.deliveries.read(subscription, cursor)
            }
            _ => DeliveryPage::default(),
        }
    }
}

impl Handlers for TenantView {
    fn list(&self) -> Vec<HandlerStatus> {
        self.all.handlers.list_of(&self.tenant)
    }
}

impl Tenants for TenantView {
    fn list(&self) -> Vec<TenantStatus> {
        Vec::from_iter(self.all.tenants.get(&self.tenant))
    }

    fn isolation(&self) -> IsolationStatus {
        self.all.tenants.isolation()
    }
}

impl DeadLetters for TenantView {
    fn owner(&self, _: &str) -> Owner {
        self.all.dead_letters.owner(&self.tenant)
    }

    fn summary(&self, filter: Filter) -> StoreResult<'_, Summary> {
        self.all.dead_letters.summary(self.restrict(filter))
    }

    fn list(&self, filter: Filter, after: Option<String>, limit: usize) -> StoreResult<'_, Page> {
        self.all.dead_letters.list(self.restrict(filter), after, limit)
    }

    fn get(&self, id: String) -> StoreResult<'_, Option<DeadLetter>> {
        Box::pin(async {
            let letter = self.all.dead_letters.get(id).await?;
            Ok(letter.filter(|letter| self.owner(&self.tenant).owns(&letter.entry)))
        })
    }

    fn get_first(
        &self,
        ids: Vec<String>,
        max_bytes: usize,
    ) -> StoreResult<'_, Vec<Option<DeadLetter>>> {
        Box::pin(async move {
            let letters = self.all.dead_letters.get_first(ids, max_bytes).await?;
            let owner = self.owner(&self.tenant);
            let owned = |letter: Option<DeadLetter>| letter.filter(|it| owner.owns(&it.entry));
            Ok(letters.into_iter().map(owned).collect())
        })
    }

    fn start(&self, request: JobRequest) -> StoreResult<'_, Option<String>> {
        self.all.dead_letters.start(JobRequest { filter: self.restrict(request.filter), ..request })
    }

    fn running_jobs(&self) -> StoreResult<'_, Vec<JobStatus>> {
        Box::pin(async {
            let mut jobs = self.all.dead_letters.running_jobs().await?;
            jobs.retain(|job| self.has_job(&job.id));
            Ok(jobs)
        })
    }

    fn wait<'a>(
        &'a self,
        job: &'a str,
        skip: usize,
        wait: Duration,
    ) -> StoreResult<'a, Option<JobStatus>> {
        if !self.has_job(job) {
            return Box::pin(async { Ok(None) });
        }
        self.all.dead_letters.wait(job, skip, wait)
    }

    fn cancel<'a>(&'a self, job: &'a str) -> StoreResult<'a, bool> {
        if !self.has_job(job) {
            return Box::pin(async { Ok(false) });
        }
        self.all.dead_letters.cancel(job)
    }
}

impl Hosts for TenantView {
    fn reports(&self, is_local: bool) -> BoxFuture<'_, Reports> {
        self.all.hosts.reports_about(&self.tenant, is_local)
    }
}

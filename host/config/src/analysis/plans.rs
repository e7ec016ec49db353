//! Derives the configuration of a tenant on a plan, which the host then runs like that of any other
//! tenant.

use std::collections::BTreeMap;

use pumphouse_contract::effective_limits::EffectiveTenant;
use pumphouse_contract::names::tenant_subscription;
use pumphouse_contract::settings::BacklogLimit;
use pumphouse_reader::Report;
use pumphouse_reader::units::format_size;

use super::{findings, rules, sharing};
use crate::sections::binding::Binding;
use crate::sections::root::Config;
use crate::sections::shared::Route;
use crate::sections::store_queue;
use crate::sections::subscription::Subscription;
use crate::sections::tenant::{HandlerConfig, Tenant, stand_in};

impl Config {
    /// A configuration with only this tenant, its plan, its handlers, and its part of each shared
    /// subscription. `None` if there is no such plan.
    #[must_use]
    pub fn for_tenant(&self, tenant: &str, plan: &str) -> Option<Self> {
        self.derive(tenant, plan, |shared| tenant_subscription(shared, tenant))
    }

    /// The configuration of any tenant on a plan. Its subscriptions have the names in the file.
    #[must_use]
    pub fn for_plan(&self, plan: &str) -> Option<Self> {
        self.derive(&stand_in(plan), plan, str::to_owned)
    }

    /// The subscriptions with `tenant`, and their routes.
    pub fn shared_subscriptions(&self) -> impl Iterator<Item = (&Subscription, &Route)> {
        self.subscriptions.iter().filter_map(|it| Some((it, &it.shared.as_ref()?.route)))
    }

    /// The limit on backlogs of each plan, or `None` if the plan lacks this handler.
    #[must_use]
    pub fn backlog_limits(&self, handler: &str) -> BTreeMap<String, Option<BacklogLimit>> {
        let plans = self.plans.iter();
        plans
            .map(|(name, it)| {
                (name.clone(), it.handlers.contains_key(handler).then_some(it.backlog))
            })
            .collect()
    }

    /// The limits of each tenant on a plan. `None` if there is no such plan.
    #[must_use]
    pub fn effective_plan(&self, plan: &str) -> Option<EffectiveTenant> {
        let mut effective = self.for_plan(plan)?.effective_tenant(&stand_in(plan))?;
        let BacklogLimit { messages, bytes } = self.plans.get(plan)?.backlog;
        effective
            .limits
            .push(("backlog", format!("{messages} messages or {}", format_size(bytes))));
        Some(effective)
    }

    fn derive(&self, tenant: &str, plan: &str, name_of: impl Fn(&str) -> String) -> Option<Self> {
        let (plan_name, plan) = self.plans.get_key_value(plan)?;
        let full_name = |handler: &str| format!("{tenant}/{handler}");

        let handlers = plan.handlers.iter().map(|(name, handler)| {
            let (name, tenant) = (full_name(name), tenant.to_owned());
            (name.clone(), HandlerConfig { name, tenant, ..handler.clone() })
        });
        let subscriptions = self.subscriptions.iter().filter_map(|subscription| {
            let (shared, name) = (subscription.shared.as_ref()?, name_of(&subscription.name));
            let binding = Binding {
                handler: full_name(&shared.route.handler),
                publishes_to: plan.handlers.get(&shared.route.handler)?.grants.publish.clone(),
                ..shared.per_tenant.bindings.first()?.clone()
            };
            Some(Subscription {
                tenant: tenant.to_owned(),
                bindings: vec![binding],
                dead_letter: Some(store_queue::destination(tenant, &name)),
                name,
                ..shared.per_tenant.clone()
            })
        });

        let mut config = Self {
            host: self.host.clone(),
            brokers: self.brokers.clone(),
            connections: self.connections.clone(),
            tenants: BTreeMap::from([(
                tenant.to_owned(),
                Tenant { is_on_plan: true, ..plan.tenant },
            )]),
            handlers: handlers.collect(),
            plans: BTreeMap::from([(plan_name.clone(), plan.clone())]),
            subscriptions: subscriptions.collect(),
            digest: self.digest.clone(),
        };
        config.apply_batches();
        Some(config)
    }
}

/// Checks each plan with the rules for the tenants in the file.
pub(crate) fn check(config: &Config, report: &Report<'_>) {
    for (name, plan) in &config.plans {
        plan.check_grants(report);
        let Some(derived) = config.for_plan(name) else { continue };
        rules::check(&derived, report);
        findings::check(&derived, report);
        sharing::check_tcp_grants(&derived, report);
    }
}

//! Finds the limits that keep a subscription from reaching its `concurrency`.

use std::collections::BTreeMap;

use pumphouse_contract::batch::{self, messages_per_call};
use pumphouse_contract::concurrency::START;
use pumphouse_contract::effective_limits::EffectiveConcurrency;
use pumphouse_contract::isolation::Isolation;
use pumphouse_reader::{Code, Problem, Report};

use super::effective::EffectiveSubscription;
use crate::sections::root::Config;
use crate::sections::subscription::Subscription;
use crate::sections::tenant::{stand_in, tenant_path};

/// A limit on concurrent calls.
struct CallLimit {
    key: String,
    max_calls: usize,
    /// The number of messages that `max_calls` calls can handle. With `batch`, a call has several.
    max_messages: usize,
}

/// A limit's tenant and key.
pub type LimitName = (String, String);

/// The calls that the subscriptions need of one limit.
struct LimitUse {
    limit: usize,
    fixed: usize,
    /// The first calls of those that find their own concurrency.
    starting: usize,
}

impl LimitUse {
    /// If there are many subscriptions, most are idle. So a quarter can still be used for growing.
    fn spare(&self) -> usize {
        let rest = self.limit.saturating_sub(self.fixed);
        rest.saturating_sub(self.starting).max(rest.saturating_sub(START) / 4)
    }
}

impl Config {
    /// How many messages of each subscription can be in calls concurrently, by the subscription's name.
    /// Only those of `tenant`, if given.
    #[must_use]
    pub fn effective_concurrency(
        &self,
        tenant: Option<&str>,
    ) -> BTreeMap<String, EffectiveConcurrency> {
        let all =
            self.subscriptions.iter().filter(|it| tenant.is_none_or(|name| it.tenant == name));
        let all = all.filter_map(|it| self.effective_subscription(it)).map(|effective| {
            let subscription = effective.subscription;
            let lowest = lower_limits(self, effective).min_by_key(|limit| limit.max_calls);
            let concurrency = EffectiveConcurrency {
                max_messages: lowest
                    .as_ref()
                    .map_or(subscription.concurrency, |it| it.max_messages),
                is_fixed: !subscription.finds_concurrency,
                limited_by: lowest.map(|limit| self.key_in_file(subscription, limit.key)),
            };
            (subscription.name.clone(), concurrency)
        });
        all.collect()
    }

    /// The keys of a tenant on a plan are in the plan's section.
    fn key_in_file(&self, subscription: &Subscription, key: String) -> String {
        match self.plans.keys().next() {
            Some(plan) if subscription.source.endpoint.connection.is_backlog() => {
                key.replacen(&tenant_path(&subscription.tenant), &stand_in(plan), 1)
            }
            Some(_) | None => key,
        }
    }

    /// A tenant's `limits.concurrency`, or its default.
    #[must_use]
    pub fn tenant_concurrency(&self, tenant: &str) -> usize {
        let configured = self.tenants.get(tenant).and_then(|tenant| tenant.limits.instances);
        // Without isolation, all tenants share these instances. A plan is for many tenants.
        let is_on_plan = self.tenants.get(tenant).is_some_and(|tenant| tenant.is_on_plan);
        let quarters = if self.host.isolation == Isolation::None || is_on_plan { 1 } else { 3 };
        configured.unwrap_or((self.host.max_heavy_instances() * quarters / 4).max(1))
    }

    /// What each limit of a handler or a tenant leaves over for growing.
    #[must_use]
    pub fn spare_calls(&self) -> BTreeMap<LimitName, usize> {
        let mut all = BTreeMap::<LimitName, LimitUse>::new();
        for effective in self.subscriptions.iter().filter_map(|it| self.effective_subscription(it))
        {
            let (subscription, calls) = (effective.subscription, max_calls(self, effective));
            for CallLimit { key, max_calls, .. } in all_limits(self, effective) {
                let unused = LimitUse { limit: max_calls, fixed: 0, starting: 0 };
                let used = all.entry((subscription.tenant.clone(), key)).or_insert(unused);
                if subscription.finds_concurrency {
                    used.starting += START;
                } else {
                    used.fixed += calls;
                }
            }
        }
        all.into_iter().map(|(name, used)| (name, used.spare())).collect()
    }

    /// The limits that a subscription may grow within. `None` if its concurrency is fixed.
    #[must_use]
    pub fn growth_limits(&self, subscription: &Subscription) -> Option<Vec<LimitName>> {
        let limits = all_limits(self, self.effective_subscription(subscription)?);
        let names = limits.map(|limit| (subscription.tenant.clone(), limit.key));
        subscription.finds_concurrency.then(|| names.collect())
    }
}

/// How many calls of a subscription can run concurrently.
pub(super) fn max_calls(config: &Config, effective: EffectiveSubscription<'_>) -> usize {
    let own = batch::max_calls(effective.subscription.batch, effective.subscription.concurrency);
    all_limits(config, effective).map(|limit| limit.max_calls).fold(own, usize::min).max(1)
}

/// The limits that keep the subscription from reaching its `concurrency`.
fn lower_limits(
    config: &Config,
    effective: EffectiveSubscription<'_>,
) -> impl Iterator<Item = CallLimit> {
    let Subscription { concurrency, finds_concurrency, .. } = *effective.subscription;
    let all = all_limits(config, effective);
    all.filter(move |limit| finds_concurrency || limit.max_messages < concurrency)
}

/// The limits of the handlers, the tenant and the host.
fn all_limits(
    config: &Config,
    effective: EffectiveSubscription<'_>,
) -> impl Iterator<Item = CallLimit> {
    let subscription = effective.subscription;
    let tenant_key = format!("{}.limits.concurrency", tenant_path(&subscription.tenant));

    // A handler with a condition (`when`) gets only some messages. Those messages can wait for it
    // while the other handlers carry on, so its limits don't slow down the whole subscription, and
    // are ignored here. There are two exceptions: it is the only handler, or the source can't
    // extend leases, so that messages can't wait.
    let all_apply =
        subscription.bindings.len() == 1 || !subscription.source.capabilities.extends_lease;
    let limiting = effective.bindings().filter(|(it, _)| all_apply || it.condition.is_empty());
    let mut limits = Vec::new();
    for (_, handler) in limiting {
        let max_connections = handler.grants.database.as_ref().map(|it| it.max_connections);
        limits.push((handler.key_path("limits.concurrency"), handler.limits.concurrency));
        limits.push((handler.key_path("grants.database.max_connections"), max_connections));
        for (index, rule) in handler.grants.tcp.iter().enumerate() {
            let key = handler.key_path(&format!("grants.tcp[{index}].max_connections"));
            limits.push((key, Some(rule.max_connections)));
        }
    }
    limits.push((tenant_key, Some(config.tenant_concurrency(&subscription.tenant))));
    limits.push(("host.max_instances".to_owned(), Some(config.host.max_instances)));
    // A shared subscription only moves messages, for which it needs no instances.
    limits.retain(|_| subscription.shared.is_none());

    let size = messages_per_call(subscription.batch);
    limits.into_iter().filter_map(move |(key, max_calls)| {
        Some(CallLimit {
            key,
            max_calls: max_calls?,
            max_messages: max_calls?.saturating_mul(size),
        })
    })
}

/// If the file sets the subscription's `concurrency`, warns about each limit that is lower. A
/// subscription that leaves `concurrency` at its default gets no warning, because nobody asked for
/// that number.
pub(super) fn check(config: &Config, effective: EffectiveSubscription<'_>, report: &Report<'_>) {
    let (name, concurrency) = (&effective.subscription.name, effective.subscription.concurrency);
    let own_key = effective.subscription.key_path("concurrency");
    if !report.is_set(&own_key) || report.has_error(&own_key) {
        return;
    }

    let needed = concurrency.div_ceil(messages_per_call(effective.subscription.batch));
    for CallLimit { key, max_calls, .. } in lower_limits(config, effective) {
        if report.has_error(&key) {
            continue;
        }

        let (place, default) =
            if report.is_set(&key) { (&key, "") } else { (&own_key, " by default") };
        let message = format!(
            "subscription `{name}` has concurrency = {concurrency}, but `{key}` is {max_calls}{default}; set it to {needed}, or lower the subscription's"
        );
        report.warn(place, Problem::new(Code::Concurrency, message));
    }
}

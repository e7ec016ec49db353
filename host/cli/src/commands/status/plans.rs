//! What `pumphouse status` does about tenants on plans. There may be thousands, so they must not
//! fill the operator's output, or fail the operator's readiness check.

use std::collections::BTreeSet;

use anyhow::Result;
use pumphouse_admin::{AttentionItem, AttentionLevel, Status, Subscription, Tenant};
use pumphouse_contract::names::{ALL_TENANTS, split_tenant_subscription, tenant_of};
use serde_json::Value;

use crate::output::render::count;
use crate::remote::client::{Client, encode};

/// The text shows this many tenants on plans, and this many of their items that need attention.
const MAX_SHOWN: usize = 10;

/// Removes the tenants on plans, unless the token belongs to one.
pub(super) fn remove_for_operator(client: &Client, status: &mut Status) -> Result<()> {
    let mut on_plans = loaded_tenants(status);
    // A tenant has handlers but no subscription while it is being loaded, or if no shared
    // subscription feeds it. This request doesn't load a tenant.
    for handler in status.handlers.iter().filter(|it| it.problem.is_some()) {
        let name = tenant_of(&handler.name);
        let find = || client.get::<Tenant>(&format!("/v1/tenants/{}", encode(name)));
        if !on_plans.contains(name) && find().is_ok_and(|tenant| tenant.plan.is_some()) {
            on_plans.insert(name.to_owned());
        }
    }

    if !on_plans.is_empty() && is_operator(client)? {
        remove_tenants(status, &on_plans);
    }
    Ok(())
}

fn is_operator(client: &Client) -> Result<bool> {
    Ok(client.get::<Value>("/v1/caller")?.get("tenant").is_some_and(Value::is_null))
}

/// Keeps only the most urgent tenants on plans, and puts them after the operator's own rows and
/// items. Returns a text that says what is missing, if anything is.
pub(super) fn shorten(status: &mut Status) -> Option<String> {
    if !has_shared_subscription(status) {
        return None;
    }

    let loaded = loaded_tenants(status);
    sort_subscriptions(status);
    let mut shown = BTreeSet::new();
    for tenant in status.subscriptions.iter().filter_map(tenant_on_plan) {
        if shown.len() < MAX_SHOWN {
            shown.insert(tenant.to_owned());
        }
    }
    let hidden = &loaded - &shown;
    let hidden_items = shorten_items(status, &loaded);
    remove_tenants(status, &hidden);

    let amounts = [(hidden.len(), "more loaded tenant"), (hidden_items, "more item")];
    let amounts = amounts.into_iter().filter(|(number, _)| *number > 0);
    let amounts = Vec::from_iter(amounts.map(|(number, noun)| count(number as u64, noun)));
    (!amounts.is_empty()).then(|| format!("Tenants on plans: {} not shown.", amounts.join(" and ")))
}

/// Puts the operator's subscriptions first. The others follow: the unhealthy ones, those with
/// errors, those with warnings, and then the busiest.
fn sort_subscriptions(status: &mut Status) {
    let tenants_with = |level| {
        let items = status.attention.iter().flatten().filter(|item| item.level == level);
        BTreeSet::from_iter(items.filter_map(tenant_of_item))
    };
    let urgent = [AttentionLevel::Error, AttentionLevel::Warning].map(tenants_with);
    let rank = |it: &Subscription| {
        let tenant = tenant_on_plan(it)?;
        Some((it.healthy, urgent.iter().take_while(|names| !names.contains(tenant)).count()))
    };
    let rate = |it: &Subscription| tenant_on_plan(it).map_or(0.0, |_| it.messages_per_second);
    status.subscriptions.sort_by(|a, b| rank(a).cmp(&rank(b)).then(rate(b).total_cmp(&rate(a))));
}

/// Returns how many items it has removed.
fn shorten_items(status: &mut Status, loaded: &BTreeSet<String>) -> usize {
    // Dead letters also give items to tenants that aren't loaded, so look for the other tenants.
    let of_handlers = status.handlers.iter().map(|it| &it.name);
    let names = of_handlers.chain(status.subscriptions.iter().map(|it| &it.handler));
    let in_file =
        BTreeSet::from_iter(names.map(|it| tenant_of(it)).filter(|it| !loaded.contains(*it)));
    let is_on_plan =
        |item: &AttentionItem| tenant_of_item(item).is_some_and(|it| !in_file.contains(it));

    let Some(items) = &mut status.attention else { return 0 };
    items.sort_by_key(is_on_plan);
    let shown = items.partition_point(|item| !is_on_plan(item)) + MAX_SHOWN;
    let hidden = items.len().saturating_sub(shown);
    items.truncate(shown);
    hidden
}

/// Removes their rows from all tables.
fn remove_tenants(status: &mut Status, tenants: &BTreeSet<String>) {
    let stays = |name: &str| {
        let in_name = split_tenant_subscription(name).map(|(_, tenant)| tenant);
        !tenants.contains(in_name.unwrap_or_else(|| tenant_of(name)))
    };

    status.subscriptions.retain(|subscription| stays(&subscription.name));
    status.handlers.retain(|handler| stays(&handler.name));
    status.workers.failures.retain(|failure| !tenants.contains(&failure.tenant));
    for host in status.hosts.iter_mut().flatten() {
        host.problems.retain(|problem| problem.about.as_deref().is_none_or(stays));
    }
}

/// The status of one tenant has none.
fn has_shared_subscription(status: &Status) -> bool {
    status.subscriptions.iter().any(|it| tenant_of(&it.handler) == ALL_TENANTS)
}

fn loaded_tenants(status: &Status) -> BTreeSet<String> {
    status.subscriptions.iter().filter_map(tenant_on_plan).map(str::to_owned).collect()
}

fn tenant_on_plan(subscription: &Subscription) -> Option<&str> {
    split_tenant_subscription(&subscription.name).map(|(_, tenant)| tenant)
}

fn tenant_of_item(item: &AttentionItem) -> Option<&str> {
    item.tenant.as_deref().or_else(|| item.handler.as_deref().map(tenant_of))
}

#[cfg(test)]
mod tests {
    use pumphouse_admin::Handler;

    use super::*;

    fn subscription(name: &str, handler: &str) -> Subscription {
        let (name, handler) = (name.into(), handler.into());
        Subscription { name, handler, healthy: true, ..Subscription::default() }
    }

    fn item(handler: &str) -> AttentionItem {
        AttentionItem { handler: Some(handler.into()), ..AttentionItem::default() }
    }

    /// The tenants are called `t0`, `t1` and so on.
    fn status(tenants: usize) -> Status {
        let of_tenant = |n| subscription(&format!("events@t{n}"), &format!("t{n}/events"));
        let mut subscriptions = Vec::from_iter((0..tenants).map(of_tenant));
        subscriptions.push(subscription("orders", "acme/orders"));
        let handlers = subscriptions.iter().map(|it| it.handler.clone());
        let handlers = handlers.map(|name| Handler { name, ..Handler::default() }).collect();
        subscriptions.push(subscription("events", "*/events"));
        Status { subscriptions, handlers, ..Status::default() }
    }

    #[test]
    fn the_operator_comes_first_and_then_the_most_urgent_tenants() {
        let mut status = status(300);
        status.subscriptions[299].healthy = false;
        status.subscriptions[100].messages_per_second = 5.0;
        let mut items = Vec::from_iter((0..30).map(|n| item(&format!("asleep{n}/events"))));
        items.extend([item("t200/events"), item("acme/orders"), item("*/events")]);
        items.push(AttentionItem { level: AttentionLevel::Error, ..item("t250/events") });
        status.attention = Some(items);

        let note = shorten(&mut status).unwrap();
        assert_eq!(note, "Tenants on plans: 290 more loaded tenants and 22 more items not shown.");
        let names = Vec::from_iter(status.subscriptions.iter().map(|it| &*it.name));
        assert_eq!(names[..2], ["orders", "events"]);
        assert_eq!(names[2..6], ["events@t299", "events@t250", "events@t200", "events@t100"]);
        assert_eq!((names.len(), status.handlers.len()), (12, 11));
        let items = status.attention.unwrap();
        assert_eq!(items[..3], [item("acme/orders"), item("*/events"), item("asleep0/events")]);
    }

    #[test]
    fn a_few_tenants_are_all_shown() {
        let mut status = status(MAX_SHOWN);
        assert_eq!(shorten(&mut status), None);
        assert_eq!(status.subscriptions.len(), MAX_SHOWN + 2);
    }

    #[test]
    fn a_status_without_a_shared_subscription_keeps_its_items() {
        let items = Some(vec![item("removed/orders"); 30]);
        let mut status = Status { attention: items.clone(), ..Status::default() };
        assert_eq!(shorten(&mut status), None);
        assert_eq!(status.attention, items);
    }
}

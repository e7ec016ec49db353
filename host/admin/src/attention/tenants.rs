//! Decides which tenants need attention, for the list of tenants.

use std::collections::BTreeMap;

use pumphouse_contract::names::tenant_of;
use pumphouse_store::signups::SignupState;

use super::item::warning;
use crate::hosts::{Reports, totals};
use crate::json::{AttentionItem as Item, Subscription, Tenant};

/// For each loaded tenant, its worst subscription that doesn't get messages done.
pub(crate) struct StuckTenants(BTreeMap<String, Subscription>);

impl StuckTenants {
    pub(crate) fn new(reports: &Reports) -> Self {
        let mut all = totals::subscriptions(reports, &BTreeMap::new(), &BTreeMap::new());
        all.retain(|it| it.condition != "starting" && (it.condition != "running" || !it.healthy));
        // The last one of each tenant stays.
        all.sort_by_key(|it| !it.healthy);
        Self(all.into_iter().map(|it| (tenant_of(&it.handler).to_owned(), it)).collect())
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.0.keys()
    }

    /// Sets the tenant's `condition`. A pause or a missing deployment counts only while messages
    /// wait, and a suspension explains everything.
    pub(crate) fn describe(&self, tenant: Tenant) -> Tenant {
        let has_backlog = tenant.backlog > Some(0);
        let is_active = tenant.state == SignupState::Active.label();
        let stuck = self.0.get(&tenant.name).filter(|it| is_active && (has_backlog || !it.healthy));
        let condition = stuck.map(|it| match &*it.condition {
            "running" => "unhealthy".to_owned(),
            other => other.to_owned(),
        });
        Tenant { condition, ..tenant }
    }
}

/// One item for the sleeping tenants whose messages are blocked, which the status doesn't list.
pub(crate) fn of_blocked_tenants(names: &[String]) -> Option<Item> {
    let subject = match names {
        [] => return None,
        [only] => format!("tenant {only}"),
        [first, ..] => format!("tenant {first}, like others,"),
    };
    let detail =
        "its handler isn't deployed, is paused or doesn't start, or it has reached a monthly limit";
    let item = warning("tenants", &subject, "has messages that can't be handled");
    Some(item.detail(detail).command(&["tenants"]))
}

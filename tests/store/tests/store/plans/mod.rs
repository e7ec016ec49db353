//! Tests how the stores keep the tenants on plans, their backlogs, and the hosts' leases on them.

mod backlogs;
mod leases;
mod migration;
mod races;
mod scale;
mod signups;
mod transfer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Message;
use pumphouse_contract::ports::Action;
use pumphouse_store::Store;
use pumphouse_store::backlogs::{BacklogSettlement, Push, PushResult, Received, TenantQueue};
use pumphouse_store::signups::{
    AddResult, MAX_SIGNUPS, Release, Signup, SignupChange, SignupState,
};

use crate::common::HOUR;

const PLAN: &str = "free";
const EVENTS: &str = "events";

async fn sign_up(store: &Store, name: &str) -> Signup {
    let result = store.signups.add(name.into(), PLAN.into(), MAX_SIGNUPS).await;
    assert_eq!(result, Ok(AddResult::Added));
    get(store, name).await
}

async fn get(store: &Store, name: &str) -> Signup {
    store.signups.get(vec![name.into()]).await.unwrap().remove(0)
}

async fn change(store: &Store, name: &str, change: SignupChange) -> Option<Signup> {
    store.signups.change(name.into(), change).await.unwrap()
}

async fn erase(store: &Store, name: &str) {
    let tenant = change(store, name, SignupChange::State(SignupState::Erasing)).await.unwrap();
    store.signups.remove(tenant.name, tenant.id).await.unwrap();
}

fn events(tenant: &Signup) -> TenantQueue {
    TenantQueue { tenant: tenant.name.clone(), tenant_id: tenant.id, name: EVENTS.into() }
}

/// The id `k:1` gives the message the key `k`.
fn message(id: &str) -> Message {
    Message {
        ordering_key: id.split_once(':').map(|(key, _)| key.to_owned()),
        published_at: None,
        id: id.to_owned(),
        ..crate::queues::message("", 0, 5)
    }
}

fn to_events<'a>(messages: impl IntoIterator<Item = (&'a str, Message)>) -> Push {
    let messages = messages.into_iter().map(|(tenant, it)| (tenant.to_owned(), Arc::new(it)));
    Push {
        queue: EVENTS.into(),
        messages: messages.collect(),
        is_ordered: true,
        plans: Arc::new(BTreeMap::new()),
    }
}

async fn push(store: &Store, tenant: &str, ids: &[&str]) {
    let push = to_events(ids.iter().map(|id| (tenant, message(id))));
    assert_eq!(store.backlogs.push(push).await, Ok(vec![PushResult::Added; ids.len()]));
}

async fn receive(store: &Store, tenant: &Signup) -> Vec<Received> {
    store.backlogs.receive(events(tenant), 100, HOUR).await.unwrap()
}

fn ids(received: &[Received]) -> Vec<&str> {
    received.iter().map(|it| it.message.id.as_str()).collect()
}

fn settlement(received: &Received, action: Action) -> BacklogSettlement {
    BacklogSettlement { receipt: received.receipt, action, undoes_count: false }
}

async fn settle(store: &Store, tenant: &Signup, received: &Received, action: Action) -> bool {
    let settlements = vec![settlement(received, action)];
    store.backlogs.settle(events(tenant), settlements).await.unwrap().remove(0)
}

async fn lease_for(store: &Store, host: i64, duration: Duration) -> Vec<String> {
    let leased = store.signups.lease(host, vec![PLAN.into()], 100, duration).await.unwrap();
    leased.into_iter().map(|tenant| tenant.name).collect()
}

async fn lease(store: &Store, host: i64) -> Vec<String> {
    lease_for(store, host, HOUR).await
}

/// A release that leaves [`EVENTS`] open.
fn open(tenant: &Signup) -> Release {
    Release {
        name: tenant.name.clone(),
        revision: tenant.revision,
        open_queues: vec![EVENTS.into()],
        retry_after: None,
        configuration: "first".into(),
    }
}

fn blocked(tenant: &Signup) -> Release {
    Release { open_queues: Vec::new(), ..open(tenant) }
}

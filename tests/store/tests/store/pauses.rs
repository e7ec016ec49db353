//! Tests how the stores record that an operator or a tenant has paused a subscription.

use pumphouse_contract::ports::Actor::{Operator, Tenant};
use pumphouse_store::Store;

use crate::common::Hosts;

on_every_store![
    only_the_operator_changes_the_operators_pause,
    a_pause_lasts_until_any_host_resumes
];

pub(crate) async fn paused(store: &Store) -> Vec<String> {
    let pauses = store.pauses.list().await.unwrap().into_iter().filter(|pause| pause.is_paused);
    let mut names: Vec<_> = pauses.map(|pause| pause.subscription).collect();
    names.sort();
    names
}

async fn a_pause_lasts_until_any_host_resumes(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    a.pauses.set("never-paused", false, Operator).await.unwrap();
    a.pauses.set("billing", true, Operator).await.unwrap();
    let pause = a.pauses.set("orders", true, Operator).await.unwrap();
    assert_eq!(paused(b).await, ["billing", "orders"]);

    let resume = b.pauses.set("orders", false, Operator).await.unwrap();
    assert_eq!(paused(a).await, ["billing"]);
    assert!(resume > pause);
}

async fn only_the_operator_changes_the_operators_pause(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    // Each row has the requested state, who requests it, whether the store accepts that, and who
    // owns the pause afterwards.
    for (is_paused, by, is_changed, owner) in [
        (true, Tenant, true, Some(Tenant)),
        (false, Tenant, true, None),
        (true, Tenant, true, Some(Tenant)),
        (true, Operator, true, Some(Operator)),
        (true, Tenant, false, Some(Operator)),
        (false, Tenant, false, Some(Operator)),
        (false, Operator, true, None),
        (true, Tenant, true, Some(Tenant)),
        (false, Operator, true, None),
    ] {
        assert_eq!(a.pauses.set("orders", is_paused, by).await.unwrap().is_some(), is_changed);
        let pause = b.pauses.list().await.unwrap().pop().filter(|pause| pause.is_paused);
        assert_eq!(pause.map(|pause| pause.by), owner);
    }
}

//! Pauses.

use pumphouse_store::Store;

use crate::common::Hosts;

on_every_store![a_pause_lasts_until_any_host_resumes];

pub(crate) async fn paused(store: &Store) -> Vec<String> {
    let pauses = store.pauses.list().await.unwrap().into_iter().filter(|pause| pause.is_paused);
    let mut names: Vec<_> = pauses.map(|pause| pause.subscription).collect();
    names.sort();
    names
}

async fn a_pause_lasts_until_any_host_resumes(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    a.pauses.set("never-paused", false).await.unwrap();
    a.pauses.set("billing", true).await.unwrap();
    let pause = a.pauses.set("orders", true).await.unwrap();
    assert_eq!(paused(b).await, ["billing", "orders"]);

    let resume = b.pauses.set("orders", false).await.unwrap();
    assert_eq!(paused(a).await, ["billing"]);
    assert!(resume > pause);
}

//! Tests a shared store that was created before there were plans. `tests/e2e` compares its tables
//! with new ones, and `host/stores/sqlite/tests` has the same test for a single host.

use super::{erase, ids, lease, push, receive, sign_up};
use crate::common::open;
use crate::shared::{database, execute};

#[tokio::test]
async fn a_converted_store_keeps_its_tenants_and_takes_sign_ups() {
    let (url, _server) = database().await;
    execute(&url, include_str!("../../../../frozen/store-19/shared/store.sql")).await;
    let store = &open(&url).await;

    assert!(store.versions.list().await.unwrap().value.contains_key("acme/deployed"));
    assert!(store.secrets.revisions().await.unwrap().contains_key("acme/deployed"));
    assert_eq!(store.tokens.tenants_without_plan().await.unwrap(), ["acme"]);

    let acme = sign_up(store, "acme").await;
    push(store, "acme", &["k:1", "k:2"]).await;
    assert_eq!(lease(store, 1).await, ["acme"]);
    assert_eq!(ids(&receive(store, &acme).await), ["k:1"]);

    erase(store, "acme").await;
    assert!(store.versions.sizes("acme").await.unwrap().is_empty());
}

//! Tests what the store remembers about subscriptions: bookmarks, and the scopes of marks.

use pumphouse_contract::scopes::{ScopeOwner, ScopeRecord};

use crate::common::Hosts;

on_every_store![a_bookmark_is_replaced, a_scope_gets_a_new_owner];

pub(crate) fn record(name: &str) -> ScopeRecord {
    let owner = ScopeOwner { name: name.into(), source: "sqs orders".into() };
    ScopeRecord { first_name: "orders".into(), owner }
}

async fn a_bookmark_is_replaced(hosts: Hosts) {
    for position in ["1", "2"] {
        hosts.a.bookmarks.save("orders".into(), position.into()).await.unwrap();
    }
    assert_eq!(hosts.b.bookmarks.read("orders".into()).await.unwrap().as_deref(), Some("2"));
    assert_eq!(hosts.b.bookmarks.read("mails".into()).await.unwrap(), None);
}

async fn a_scope_gets_a_new_owner(hosts: Hosts) {
    for name in ["orders", "renamed"] {
        hosts.a.scopes.save("acme/orders", &record(name)).await.unwrap();
    }
    assert_eq!(hosts.b.scopes.list("acme/orders").await.unwrap(), [record("renamed")]);
    assert_eq!(hosts.b.scopes.list("acme/mails").await.unwrap(), []);
}

//! Helpers for the tests of the key store.

use std::time::Duration;

use pumphouse_contract::store::{
    Change, CommitResult, Key, KeyKind, KeyStore, LockResult, StoreError,
};

pub(crate) fn key(name: &str) -> Key {
    Key { kind: KeyKind::Deduplication, scope: "acme/orders/acme/orders".into(), name: name.into() }
}

pub(crate) async fn commit(
    keys: &dyn KeyStore,
    key: &Key,
    change: Change,
) -> Result<(), StoreError> {
    let LockResult::Granted(lock) = keys.lock(key).await? else { unreachable!("no lock") };
    assert_eq!(keys.commit(&lock, change).await?, CommitResult::Stored);
    Ok(())
}

pub(crate) async fn mark(keys: &dyn KeyStore, name: &str) -> Result<(), StoreError> {
    commit(keys, &key(name), Change::Mark(Duration::from_hours(1))).await
}

pub(crate) async fn is_handled(keys: &dyn KeyStore, name: &str) -> bool {
    matches!(keys.lock(&key(name)).await.unwrap(), LockResult::Handled)
}

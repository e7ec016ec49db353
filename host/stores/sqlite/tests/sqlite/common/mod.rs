use std::time::Duration;

use pumphouse_contract::store::{
    Change, CommitResult, Key, KeyKind, KeyStore, LockResult, StoreError,
};

pub(crate) fn key(name: &str) -> Key {
    Key { kind: KeyKind::Deduplication, scope: "acme/orders/acme/orders".into(), name: name.into() }
}

pub(crate) async fn commit(
    state: &dyn KeyStore,
    key: &Key,
    change: Change,
) -> Result<(), StoreError> {
    let LockResult::Granted(lock) = state.lock(key).await? else { unreachable!("no lock") };
    assert_eq!(state.commit(&lock, change).await?, CommitResult::Stored);
    Ok(())
}

pub(crate) async fn mark(state: &dyn KeyStore, name: &str) -> Result<(), StoreError> {
    commit(state, &key(name), Change::Mark(Duration::from_hours(1))).await
}

pub(crate) async fn is_handled(state: &dyn KeyStore, name: &str) -> bool {
    matches!(state.lock(&key(name)).await.unwrap(), LockResult::Handled)
}

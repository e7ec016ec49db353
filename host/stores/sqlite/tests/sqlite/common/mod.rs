use std::time::Duration;

use pumphouse_contract::store::{
    Change, CommitResult, Key, KeyKind, LeaseResult, State, StateError,
};

pub(crate) fn key(name: &str) -> Key {
    Key { kind: KeyKind::Deduplication, scope: "acme/orders/acme/orders".into(), name: name.into() }
}

pub(crate) async fn commit(state: &dyn State, key: &Key, change: Change) -> Result<(), StateError> {
    let LeaseResult::Granted(lease) = state.lease(key).await? else { unreachable!("no lease") };
    assert_eq!(state.commit(&lease, change).await?, CommitResult::Stored);
    Ok(())
}

pub(crate) async fn mark(state: &dyn State, name: &str) -> Result<(), StateError> {
    commit(state, &key(name), Change::Mark(Duration::from_hours(1))).await
}

pub(crate) async fn is_handled(state: &dyn State, name: &str) -> bool {
    matches!(state.lease(&key(name)).await.unwrap(), LeaseResult::Handled)
}

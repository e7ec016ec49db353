//! Opens the store that several hosts share.

use anyhow::Result;
use pumphouse_config::{CheckStoreUrl, Secret};
use pumphouse_runtime::Store;

/// Checks the URL in `host.store`.
#[cfg(feature = "postgres")]
pub(crate) const CHECK_URL: Option<CheckStoreUrl> = Some(pumphouse_postgres::check_url);

#[cfg(not(feature = "postgres"))]
pub(crate) const CHECK_URL: Option<CheckStoreUrl> = None;

/// Connects to the database at `host.store`. If it is away, the store's requests fail until it
/// returns.
#[cfg(feature = "postgres")]
pub(crate) async fn open(url: &Secret) -> Result<Store> {
    use anyhow::Context;

    let url = url.clone();
    let read_url = move || url.resolve().map_err(|error| pumphouse_contract::with_causes(&error));
    pumphouse_postgres::open(read_url).await.context("host.store")
}

#[cfg(not(feature = "postgres"))]
pub(crate) async fn open(_url: &Secret) -> Result<Store> {
    Err(pumphouse_runtime::Error::NoSharedStore.into())
}

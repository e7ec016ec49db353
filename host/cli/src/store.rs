//! Opens what needs PostgreSQL: the store that several hosts share, and the handlers' databases.

use std::sync::Arc;

use anyhow::Result;
use pumphouse_config::{CheckDatabaseUrl, Secret};
use pumphouse_contract::ports::Databases;
use pumphouse_runtime::Store;

/// Checks a URL in `host.store` or `grants.database`.
#[cfg(feature = "postgres")]
pub(crate) const CHECK_URL: Option<CheckDatabaseUrl> = Some(pumphouse_postgres::check_url);

#[cfg(not(feature = "postgres"))]
pub(crate) const CHECK_URL: Option<CheckDatabaseUrl> = None;

/// Connects to the database at `host.store`. If it is away, the store's requests fail until it
/// returns.
#[cfg(feature = "postgres")]
pub(crate) async fn open(url: &Secret) -> Result<Store> {
    use anyhow::Context;

    let read_url = pumphouse_runtime::url_reader(url);
    pumphouse_postgres::open(move || read_url()).await.context("host.store")
}

#[cfg(not(feature = "postgres"))]
pub(crate) async fn open(_url: &Secret) -> Result<Store> {
    Err(pumphouse_runtime::Error::NoSharedStore.into())
}

/// Opens the databases of handlers. It keeps them away from the store.
#[cfg(feature = "postgres")]
pub(crate) fn databases(store_url: Option<&Secret>) -> Option<Arc<dyn Databases>> {
    Some(pumphouse_sql::databases(store_url.map(pumphouse_runtime::url_reader)))
}

#[cfg(not(feature = "postgres"))]
pub(crate) fn databases(_store_url: Option<&Secret>) -> Option<Arc<dyn Databases>> {
    None
}

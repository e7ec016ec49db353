//! Opens what needs PostgreSQL: the store that several hosts share, and the handlers' databases.

use anyhow::Result;
use pumphouse_config::{CheckDatabaseUrl, Secret};
use pumphouse_runtime::{Builder, Store};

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

/// Lets the host open the databases of its handlers. It refuses roles that can reach its store.
#[cfg(feature = "postgres")]
pub(crate) fn with_databases(builder: Builder, store_url: Option<&Secret>) -> Builder {
    builder.databases(pumphouse_postgres::databases(store_url.map(pumphouse_runtime::url_reader)))
}

#[cfg(not(feature = "postgres"))]
pub(crate) fn with_databases(builder: Builder, _store_url: Option<&Secret>) -> Builder {
    builder
}

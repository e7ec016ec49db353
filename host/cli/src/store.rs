//! Opens what needs PostgreSQL: the store that several hosts share, and the handlers' databases.

use std::sync::Arc;

use anyhow::Result;
use pumphouse_config::{CheckDatabaseUrl, Secret};
use pumphouse_contract::ports::Databases;
use pumphouse_runtime::{Error, Note, NoteKind, Store};

/// Checks a URL in `host.store` or `grants.database`.
#[cfg(feature = "postgres")]
pub(crate) const CHECK_URL: Option<CheckDatabaseUrl> = Some(pumphouse_postgres::check_url);

#[cfg(not(feature = "postgres"))]
pub(crate) const CHECK_URL: Option<CheckDatabaseUrl> = None;

/// Connects to the database at `host.store`. Succeeds even if the database is unreachable. The
/// store's requests then fail until it is reachable again.
#[cfg(feature = "postgres")]
pub(crate) async fn open(url: &Secret) -> Result<Store> {
    use anyhow::Context;
    use pumphouse_postgres::OpenError;

    let read_url = pumphouse_runtime::url_reader(url);
    match pumphouse_postgres::open(move || read_url()).await {
        Err(error @ (OpenError::NewerSchema { .. } | OpenError::OlderSchema(_))) => {
            Err(Error::IncompatibleState(format!("host.store: {error}")).into())
        }
        result => result.context("host.store"),
    }
}

#[cfg(not(feature = "postgres"))]
pub(crate) async fn open(_url: &Secret) -> Result<Store> {
    Err(Error::NoSharedStore.into())
}

/// Checks that a host could use the database at `host.store`, and changes nothing.
#[cfg(feature = "postgres")]
pub(crate) async fn rehearse(url: &Secret) -> Option<Note> {
    let error = pumphouse_postgres::rehearse(pumphouse_runtime::url_reader(url)).await.err()?;
    let kind = if error.is_outage { NoteKind::Unreachable } else { NoteKind::Error };
    Some(Note { kind, text: format!("host.store: {error}") })
}

#[cfg(not(feature = "postgres"))]
pub(crate) async fn rehearse(_url: &Secret) -> Option<Note> {
    Some(Note { kind: NoteKind::Error, text: Error::NoSharedStore.to_string() })
}

/// Whether a server answers, and refuses the role, the password or the database of this URL.
#[cfg(feature = "postgres")]
pub(crate) async fn is_login_denied(url: &Secret) -> bool {
    pumphouse_postgres::is_login_denied(pumphouse_runtime::url_reader(url)).await
}

#[cfg(not(feature = "postgres"))]
pub(crate) async fn is_login_denied(_url: &Secret) -> bool {
    false
}

/// The object that opens the handlers' databases. It gets the store's URL so that it can refuse a
/// database on the store's server. `None` without the feature `postgres`.
#[cfg(feature = "postgres")]
pub(crate) fn databases(store_url: Option<&Secret>) -> Option<Arc<dyn Databases>> {
    Some(pumphouse_sql::databases(store_url.map(pumphouse_runtime::url_reader)))
}

#[cfg(not(feature = "postgres"))]
pub(crate) fn databases(_store_url: Option<&Secret>) -> Option<Arc<dyn Databases>> {
    None
}

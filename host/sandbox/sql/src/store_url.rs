//! Tells the sandbox which servers have the store, so that `grants.tcp` can't reach them. Otherwise
//! a handler could open a raw connection, and bypass the checks in `roles`.

use std::fmt;

use pumphouse_contract::TextError;
use pumphouse_contract::ports::{BoxFuture, ReadUrl, StoreServers};
use pumphouse_postgres::url::list_servers;
use tokio::task::spawn_blocking;

pub(crate) struct StoreUrl(pub(crate) ReadUrl);

impl StoreServers for StoreUrl {
    fn list(&self) -> BoxFuture<'_, Result<Vec<(String, u16)>, TextError>> {
        let read_url = self.0.clone();
        Box::pin(async move {
            let url = spawn_blocking(move || read_url()).await.map_err(TextError::new)?;
            list_servers(&url?)
        })
    }
}

impl fmt::Debug for StoreUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoreUrl").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[tokio::test]
    async fn every_server_of_the_url_is_listed() {
        let url = StoreUrl(Arc::new(|| Ok("postgres://u:p@db1,db2:6432/store".to_owned())));
        assert_eq!(url.list().await.unwrap(), [("db1".to_owned(), 5432), ("db2".to_owned(), 6432)]);
    }
}

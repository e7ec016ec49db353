//! Keeps a source's [`Bookmark`] in the store.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{Bookmark, ProvisionError, SourceConfig};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_store::bookmarks::Bookmarks;
use tokio::time::timeout;

/// A subscription that needs no store must be able to start without it.
const MAX_SAVE_TIME: Duration = Duration::from_secs(2);

pub(super) struct StoredBookmark {
    store: Arc<dyn Bookmarks>,
    group: String,
}

impl StoredBookmark {
    pub(super) fn new(store: Arc<dyn Bookmarks>, source: &SourceConfig) -> Self {
        let SourceConfig { endpoint, group, .. } = source;
        let name = endpoint.connection.qualify(&endpoint.resource.name);
        let group = group.as_deref().unwrap_or_default();
        Self { store, group: format!("{} {name} in the group {group}", endpoint.broker().key) }
    }
}

impl Bookmark for StoredBookmark {
    fn read(&self) -> BoxFuture<'_, Result<Option<String>, ProvisionError>> {
        Box::pin(async {
            self.store.read(self.group.clone()).await.map_err(|error| ProvisionError::Unavailable {
                resource: self.group.clone(),
                call: "reading its last position from the store",
                text: error.to_string(),
            })
        })
    }

    fn save(&self, position: String) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let _ = timeout(MAX_SAVE_TIME, self.store.save(self.group.clone(), position)).await;
        })
    }
}

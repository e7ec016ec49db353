//! The positions of consumer groups that hosts share.

use std::sync::Arc;

use pumphouse_contract::store::StoreResult;
use pumphouse_store::bookmarks::Bookmarks;

use crate::database::Database;

const READ: &str = "SELECT position FROM pumphouse.bookmarks WHERE name = $1";

const SAVE: &str = "
    INSERT INTO pumphouse.bookmarks VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET position = $2";

pub(crate) struct PostgresBookmarks(pub(crate) Arc<Database>);

impl Bookmarks for PostgresBookmarks {
    fn read(&self, group: String) -> StoreResult<'_, Option<String>> {
        Box::pin(async move {
            let rows = self.0.query(READ, &[&group]).await?;
            rows.first().map(|row| row.get("position")).transpose()
        })
    }

    fn save(&self, group: String, position: String) -> StoreResult<'_, ()> {
        Box::pin(async move { self.0.query(SAVE, &[&group, &position]).await.map(drop) })
    }
}

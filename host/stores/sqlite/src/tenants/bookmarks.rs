//! The positions of a single host's consumer groups.

use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::bookmarks::Bookmarks;
use rusqlite::{OptionalExtension, Result};

use super::TenantDatabase;

const READ: &str = "SELECT position FROM bookmarks WHERE name = ?";
const SAVE: &str = "INSERT OR REPLACE INTO bookmarks VALUES (?, ?)";

impl Bookmarks for TenantDatabase {
    fn read(&self, group: String) -> StoreResult<'_, Option<String>> {
        self.run(move |sql| sql.query_row(READ, [group], |row| row.get(0)).optional())
    }

    fn save(&self, group: String, position: String) -> StoreResult<'_, ()> {
        self.run(move |sql| sql.execute(SAVE, [group, position]).map(drop))
    }
}

impl TenantDatabase {
    /// Copies the bookmarks that `shared` lacks.
    pub(crate) async fn copy_bookmarks(&self, shared: &dyn Bookmarks) -> Result<(), StoreError> {
        let all = self.run(|sql| {
            let mut select = sql.prepare("SELECT name, position FROM bookmarks")?;
            select.query_map([], |row| row.try_into())?.collect::<Result<Vec<(String, String)>>>()
        });
        for (group, position) in all.await? {
            if shared.read(group.clone()).await?.is_none() {
                shared.save(group, position).await?;
            }
        }
        Ok(())
    }
}

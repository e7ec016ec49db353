//! Keeps the [records of scopes](pumphouse_contract::scopes) in the table of marks, so that they
//! need no further privileges, and are backed up and restored together with the marks.
//!
//! A record is a row that never expires. Its `scope` is `scopes of TENANT/HANDLER`, its `key` is the
//! first name, and `messages` has the subscription's name, a space and its source.

use pumphouse_contract::scopes::{ScopeOwner, ScopeRecord, Scopes};
use pumphouse_contract::store::{StoreError, StoreResult};

use crate::database::PostgresDatabase;
use crate::marks;
use crate::reply::Reply;
use crate::wire::MAX_REPLY_BYTES;

impl Scopes for PostgresDatabase {
    fn list<'a>(&'a self, handler: &'a str) -> StoreResult<'a, Vec<ScopeRecord>> {
        Box::pin(async move {
            let select =
                |table: &str| format!("SELECT key, messages FROM {table} WHERE scope = $1");
            let reply = self.run(select, &[to_scope(handler).as_bytes()]).await?;
            Ok(reply.column(0).zip(reply.column(1)).filter_map(to_record).collect())
        })
    }

    fn save<'a>(&'a self, handler: &'a str, record: &'a ScopeRecord) -> StoreResult<'a, ()> {
        Box::pin(async move {
            let upsert = |table: &str| {
                format!(
                    "INSERT INTO {table} (scope, key, expires_at, messages)
                     VALUES ($1, $2, 'infinity', $3)
                     ON CONFLICT (scope, key) DO UPDATE SET messages = excluded.messages"
                )
            };
            let ScopeRecord { first_name, owner: ScopeOwner { name, source } } = record;
            let (scope, owner) = (to_scope(handler), format!("{name} {source}"));
            self.run(upsert, &[&scope, first_name, &owner].map(String::as_bytes)).await.map(drop)
        })
    }
}

impl PostgresDatabase {
    /// Runs the statement that `text` builds from the table's name.
    async fn run(
        &self,
        text: impl Fn(&str) -> String,
        values: &[&[u8]],
    ) -> Result<Reply, StoreError> {
        let failure = |text: String| StoreError { location: "pumphouse_marks".to_owned(), text };
        let mut pooled = self.0.acquire().await.map_err(|error| failure(error.to_string()))?;

        let request = async {
            let statements = marks::prepare(&mut pooled).await?;
            pooled.wire().execute_in_catalog(&text(&statements.table.name), values);
            pooled.run(MAX_REPLY_BYTES).await
        };
        let reply = marks::with_timeout(self.0.grant.deadline, request).await;
        reply.map_err(|error| {
            pooled.discard();
            failure(error.to_string())
        })
    }
}

fn to_scope(handler: &str) -> String {
    format!("scopes of {handler}")
}

/// `None` if the handler has damaged the row. A first name must not be able to reach the scope of
/// another tenant or handler.
fn to_record((key, owner): (&[u8], &[u8])) -> Option<ScopeRecord> {
    let first_name = str::from_utf8(key).ok().filter(|name| !name.contains('/'))?;
    let (name, source) = str::from_utf8(owner).ok()?.split_once(' ')?;
    let owner = ScopeOwner { name: name.to_owned(), source: source.to_owned() };
    Some(ScopeRecord { first_name: first_name.to_owned(), owner })
}

//! The pools of connections to the handlers' databases.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_config::{Config, DatabaseConfig, HandlerConfig, Secret};
use pumphouse_contract::ports::{Database, DatabaseGrant, Databases, ReadUrl};
use pumphouse_contract::{TextError, with_causes};

use crate::error::{self, run_blocking};

#[derive(Debug, thiserror::Error)]
#[error("this program was built without the feature `postgres`")]
pub(crate) struct NoDatabases;

/// Gives all subscriptions of a handler the same pool, and keeps that pool across reloads. A pool
/// closes when the last pump that uses it has ended.
pub(crate) struct DatabasePools {
    databases: Option<Arc<dyn Databases>>,
    pools: Mutex<Vec<(PoolKey, Weak<dyn Database>)>>,
}

/// A handler gets a new pool if one of these changes.
#[derive(PartialEq, Eq)]
struct PoolKey {
    handler: String,
    config: DatabaseConfig,
    deadline: Duration,
}

impl DatabasePools {
    pub(crate) fn new(databases: Option<Arc<dyn Databases>>) -> Self {
        Self { databases, pools: Mutex::default() }
    }

    /// The handler's pool, if it has a database. Doesn't connect.
    pub(crate) fn get(
        &self,
        handler: &HandlerConfig,
    ) -> Result<Option<Arc<dyn Database>>, NoDatabases> {
        let Some(config) = handler.grants.database.clone() else { return Ok(None) };
        let databases = self.databases.as_ref().ok_or(NoDatabases)?;
        let key =
            PoolKey { handler: handler.name.clone(), config, deadline: handler.limits.deadline };

        let mut pools = self.pools.lock();
        pools.retain(|(_, pool)| pool.strong_count() > 0);
        let mut matching = pools.iter().filter(|(other, _)| *other == key);
        if let Some(pool) = matching.find_map(|(_, pool)| pool.upgrade()) {
            return Ok(Some(pool));
        }

        let pool = databases.open(DatabaseGrant {
            handler: key.handler.clone(),
            read_url: url_reader(&key.config.url),
            max_connections: key.config.max_connections,
            allow_store_server: key.config.allow_store_server,
            transactions: key.config.transactions,
            deadline: key.deadline,
        });
        pools.push((key, Arc::downgrade(&pool)));
        Ok(Some(pool))
    }

    /// Waits briefly until the statements of aborted calls have ended.
    pub(crate) async fn close(&self) {
        if let Some(databases) = &self.databases {
            databases.close().await;
        }
    }
}

/// Finds the handlers whose database URL can't be read. Returns the reason, by handler.
pub(crate) async fn unreadable_urls(config: &Config) -> error::Result<BTreeMap<String, String>> {
    let reader = |handler: &HandlerConfig| {
        Some((handler.name.clone(), url_reader(&handler.grants.database.as_ref()?.url)))
    };
    let readers: Vec<_> = config.handlers.values().filter_map(reader).collect();

    let problem = |(handler, read_url): (String, ReadUrl)| {
        Some((handler, format!("grants.database.url: {}", read_url().err()?)))
    };
    run_blocking(move || readers.into_iter().filter_map(problem).collect()).await
}

/// Returns a function that reads a database's URL again each time, so its password can change.
#[must_use]
pub fn url_reader(url: &Secret) -> ReadUrl {
    let url = url.clone();
    Arc::new(move || url.resolve().map_err(|error| TextError::new(with_causes(&error))))
}

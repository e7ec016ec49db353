//! One connection, which is created when something first needs it.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::{Broker, ConnectContext, Connection, ConnectionConfig, OpenError};
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// For this long after a failed attempt to connect, callers get the same error without a new
/// attempt. Otherwise many subscriptions would repeat a slow attempt, one after the other.
const MAX_FAILURE_AGE: Duration = Duration::from_secs(1);
const MAX_DEPTH_REQUESTS: usize = 16;

pub(super) struct LazyConnection {
    pub(super) config: Arc<ConnectionConfig>,
    /// Limits the concurrent requests for the depths of queues. Each connection has its own limit,
    /// so that a broker that doesn't answer can't take the permits of other connections.
    pub(super) depth_requests: Semaphore,
    broker: Arc<dyn Broker>,
    connection: Mutex<Option<Arc<dyn Connection>>>,
    /// Locked while connecting.
    last_failure: tokio::sync::Mutex<Option<Failure>>,
}

struct Failure {
    at: Instant,
    error: OpenError,
}

impl LazyConnection {
    pub(super) fn new(config: Arc<ConnectionConfig>, broker: Arc<dyn Broker>) -> Self {
        Self {
            config,
            depth_requests: Semaphore::new(MAX_DEPTH_REQUESTS),
            broker,
            connection: Mutex::default(),
            last_failure: Default::default(),
        }
    }

    /// The connection, if it has been created.
    pub(super) fn get(&self) -> Option<Arc<dyn Connection>> {
        self.connection.lock().clone()
    }

    pub(super) async fn connect(
        &self,
        context: &ConnectContext,
    ) -> Result<Arc<dyn Connection>, OpenError> {
        let mut last_failure = self.last_failure.lock().await;
        if let Some(connection) = self.get() {
            return Ok(connection);
        }
        if let Some(failure) = &*last_failure
            && failure.at.elapsed() < MAX_FAILURE_AGE
        {
            return Err(failure.error.clone());
        }

        let result = self.broker.connect(&self.config, context).await;
        let result = result.map_err(|error| error.with_connection(&self.config));
        match &result {
            Ok(connection) => *self.connection.lock() = Some(connection.clone()),
            Err(error) => {
                *last_failure = Some(Failure { at: Instant::now(), error: error.clone() })
            }
        }
        result
    }

    /// Drops the connection. Its sources and sinks keep what they need until they are dropped too.
    pub(super) fn release(&self) {
        self.connection.lock().take();
    }
}

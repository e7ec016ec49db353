//! Keeps the idle connections of one version of a handler.

use std::collections::VecDeque;
use std::time::Duration;

use http::HeaderMap;
use parking_lot::Mutex;
use pumphouse_net::{Limit, Permit, Target};
use pumphouse_protocol::network::HttpRule;
use tokio::time::Instant;

use crate::connection::HttpConnection;

/// Maximum number of idle connections of one handler.
const MAX_IDLE: usize = 512;

/// Closes idle connections before a firewall or load balancer silently drops them.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// A server may announce how long it keeps an idle connection open. We stop using the connection
/// this much earlier.
const IDLE_MARGIN: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Pool {
    limit: Limit,
    /// The most recently used comes last.
    idle: Mutex<VecDeque<IdleConnection>>,
}

#[derive(Debug)]
struct IdleConnection {
    connection: HttpConnection,
    expires: Instant,
    permit: Permit,
}

impl Pool {
    pub(crate) fn new(limit: Limit) -> Self {
        Self { limit, idle: Mutex::default() }
    }

    /// Takes the most recently used connection that the rule allows, so that the others can expire.
    pub(crate) fn take(&self, target: &Target, rule: &HttpRule) -> Option<HttpConnection> {
        let now = Instant::now();
        let is_usable = |IdleConnection { connection, expires, .. }: &IdleConnection| {
            connection.target == *target
                && (rule.allows_private() || !connection.is_private)
                && now < *expires
        };

        let mut idle = self.idle.lock();
        let index = idle.iter().rposition(is_usable)?;
        Some(idle.remove(index)?.connection)
    }

    /// Keeps a connection if it can be reused. If the handler or its tenant already has the maximum
    /// number of idle connections, this one replaces the handler's oldest.
    pub(crate) fn put(&self, connection: HttpConnection, idle_timeout: Duration) {
        if !connection.is_reusable() {
            return;
        }

        let expires = Instant::now() + idle_timeout;
        let mut idle = self.idle.lock();
        let permit = if idle.len() < MAX_IDLE { self.limit.try_acquire() } else { None };
        if let Some(permit) = permit.or_else(|| Some(idle.pop_front()?.permit)) {
            idle.push_back(IdleConnection { connection, expires, permit });
        }
    }

    pub(crate) fn close_all(&self) {
        self.idle.lock().clear();
    }

    pub(crate) fn close_expired(&self) {
        let now = Instant::now();
        self.idle.lock().retain(|idle| now < idle.expires);
    }
}

/// How long a connection may be idle after a response with these headers.
pub(crate) fn idle_timeout(headers: &HeaderMap) -> Duration {
    let announced = || {
        let mut parameters = headers.get("keep-alive")?.to_str().ok()?.split(',');
        let seconds = parameters.find_map(|parameter| parameter.trim().strip_prefix("timeout="))?;
        Some(Duration::from_secs(seconds.parse().ok()?).saturating_sub(IDLE_MARGIN))
    };
    announced().map_or(IDLE_TIMEOUT, |timeout| timeout.min(IDLE_TIMEOUT))
}

//! The handles through which versions, instances and connections use a handler's limits.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use pumphouse_contract::names::tenant_of;
use pumphouse_protocol::network::TcpRule;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

use super::demand::Demand;
use super::table::{ConnectionTable, Demands};

/// The limits of all handlers that have `grants.tcp`.
#[derive(Default)]
pub(crate) struct TcpLimits(Mutex<Vec<Weak<HandlerLimit>>>);

/// All versions of a handler share this, also after a reload that keeps the rules.
struct HandlerLimit {
    handler: String,
    rules: Vec<TcpRule>,
    /// For each rule, the connections that no call has reserved.
    unreserved: Vec<Arc<Semaphore>>,
    /// Calls reserve one at a time, so that each uses the latest prediction when its turn comes.
    reserve_lock: tokio::sync::Mutex<()>,
    table: Mutex<ConnectionTable>,
}

impl HandlerLimit {
    fn new(handler: &str, rules: &[TcpRule]) -> Self {
        let limits: Vec<usize> = rules.iter().map(|rule| rule.max_connections).collect();
        Self {
            handler: handler.to_owned(),
            rules: rules.to_vec(),
            unreserved: limits.iter().map(|max| Arc::new(Semaphore::new(*max))).collect(),
            reserve_lock: tokio::sync::Mutex::default(),
            table: Mutex::new(ConnectionTable::new(limits)),
        }
    }
}

impl TcpLimits {
    /// Returns `None` if there are no rules.
    pub(crate) fn add_version(
        &self,
        handler: &str,
        rules: &[TcpRule],
    ) -> Option<VersionConnections> {
        if rules.is_empty() {
            return None;
        }

        let mut all = self.0.lock();
        all.retain(|limit| limit.strong_count() > 0);
        let is_same = |limit: &Arc<HandlerLimit>| limit.handler == handler && limit.rules == rules;
        let existing = all.iter().filter_map(Weak::upgrade).find(is_same);
        let limit = existing.unwrap_or_else(|| {
            let limit = Arc::new(HandlerLimit::new(handler, rules));
            all.push(Arc::downgrade(&limit));
            limit
        });

        let demands = rules.iter().map(|rule| Demand::new(rule.max_connections)).collect();
        Some(VersionConnections { limit, demands: Arc::new(Mutex::new(demands)) })
    }

    /// Closes the connections of idle instances, if their tenant matches. They get no more calls.
    pub(crate) fn close_idle_if(&self, matches: impl Fn(&str) -> bool) {
        for limit in self.0.lock().iter().filter_map(Weak::upgrade) {
            if matches(tenant_of(&limit.handler)) {
                limit.table.lock().close_idle();
            }
        }
    }
}

pub(crate) struct VersionConnections {
    limit: Arc<HandlerLimit>,
    demands: Demands,
}

impl VersionConnections {
    /// Waits until every rule has room for one more call. Cancel-safe.
    pub(crate) async fn reserve(&self) -> Vec<OwnedSemaphorePermit> {
        let _guard = self.limit.reserve_lock.lock().await;
        let mut permits = Vec::new();
        for (rule, unreserved) in self.limit.unreserved.iter().enumerate() {
            let count = self.demands.lock().get(rule).map_or(1, Demand::per_call);
            let permit = unreserved.clone().acquire_many_owned(count as u32).await;
            permits.extend(permit.ok());
        }
        permits
    }

    /// Also begins the instance's first call.
    pub(crate) fn add_instance(&self) -> Arc<InstanceConnections> {
        let id = self.limit.table.lock().add_instance(self.demands.clone());
        Arc::new(InstanceConnections { limit: self.limit.clone(), id })
    }
}

/// Dropping this closes the instance's connections.
pub(crate) struct InstanceConnections {
    limit: Arc<HandlerLimit>,
    id: u64,
}

impl InstanceConnections {
    /// Begins another call. Returns false if the instance must be dropped, because its connections
    /// are closed or may be broken.
    pub(crate) fn try_reuse(&self, is_retry: bool) -> bool {
        self.limit.table.lock().try_reuse(self.id, is_retry)
    }

    /// Whether the instance has ever asked for a granted server.
    pub(crate) fn has_connected(&self) -> bool {
        self.limit.table.lock().has_connected(self.id)
    }

    /// Other calls may take the connections from now on.
    pub(crate) fn end_call(&self, is_ack: bool) {
        self.limit.table.lock().end_call(self.id, is_ack);
    }

    /// Asks for a connection. Returns `None` if no rule matches the server.
    pub(crate) fn request(&self, host: &str, port: u16) -> Option<ConnectionPermit> {
        let (index, rule) = TcpRule::find(&self.limit.rules, host, port)?;
        let (sender, signal) = watch::channel(());
        let id = self.limit.table.lock().request(self.id, index, sender);
        let limit = self.limit.clone();
        Some(ConnectionPermit { rule: rule.clone(), signal, limit, instance: self.id, id })
    }
}

impl Drop for InstanceConnections {
    fn drop(&mut self) {
        self.limit.table.lock().remove_instance(self.id);
    }
}

/// Waits for a rule's limit, and then counts towards it until it is dropped or revoked.
pub(crate) struct ConnectionPermit {
    pub(crate) rule: TcpRule,
    /// Changes when the connection may be opened, and closes when it must end.
    pub(crate) signal: watch::Receiver<()>,
    limit: Arc<HandlerLimit>,
    instance: u64,
    id: u64,
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        self.limit.table.lock().close(self.instance, self.id);
    }
}

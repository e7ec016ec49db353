//! Enforces `max_connections` for the rules in a handler's `grants.tcp`. Each version, call,
//! instance and connection holds a handle from this module, which updates the handler's
//! `ConnectionTable`.
//!
//! An instance keeps its connections between calls. If the host closes them to make room, the
//! instance gets no more messages.

use std::pin::pin;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use pumphouse_contract::names::tenant_of;
use pumphouse_protocol::network::TcpRule;
use tokio::sync::{Notify, watch};

use super::table::{CallEnd, ConnectionTable};
use crate::abort::AbortSignal;

/// The limits of all handlers that have `grants.tcp`.
#[derive(Default)]
pub(crate) struct TcpLimits(Mutex<Vec<Weak<HandlerLimit>>>);

/// The rules and connections of one handler. All its versions share this. It survives a reload of
/// the configuration, unless the reload changes the rules.
struct HandlerLimit {
    handler: String,
    rules: Vec<TcpRule>,
    table: Mutex<ConnectionTable>,
    /// The first call that waits for room holds this. The others queue for it.
    line: tokio::sync::Mutex<()>,
    /// Wakes that call.
    changed: Notify,
}

impl HandlerLimit {
    fn new(handler: &str, rules: &[TcpRule]) -> Self {
        let limits = rules.iter().map(|rule| rule.max_connections).collect();
        Self {
            handler: handler.to_owned(),
            rules: rules.to_vec(),
            table: Mutex::new(ConnectionTable::new(limits)),
            line: tokio::sync::Mutex::default(),
            changed: Notify::new(),
        }
    }

    /// Says that the handler has reached a rule's limit, and what helps.
    fn explain_limit(&self, rule: usize) -> Option<String> {
        let (handler, rule) = (&self.handler, self.rules.get(rule)?);
        Some(format!(
            "{handler} needs more than {} connections to {}; raise the grant's max_connections \
             if the server allows it, or lower the concurrency",
            rule.max_connections,
            rule.server()
        ))
    }
}

impl TcpLimits {
    /// Registers a version of a handler. Returns `None` if it has no rules.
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

        let id = limit.table.lock().add_version();
        Some(VersionConnections { limit, id })
    }

    /// Closes the connections of all idle instances of the tenants that match. Those instances get
    /// no more messages.
    pub(crate) fn close_idle(&self, must_close: impl Fn(&str) -> bool) {
        for limit in self.0.lock().iter().filter_map(Weak::upgrade) {
            if must_close(tenant_of(&limit.handler)) {
                limit.table.lock().retire_idle();
            }
        }
    }

    /// Names the limit that the tenant's calls wait for now, if there is one.
    pub(crate) fn explain_wait(&self, tenant: &str) -> Option<String> {
        let all = self.0.lock();
        let mut own = all.iter().filter_map(Weak::upgrade);
        own.find_map(|limit| {
            let table = (tenant_of(&limit.handler) == tenant).then(|| limit.table.lock())?;
            limit.explain_limit(table.full_rule.or_else(|| table.waited_rule())?)
        })
    }
}

pub(crate) struct VersionConnections {
    limit: Arc<HandlerLimit>,
    id: u64,
}

impl VersionConnections {
    /// Waits until every rule has room for one more call. Cancel-safe.
    pub(crate) async fn admit(&self) -> AdmittedCall {
        let _first = self.limit.line.lock().await;
        let _waiting = WaitGuard(&self.limit);
        loop {
            // Created first, so that it also notices a change right after the attempt.
            let changed = pin!(self.limit.changed.notified());
            if self.limit.table.lock().try_admit(self.id) {
                return AdmittedCall { limit: self.limit.clone(), version: self.id };
            }
            changed.await;
        }
    }

    /// Counts a last call, in which an instance finishes its background work. It doesn't wait for
    /// room, because most instances have their connections already.
    pub(crate) fn admit_last_call(&self) -> AdmittedCall {
        self.limit.table.lock().add_call(self.id);
        AdmittedCall { limit: self.limit.clone(), version: self.id }
    }

    /// Registers a new instance, and begins its first call.
    pub(crate) fn add_instance(&self, call: &AbortSignal) -> Arc<InstanceConnections> {
        let id = self.limit.table.lock().add_instance(self.id, call.clone());
        Arc::new(InstanceConnections { limit: self.limit.clone(), id })
    }
}

impl Drop for VersionConnections {
    fn drop(&mut self) {
        self.limit.table.lock().remove_version(self.id);
        self.limit.changed.notify_waiters();
    }
}

struct WaitGuard<'a>(&'a HandlerLimit);

impl Drop for WaitGuard<'_> {
    fn drop(&mut self) {
        self.0.table.lock().full_rule = None;
    }
}

/// Counts a call towards the limits, until this is dropped.
pub(crate) struct AdmittedCall {
    limit: Arc<HandlerLimit>,
    version: u64,
}

impl Drop for AdmittedCall {
    fn drop(&mut self) {
        self.limit.table.lock().remove_call(self.version);
        self.limit.changed.notify_waiters();
    }
}

/// Dropping this closes the instance's connections.
pub(crate) struct InstanceConnections {
    limit: Arc<HandlerLimit>,
    id: u64,
}

impl InstanceConnections {
    /// Whether the instance may get another message. It may not if the host has closed its
    /// connections. Nor may it if, since it became idle, a call has failed in an instance that had
    /// connected, because its own connections may then be broken too.
    pub(crate) fn is_reusable(&self) -> bool {
        self.limit.table.lock().is_reusable(self.id)
    }

    /// Whether the instance holds connections that aren't needed: it has been idle for a while, and
    /// another instance has had a call since.
    pub(crate) fn is_surplus(&self) -> bool {
        self.limit.table.lock().is_surplus(self.id)
    }

    /// Begins another call. Returns false if the instance's connections are closed.
    pub(crate) fn begin_call(&self, call: &AbortSignal) -> bool {
        self.limit.table.lock().begin_call(self.id, call.clone())
    }

    pub(crate) fn begin_last_call(&self, call: &AbortSignal) {
        self.limit.table.lock().begin_last_call(self.id, call.clone());
    }

    /// Whether the instance has ever asked for a connection that a rule allows.
    pub(crate) fn has_connected(&self) -> bool {
        self.limit.table.lock().has_connected(self.id)
    }

    /// Ends the instance's call. From now on, the host may close its connections to make room for
    /// other calls.
    pub(crate) fn end_call(&self, end: CallEnd) {
        self.limit.table.lock().end_call(self.id, end);
    }

    /// Asks for a connection. Returns `None` if no rule matches the server.
    pub(crate) fn request(&self, host: &str, port: u16) -> Option<ConnectionPermit> {
        let (index, rule) = TcpRule::find(&self.limit.rules, host, port)?;
        let (sender, signal) = watch::channel(());
        let id = self.limit.table.lock().request(self.id, index, sender);
        let limit = self.limit.clone();
        Some(ConnectionPermit { rule: rule.clone(), signal, limit, instance: self.id, id })
    }

    /// Aborts the youngest call if several calls hold all of a rule's connections, and each of them
    /// waits for more.
    pub(crate) fn break_deadlocks(&self) {
        let table = self.limit.table.lock();
        for rule in 0..self.limit.rules.len() {
            if let Some(call) = table.find_deadlock(rule)
                && let Some(cause) = self.limit.explain_limit(rule)
            {
                call.abort(format!("the host aborted the call, because {cause}"));
            }
        }
    }
}

impl Drop for InstanceConnections {
    fn drop(&mut self) {
        self.limit.table.lock().remove_instance(self.id);
        self.limit.changed.notify_waiters();
    }
}

/// A request for one connection. It waits until its rule has room, and then counts towards the
/// rule's limit until it is dropped or revoked.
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
        self.limit.changed.notify_waiters();
    }
}

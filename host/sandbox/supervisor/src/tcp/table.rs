//! The connections of one handler's instances, and the requests that wait for one.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

use super::demand::Demand;

/// One for each rule.
pub(super) type Demands = Arc<Mutex<Vec<Demand>>>;

/// Identifies a rule by its index. Ids increase, so they also serve as timestamps.
pub(super) struct ConnectionTable {
    /// For each rule.
    max_connections: Vec<usize>,
    instances: BTreeMap<u64, Instance>,
    last_id: u64,
    /// When a connected instance last ended a call without an ack.
    last_failure: u64,
    /// Lets most calls skip the search for waiting requests.
    may_have_waiting: bool,
}

struct Instance {
    demands: Demands,
    /// `None` during a call.
    idle_since: Option<u64>,
    connections: Vec<Connection>,
    /// For each rule, the most connections and requests during this call.
    peaks: BTreeMap<usize, usize>,
    has_connected: bool,
    /// Whether the host has closed its connections. Such an instance is never called again.
    is_evicted: bool,
}

struct Connection {
    id: u64,
    rule: usize,
    /// False while the request waits.
    is_allowed: bool,
    /// Changes when the connection is allowed. Dropping it closes the connection.
    signal: watch::Sender<()>,
}

impl Instance {
    fn count_allowed(&self, rule: usize) -> usize {
        self.connections.iter().filter(|it| it.rule == rule && it.is_allowed).count()
    }

    fn first_waiting(&self, rule: usize) -> Option<u64> {
        self.connections.iter().find(|it| it.rule == rule && !it.is_allowed).map(|it| it.id)
    }

    fn record_demand(&mut self) {
        for (rule, demand) in self.demands.lock().iter_mut().enumerate() {
            let count = self.connections.iter().filter(|it| it.rule == rule).count();
            let peak = self.peaks.entry(rule).or_default();
            *peak = count.max(*peak);
            demand.record(count);
        }
    }

    fn evict(&mut self) {
        self.is_evicted |= !self.connections.is_empty();
        self.connections.clear();
    }
}

impl ConnectionTable {
    pub(super) fn new(max_connections: Vec<usize>) -> Self {
        Self {
            max_connections,
            instances: BTreeMap::new(),
            last_id: 0,
            last_failure: 0,
            may_have_waiting: false,
        }
    }

    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub(super) fn add_instance(&mut self, demands: Demands) -> u64 {
        let id = self.next_id();
        let instance = Instance {
            demands,
            idle_since: None,
            connections: Vec::new(),
            peaks: BTreeMap::new(),
            has_connected: false,
            is_evicted: false,
        };
        self.instances.insert(id, instance);
        id
    }

    pub(super) fn remove_instance(&mut self, instance: u64) {
        self.instances.remove(&instance);
        self.allow_waiting();
    }

    pub(super) fn try_reuse(&mut self, instance: u64, is_retry: bool) -> bool {
        let Some(instance) = self.instances.get_mut(&instance) else { return false };
        if instance.is_evicted {
            return false;
        }

        // A server's restart breaks the connections of all idle instances. One message must not
        // spend its deliveries on them.
        let was_idle_at_failure = instance.idle_since.is_some_and(|it| it < self.last_failure);
        if is_retry && instance.has_connected && was_idle_at_failure {
            return false;
        }

        instance.idle_since = None;
        instance.record_demand();
        self.allow_waiting();
        true
    }

    pub(super) fn has_connected(&self, instance: u64) -> bool {
        self.instances.get(&instance).is_some_and(|it| it.has_connected)
    }

    pub(super) fn end_call(&mut self, instance: u64, is_ack: bool) {
        let now = self.next_id();
        let Some(instance) = self.instances.get_mut(&instance) else { return };
        for (rule, demand) in instance.demands.lock().iter_mut().enumerate() {
            demand.end_call(instance.peaks.remove(&rule).unwrap_or(0), is_ack);
        }

        if !is_ack && instance.has_connected {
            self.last_failure = now;
        }
        instance.idle_since = Some(now);
        self.allow_waiting();
    }

    /// Adds a request for a connection, and returns its id.
    pub(super) fn request(&mut self, instance: u64, rule: usize, signal: watch::Sender<()>) -> u64 {
        let id = self.next_id();
        if let Some(instance) = self.instances.get_mut(&instance) {
            instance.has_connected = true;
            instance.connections.push(Connection { id, rule, is_allowed: false, signal });
            instance.record_demand();
            self.may_have_waiting = true;
        }
        self.allow_waiting();
        id
    }

    pub(super) fn close(&mut self, instance: u64, connection: u64) {
        if let Some(instance) = self.instances.get_mut(&instance) {
            instance.connections.retain(|it| it.id != connection);
        }
        self.allow_waiting();
    }

    pub(super) fn close_idle(&mut self) {
        let idle = self.instances.values_mut().filter(|it| it.idle_since.is_some());
        idle.for_each(Instance::evict);
    }

    fn allow_waiting(&mut self) {
        if !self.may_have_waiting {
            return;
        }

        for (rule, max) in self.max_connections.clone().into_iter().enumerate() {
            while let Some(id) = self.next_request(rule, max) {
                self.make_room(rule, max);
                let mut all = self.instances.values_mut().flat_map(|it| &mut it.connections);
                if let Some(connection) = all.find(|it| it.id == id) {
                    connection.is_allowed = true;
                    connection.signal.send_replace(());
                }
            }
        }

        let mut all = self.instances.values().flat_map(|it| &it.connections);
        self.may_have_waiting = all.any(|it| !it.is_allowed);
    }

    /// Chooses the oldest request that can't cause a deadlock, as in the banker's algorithm: the
    /// instance with the most connections must still be able to get all that it needs.
    ///
    /// An instance that already has all it needs will finish, so its connections count as available.
    /// Otherwise a busy version would starve a new one.
    fn next_request(&self, rule: usize, max: usize) -> Option<u64> {
        let (mut in_use, mut soon_free) = (0_usize, 0_usize);
        let (mut max_held, mut max_needed) = (0_usize, 0_usize);
        let mut waiting = Vec::new();
        for instance in self.instances.values().filter(|it| it.idle_since.is_none()) {
            let held = instance.count_allowed(rule);
            let needed = instance.demands.lock().get(rule)?.max_needed();
            in_use += held;
            if let Some(id) = instance.first_waiting(rule) {
                max_needed = max_needed.max(needed);
                waiting.push((id, held));
            } else if held >= needed {
                soon_free += held;
                continue;
            }
            max_held = max_held.max(held);
        }

        let free_after_request = max.checked_sub(in_use + 1)?;
        if max_held + free_after_request + soon_free < max_needed {
            waiting.retain(|(_, held)| *held == max_held);
        }
        waiting.into_iter().map(|(id, _)| id).min()
    }

    /// At the limit, closes the connections of the instance that was idle longest.
    fn make_room(&mut self, rule: usize, max: usize) {
        let total: usize = self.instances.values().map(|it| it.count_allowed(rule)).sum();
        if total < max {
            return;
        }

        let idle = self.instances.values_mut().filter(|it| it.idle_since.is_some());
        let connected = idle.filter(|it| it.count_allowed(rule) > 0);
        if let Some(instance) = connected.min_by_key(|it| it.idle_since) {
            instance.evict();
        }
    }
}

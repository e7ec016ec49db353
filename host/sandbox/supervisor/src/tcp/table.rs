//! Counts the TCP connections of one handler's instances, and the requests that wait for one. Each
//! rule of the handler's `grants.tcp` has a limit.
//!
//! An instance keeps its connections between calls. To make room, the table *retires* an idle
//! instance: it closes the connections, and the instance gets no more messages. It avoids that if
//! the instance has *due work*, such as a timer that fires soon. That work would have to reconnect
//! in the instance's last call, and some clients never do.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use crate::abort::AbortSignal;

/// The first estimate of how many connections a new instance opens. It applies until a call of the
/// version has ended and shown the real number. It is three, because MongoDB's clients open that
/// many.
const FIRST_COUNT: usize = 3;
/// An idle instance with connections ends after this time, unless it is the most recently used one.
pub(super) const MAX_SURPLUS_TIME: Duration = Duration::from_secs(10);

/// How a call has left its instance.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallEnd {
    /// It has acknowledged or rejected its message.
    Done,
    /// Like `Done`, but the instance has due work, which closing its connections would cut off.
    WithDueWork,
    /// The instance gets no more messages, only its last call.
    Spent,
    /// It has deferred its message, or failed. A broken connection may be the cause.
    Failed,
}

/// The connections of one handler. A rule is identified by its index. Versions, instances and
/// connections get ids from one counter, so the ids also serve as timestamps.
pub(super) struct ConnectionTable {
    /// The limit of each rule.
    max_connections: Vec<usize>,
    versions: BTreeMap<u64, Version>,
    instances: BTreeMap<u64, Instance>,
    last_id: u64,
    /// The timestamp of the last call that ended with [`CallEnd::Failed`] in an instance that had
    /// connected.
    last_failure: u64,
    /// Lets most calls skip the search for waiting requests.
    may_have_waiting: bool,
    /// The rule that keeps the next call from starting.
    pub(super) full_rule: Option<usize>,
}

struct Version {
    /// Its calls that were admitted, and haven't ended.
    calls: usize,
    /// For each rule, the number of connections that a new instance is expected to need. It comes
    /// from the instance that most recently ended a call.
    new_instance: Vec<usize>,
}

struct Instance {
    version: u64,
    state: State,
    connections: Vec<ConnectionEntry>,
    /// For each rule, the most connections and requests that it had during this call.
    peaks: BTreeMap<usize, usize>,
    is_in_first_call: bool,
    has_connected: bool,
    has_due_work: bool,
    /// Whether it gets no more messages.
    is_spent: bool,
}

enum State {
    Running(AbortSignal),
    Idle {
        id: u64,
        since: Instant,
    },
    /// The host has closed its connections. Such an instance gets only its last call.
    Retired,
}

struct ConnectionEntry {
    id: u64,
    rule: usize,
    /// False while the request waits.
    is_allowed: bool,
    /// Changes when the connection is allowed. Dropping it closes the connection.
    signal: watch::Sender<()>,
}

impl Instance {
    /// Includes the requests that wait.
    fn count(&self, rule: usize) -> usize {
        self.connections.iter().filter(|it| it.rule == rule).count()
    }

    fn count_allowed(&self, rule: usize) -> usize {
        self.connections.iter().filter(|it| it.rule == rule && it.is_allowed).count()
    }

    fn running_call(&self) -> Option<&AbortSignal> {
        if let State::Running(call) = &self.state { Some(call) } else { None }
    }

    fn idle_id(&self) -> Option<u64> {
        if let State::Idle { id, .. } = self.state { Some(id) } else { None }
    }

    /// Closes the instance's connections, so that it gets no more messages. Does nothing to an
    /// instance without connections.
    fn retire(&mut self) {
        if !self.connections.is_empty() {
            self.state = State::Retired;
            self.connections.clear();
        }
    }
}

/// Versions and their calls.
impl ConnectionTable {
    pub(super) fn new(max_connections: Vec<usize>) -> Self {
        Self {
            max_connections,
            versions: BTreeMap::new(),
            instances: BTreeMap::new(),
            last_id: 0,
            last_failure: 0,
            may_have_waiting: false,
            full_rule: None,
        }
    }

    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub(super) fn add_version(&mut self) -> u64 {
        let id = self.next_id();
        let new_instance = vec![FIRST_COUNT; self.max_connections.len()];
        self.versions.insert(id, Version { calls: 0, new_instance });
        id
    }

    pub(super) fn remove_version(&mut self, version: u64) {
        self.versions.remove(&version);
    }

    /// Decides whether a call may start, and counts it if so. It may start if no other call runs,
    /// if its version has an idle instance, or if every rule has room for a new instance.
    /// Otherwise, this sets [`Self::full_rule`].
    pub(super) fn try_admit(&mut self, version: u64) -> bool {
        let calls = self.versions.get(&version).map_or(0, |it| it.calls);
        let is_only_call = self.versions.values().all(|it| it.calls == 0);

        self.full_rule = None;
        if !is_only_call && calls >= self.usable_instances(version).count() {
            let mut limits = self.max_connections.iter().enumerate();
            self.full_rule = limits.position(|(rule, max)| self.with_call_of(version, rule) > *max);
        }
        if self.full_rule.is_none() {
            self.add_call(version);
        }
        self.full_rule.is_none()
    }

    pub(super) fn add_call(&mut self, version: u64) {
        self.versions.entry(version).and_modify(|it| it.calls += 1);
    }

    pub(super) fn remove_call(&mut self, version: u64) {
        self.versions.entry(version).and_modify(|it| it.calls -= 1);
    }

    fn usable_instances(&self, version: u64) -> impl Iterator<Item = &Instance> {
        let own = self.instances.values().filter(move |it| it.version == version);
        own.filter(|it| it.running_call().is_some() || self.takes_messages(it))
    }

    /// Estimates the connections that all versions need for a rule, if the version `asker` starts
    /// one more call. Leaves out the idle instances of other versions that have no due work,
    /// because they can be retired without a loss.
    fn with_call_of(&self, asker: u64, rule: usize) -> usize {
        let of_version = |(&id, version): (&u64, &Version)| {
            let new_instance = version.new_instance.get(rule).copied().unwrap_or(1);
            let (mut calls, mut connections) = (version.calls + usize::from(id == asker), 0);

            let stays =
                |it: &&Instance| id == asker || it.running_call().is_some() || it.has_due_work;
            for instance in self.usable_instances(id).filter(stays) {
                let count = instance.count(rule);
                let may_need_more = instance.is_in_first_call || count == 0;
                connections += if may_need_more { count.max(new_instance) } else { count };
                calls = calls.saturating_sub(1);
            }
            connections + calls * new_instance
        };
        self.versions.iter().map(of_version).sum()
    }
}

/// Instances.
impl ConnectionTable {
    pub(super) fn add_instance(&mut self, version: u64, call: AbortSignal) -> u64 {
        let id = self.next_id();
        let instance = Instance {
            version,
            state: State::Running(call),
            connections: Vec::new(),
            peaks: BTreeMap::new(),
            is_in_first_call: true,
            has_connected: false,
            has_due_work: false,
            is_spent: false,
        };
        self.instances.insert(id, instance);
        id
    }

    pub(super) fn remove_instance(&mut self, instance: u64) {
        self.instances.remove(&instance);
        self.allow_waiting();
    }

    /// Whether the instance is idle and may get another message.
    ///
    /// A server's failover breaks the connections of all idle instances, and each of them would
    /// fail one message. So when a call fails in an instance that has connected, all instances that
    /// have connected and are idle at that time get no more messages.
    pub(super) fn is_reusable(&self, instance: u64) -> bool {
        self.instances.get(&instance).is_some_and(|instance| self.takes_messages(instance))
    }

    fn takes_messages(&self, instance: &Instance) -> bool {
        !instance.is_spent
            && instance
                .idle_id()
                .is_some_and(|id| !instance.has_connected || id > self.last_failure)
    }

    /// Whether the instance is left over from a burst: it has been idle for a while, and another
    /// one was used since. Its connections then only take room from the server's other clients.
    pub(super) fn is_surplus(&self, instance: u64) -> bool {
        let Some(instance) = self.instances.get(&instance) else { return false };
        let State::Idle { id, since } = instance.state else { return false };
        !instance.connections.is_empty()
            && since.elapsed() >= MAX_SURPLUS_TIME
            && self.instances.values().any(|other| other.idle_id() > Some(id))
    }

    /// Begins another call of an idle instance. Returns false if the instance is retired.
    pub(super) fn begin_call(&mut self, instance: u64, call: AbortSignal) -> bool {
        let is_idle = self.instances.get(&instance).is_some_and(|it| it.idle_id().is_some());
        if is_idle {
            self.begin_last_call(instance, call);
        }
        is_idle
    }

    /// Like [`Self::begin_call`], but also for a retired instance, which may connect again.
    pub(super) fn begin_last_call(&mut self, instance: u64, call: AbortSignal) {
        let Some(instance) = self.instances.get_mut(&instance) else { return };
        instance.state = State::Running(call);
        self.may_have_waiting |= instance.connections.iter().any(|it| !it.is_allowed);
        self.allow_waiting();
    }

    pub(super) fn has_connected(&self, instance: u64) -> bool {
        self.instances.get(&instance).is_some_and(|it| it.has_connected)
    }

    pub(super) fn end_call(&mut self, id: u64, end: CallEnd) {
        let now = self.next_id();
        // An instance is in the way if it has far more connections than the others while calls wait.
        let is_in_the_way = self.full_rule.is_some_and(|rule| self.has_far_more(id, rule));
        let Some(instance) = self.instances.get_mut(&id) else { return };

        let peaks = std::mem::take(&mut instance.peaks);
        if !is_in_the_way && let Some(version) = self.versions.get_mut(&instance.version) {
            for (rule, count) in version.new_instance.iter_mut().enumerate() {
                *count = instance.count(rule).max(peaks.get(&rule).copied().unwrap_or(1));
            }
        }

        if end == CallEnd::Failed && instance.has_connected {
            self.last_failure = now;
        }
        instance.has_due_work = end == CallEnd::WithDueWork;
        instance.is_in_first_call = false;
        instance.state = State::Idle { id: now, since: Instant::now() };
        instance.is_spent = is_in_the_way || end == CallEnd::Spent;
        // An instance with due work isn't retired, because its last call needs the connections.
        if is_in_the_way && !instance.has_due_work {
            instance.retire();
        }
        self.allow_waiting();
    }

    /// Whether the instance has more than twice the connections of another one. That happens after
    /// one unusual message, because a client's pool keeps every connection that it has opened.
    fn has_far_more(&self, instance: u64, rule: usize) -> bool {
        let Some(instance) = self.instances.get(&instance) else { return false };
        let others = self.usable_instances(instance.version).filter(|it| !it.is_in_first_call);
        let fewest = others.map(|it| it.count(rule)).filter(|count| *count > 0).min();
        fewest.is_some_and(|fewest| instance.count(rule) > 2 * fewest)
    }

    pub(super) fn retire_idle(&mut self) {
        self.instances.values_mut().filter(|it| it.idle_id().is_some()).for_each(Instance::retire);
    }
}

/// Connections.
impl ConnectionTable {
    /// Adds a request for a connection, and returns its id.
    pub(super) fn request(&mut self, instance: u64, rule: usize, signal: watch::Sender<()>) -> u64 {
        let id = self.next_id();
        if let Some(instance) = self.instances.get_mut(&instance) {
            instance.has_connected = true;
            instance.connections.push(ConnectionEntry { id, rule, is_allowed: false, signal });
            let count = instance.count(rule);
            instance.peaks.entry(rule).and_modify(|it| *it = count.max(*it)).or_insert(count);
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

    /// A rule for which a running call waits.
    pub(super) fn waited_rule(&self) -> Option<usize> {
        let running = self.instances.values().filter(|it| it.running_call().is_some());
        running.flat_map(|it| &it.connections).find(|it| !it.is_allowed).map(|it| it.rule)
    }

    /// Looks for a deadlock: several calls hold this rule's connections, and all of them wait for
    /// more. Returns the youngest of them, which the caller should abort. Returns `None` if one of
    /// them is aborted already.
    pub(super) fn find_deadlock(&self, rule: usize) -> Option<AbortSignal> {
        let mut calls = Vec::new();
        for instance in self.instances.values().filter(|it| it.count_allowed(rule) > 0) {
            let is_waiting = instance.connections.iter().any(|it| !it.is_allowed);
            calls.push(instance.running_call().filter(|call| is_waiting && !call.is_aborted())?);
        }
        self.waited_rule().filter(|waited| *waited == rule)?;
        let youngest = calls.iter().max_by_key(|call| call.start_order())?;
        (calls.len() > 1).then(|| AbortSignal::clone(youngest))
    }

    /// Allows waiting requests as far as their rules have room. The oldest call goes first, so that
    /// one call gets all the connections that it needs, instead of every call getting a few.
    fn allow_waiting(&mut self) {
        if !std::mem::take(&mut self.may_have_waiting) {
            return;
        }

        let mut waiting = Vec::new();
        for (&id, instance) in &self.instances {
            let Some(call) = instance.running_call() else { continue };
            let requests = instance.connections.iter().filter(|it| !it.is_allowed);
            waiting.extend(requests.map(|it| (call.start_order(), it.id, id, it.rule)));
        }
        waiting.sort_unstable();

        let mut full_rules = Vec::new();
        for (_, id, instance, rule) in waiting {
            if full_rules.contains(&rule) || !self.make_room(rule) {
                self.may_have_waiting = true;
                full_rules.push(rule);
                full_rules.dedup();
            } else if let Some(instance) = self.instances.get_mut(&instance)
                && let Some(connection) = instance.connections.iter_mut().find(|it| it.id == id)
            {
                connection.is_allowed = true;
                connection.signal.send_replace(());
            }
        }
    }

    /// Returns whether the rule has room for one more connection. At the limit, it makes room by
    /// retiring the idle instance with the most connections, if possible one without due work.
    fn make_room(&mut self, rule: usize) -> bool {
        let total: usize = self.instances.values().map(|it| it.count_allowed(rule)).sum();
        if self.max_connections.get(rule).is_some_and(|max| total < *max) {
            return true;
        }

        let idle = self.instances.values_mut().filter(|it| it.idle_id().is_some());
        let connected = idle.filter(|it| it.count_allowed(rule) > 0);
        let largest = connected
            .min_by_key(|it| (it.has_due_work, Reverse(it.count_allowed(rule)), it.idle_id()));
        largest.map(Instance::retire).is_some()
    }
}

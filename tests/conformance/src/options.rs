//! The host settings that a conformance case can choose, and the configuration file that they
//! produce.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::batch::BatchSettings;
use pumphouse_contract::ports::KeyStore;
use pumphouse_contract::routing::BindingStates;
use pumphouse_contract::{Backoff, Jitter, LeaseBudget, OnFault};
use pumphouse_pump::SharedLimit;

use crate::backend::Role;
use crate::configuration::Dispatch;
use crate::fixture::Queues;
use crate::recorder::{Calls, Script};
use crate::shared::Guest;
use crate::wrappers::BacklogFaults;

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// The lease of most cases, longer than any step takes on a busy machine.
const LONG_LEASE: LeaseBudget = LeaseBudget {
    deadline: ms(10_000),
    margin: ms(20_000),
    settle_timeout: ms(10_000),
    settle_tries: 3,
};

/// A lease of five seconds, for cases that wait until it expires. A shorter one leaves a server
/// that has just started too little time to answer a settlement.
const SHORT_LEASE: LeaseBudget = LeaseBudget {
    deadline: ms(300),
    margin: ms(4_700),
    settle_timeout: ms(2_300),
    settle_tries: 2,
};

/// One handler of a subscription that has several: an entry of `handlers` in the configuration.
#[derive(Clone, Copy)]
pub(crate) struct Binding {
    /// The handler's name without its tenant.
    pub(crate) name: &'static str,
    /// Selects which part of a `by-role` command this handler runs. That command has a separate
    /// instruction for each role.
    pub(crate) role: &'static str,
    /// The condition that a message must meet, as the TOML inside `when = { … }`.
    pub(crate) when: Option<&'static str>,
}

impl Binding {
    /// A handler that gets every message, and whose role is its name.
    pub(crate) const fn new(name: &'static str) -> Self {
        Self { name, role: name, when: None }
    }

    fn to_toml(self) -> String {
        let when = self.when.map(|keys| format!(", when = {{ {keys} }}")).unwrap_or_default();
        format!("{{ handler = 'test/{}'{when} }}", self.name)
    }
}

/// The header that names a message's tenant, in a shared subscription.
pub(crate) const TENANT_HEADER: &str = "customer";
pub(crate) const PLAN: &str = "basic";

/// Makes the subscription shared, and signs its tenants up for a plan.
#[derive(Clone)]
pub(crate) struct Plan {
    pub(crate) tenants: &'static [&'static str],
    /// One of the tenants, which starts paused.
    pub(crate) paused: Option<&'static str>,
    /// `limits.backlog.messages`.
    pub(crate) max_backlog: usize,
    pub(crate) faults: Arc<BacklogFaults>,
}

/// The host settings that a case can change.
#[derive(Clone)]
pub(crate) struct HostOptions {
    /// The subscription's `handlers`. If this is empty, it has a single `handler`, which is named
    /// after the subscription.
    pub(crate) bindings: Vec<Binding>,
    pub(crate) plan: Option<Plan>,
    /// The value of `unmatched`, which says what happens to a message that matches no handler.
    pub(crate) unmatched: Option<&'static str>,
    /// The value of `batch`. With batches, the trial's concurrency counts batches instead of
    /// messages.
    pub(crate) batch: Option<BatchSettings>,
    /// `max_deliveries`; -1 means no limit.
    pub(crate) budget: i64,
    pub(crate) backoff: Backoff,
    pub(crate) window: Option<Duration>,
    pub(crate) on_fault: OnFault,
    /// `None` for `"discard"`.
    pub(crate) dead_letter: Option<Role>,
    pub(crate) invalid_message: Option<Role>,
    /// The handler's `grants.publish`: the name and the queue of each destination.
    pub(crate) publishes_to: Vec<(&'static str, Role)>,
    /// The queue to receive from. For any queue but the source, the host gets `reads_dead_letters`,
    /// so the messages keep the delivery counts in their metadata (C-7).
    pub(crate) reads: Role,
    pub(crate) short_lease: bool,
    /// Whether the first response with messages is lost.
    pub(crate) loses_first_response: bool,
    /// The header that identifies duplicates, if the host deduplicates.
    pub(crate) deduplicate_by: Option<&'static str>,
    /// The store that records handled messages and calls in progress. The default is a new store in
    /// memory.
    pub(crate) state: Option<Arc<dyn KeyStore>>,
    /// The store that records which handlers are done with a message. The default is a new store in
    /// memory.
    pub(crate) binding_states: Option<Arc<dyn BindingStates>>,
    /// If set, the host has a second subscription, `neighbour`, with this source. That subscription
    /// is paused and has no destinations.
    pub(crate) neighbour: Option<Role>,
    /// The number of further subscriptions, which wait for messages from the queue
    /// [`Role::Missing`].
    pub(crate) idle_subscriptions: usize,
    /// Limits on concurrent calls that this host shares with other hosts.
    pub(crate) limits: Vec<Arc<SharedLimit>>,
    /// Replaces the trial's choice between sequential and concurrent calls.
    pub(crate) dispatch: Option<Dispatch>,
    pub(crate) is_paused: bool,
    pub(crate) guest: Guest,
    /// If set, the test handler gets its commands from this function instead of the messages'
    /// bodies.
    pub(crate) script: Option<Script>,
    /// Records the calls. Several hosts can share one recorder.
    pub(crate) calls: Arc<Calls>,
}

impl Default for HostOptions {
    /// No delivery limit, no backoff, both destinations.
    fn default() -> Self {
        Self {
            bindings: Vec::new(),
            plan: None,
            unmatched: None,
            batch: None,
            budget: -1,
            backoff: Backoff { base: Duration::ZERO, max: ms(60_000), jitter: Jitter::None },
            window: None,
            on_fault: OnFault::Defer,
            dead_letter: Some(Role::DeadLetter),
            invalid_message: Some(Role::Invalid),
            publishes_to: Vec::new(),
            reads: Role::Source,
            short_lease: false,
            loses_first_response: false,
            deduplicate_by: None,
            state: None,
            binding_states: None,
            neighbour: None,
            idle_subscriptions: 0,
            limits: Vec::new(),
            dispatch: None,
            is_paused: false,
            guest: Guest::Scripted,
            script: None,
            calls: Arc::default(),
        }
    }
}

impl HostOptions {
    pub(crate) fn budget(budget: i64) -> Self {
        Self { budget, ..Self::default() }
    }

    pub(crate) fn with_backoff(mut self, base: Duration) -> Self {
        self.backoff.base = base;
        self
    }

    pub(crate) fn lease(&self) -> LeaseBudget {
        if self.short_lease { SHORT_LEASE } else { LONG_LEASE }
    }

    /// The text of the configuration file.
    pub(crate) fn to_toml(&self, queues: &Queues) -> String {
        let backend = queues.fixture.backend();
        let name = queues.subscription(self.reads);
        let batch_size = self.batch.map_or(1, |batch| batch.size);

        let mut lines = vec![
            "[host]\nadmin.listen = 'off'\nshutdown_timeout = '20s'".to_owned(),
            format!("[{}]", backend.broker().info().key),
            backend.section_keys(),
            self.handler_sections(queues),
            format!("[subscriptions.{name}]"),
            backend.source_keys(&queues.names, self.reads),
            self.handler_key(&name),
            format!(
                "concurrency = {}",
                self.dispatch.unwrap_or(queues.fixture.dispatch()).concurrency() * batch_size
            ),
            format!("paused = {}", self.is_paused),
            format!("reads_dead_letters = {}", self.reads != Role::Source),
        ];
        lines.extend(self.unmatched.map(|action| format!("unmatched = '{action}'")));
        lines.extend(self.batch.map(|BatchSettings { size, wait }| {
            format!("batch = {{ size = {size}, wait = '{}ms' }}", wait.as_millis())
        }));
        lines.extend(self.policy_keys());
        for (key, role) in
            [("dead_letter", self.dead_letter), ("invalid_message", self.invalid_message)]
        {
            lines.extend(
                role.map(|role| format!("{key} = {}", backend.sink_value(&queues.queue(role)))),
            );
        }
        if self.dead_letter.is_none() {
            lines.push("dead_letter = 'discard'".to_owned());
        }
        lines.extend(self.deduplicate_by.map(|name| format!("deduplicate.key = 'header:{name}'")));

        if let Some(role) = self.neighbour {
            lines
                .push(format!("[subscriptions.neighbour]\nhandler = 'test/{name}'\npaused = true"));
            lines.push(backend.source_keys(&queues.names, role));
        }
        for number in 0..self.idle_subscriptions {
            lines.push(format!("[subscriptions.idle-{number}]\nhandler = 'test/{name}'"));
            lines.push(backend.source_keys(&queues.names, Role::Missing));
        }
        lines.join("\n")
    }

    fn handler_key(&self, subscription: &str) -> String {
        if self.plan.is_some() {
            return format!("tenant = 'header:{TENANT_HEADER}'\nhandler = 'events'");
        }
        if self.bindings.is_empty() {
            return format!("handler = 'test/{subscription}'");
        }
        let entries: Vec<_> = self.bindings.iter().copied().map(Binding::to_toml).collect();
        format!("handlers = [{}]", entries.join(", "))
    }

    fn handler_sections(&self, queues: &Queues) -> String {
        if let Some(Plan { max_backlog, .. }) = &self.plan {
            let component = self.guest.component();
            return format!(
                "[plans.{PLAN}]\nlimits.backlog.messages = {max_backlog}\n\
                [plans.{PLAN}.handlers.events]\n\
                component = {component:?}\nlimits.deadline = '60s'\n{}",
                self.publish_keys(queues)
            );
        }
        if self.bindings.is_empty() {
            return self.handler_section(queues, &queues.subscription(self.reads));
        }
        let sections = self.bindings.iter().map(|Binding { name, role, .. }| {
            format!("{}\ngrants.settings.ROLE = '{role}'", self.handler_section(queues, name))
        });
        sections.collect::<Vec<_>>().join("\n")
    }

    fn handler_section(&self, queues: &Queues, name: &str) -> String {
        // A source may compute its lease as the deadline plus a margin of ten seconds, so a short
        // lease needs a tiny deadline. The deadlines of several handlers add up, so they split the
        // 20 s.
        let deadline = if self.short_lease { 1 } else { 20_000 / self.bindings.len().max(1) };
        let lines = [
            format!("[tenants.test.handlers.{name}]"),
            format!("component = {:?}", self.guest.component()),
            format!("limits.deadline = '{deadline}ms'"),
            "grants.settings.greeting = 'Hello'".to_owned(),
            self.publish_keys(queues),
        ];
        lines.join("\n")
    }

    fn publish_keys(&self, queues: &Queues) -> String {
        let lines = self.publishes_to.iter().map(|(name, role)| {
            let value = queues.fixture.backend().publish_value(&queues.queue(*role));
            format!("grants.publish.{name} = {value}")
        });
        lines.collect::<Vec<_>>().join("\n")
    }

    fn policy_keys(&self) -> Vec<String> {
        let Backoff { base, max, jitter } = self.backoff;
        let on_fault = if self.on_fault == OnFault::Reject { "reject" } else { "defer" };
        let mut lines = vec![
            format!("max_deliveries = {}", self.budget),
            format!("on_fault = '{on_fault}'"),
            format!("retry.backoff = '{}ms'", base.as_millis()),
            format!("retry.max_backoff = '{}ms'", max.as_millis()),
            format!("retry.jitter = '{jitter:?}'").to_lowercase(),
        ];
        lines
            .extend(self.window.map(|window| format!("retry.window = '{}ms'", window.as_millis())));
        lines
    }
}

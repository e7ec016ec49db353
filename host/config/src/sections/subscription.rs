//! `[subscriptions.<subscription>]`.

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_broker_common::{Endpoint, SinkConfig, SourceConfig};
use pumphouse_contract::batch::{BatchSettings, MAX_BATCH_SIZE};
use pumphouse_contract::concurrency::START;
use pumphouse_contract::ports::Ordering;
use pumphouse_contract::routing::{Unmatched, all_handlers};
use pumphouse_contract::settings::{DeduplicationKey, Rate};
use pumphouse_contract::{
    Backoff, Budget, FaultKind, Jitter, LeaseBudget, OnFault, Policy, text_error,
};
use pumphouse_reader::join;
use pumphouse_reader::parser::{as_integer, boolean, duration, integer, one_of, rate, string};
use pumphouse_reader::units::{DAY, MILLISECOND, SECOND};
use pumphouse_reader::{Parser, Table};

use super::binding::{Binding, publish_grants};
use super::condition::reject_misplaced_condition;
use super::connection::BrokerSection;
use super::plan::Plan;
use super::shared::Route;
use super::tenant::HandlerConfig;
use super::{endpoint, native, store_queue};

/// The key of the broker's own dead-letter policy.
pub(crate) const NATIVE: &str = "native";

/// By default, `concurrency` has room for this many batches: some run while others fill.
const DEFAULT_BATCHES: usize = 4;
const DEFAULT_BATCH_WAIT: Duration = Duration::from_millis(100);
/// How many messages a shared subscription moves concurrently. They share their transactions.
const MOVE_CONCURRENCY: usize = 512;
/// The part of a lease for moving a message to its tenant's backlog.
pub const MOVE_DEADLINE: Duration = Duration::from_secs(20);

/// `[subscriptions.<subscription>]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscription {
    /// Its name.
    pub name: String,
    /// The tenant of its handlers.
    pub tenant: String,
    /// Where its messages come from.
    pub source: SourceConfig,
    /// `handler` or `handlers`, in the order in which they get a message. There is at least one.
    pub bindings: Vec<Binding>,
    /// What happens to a message that no handler gets.
    pub unmatched: Unmatched,
    /// Maximum number of messages that are handled concurrently.
    pub concurrency: usize,
    /// Whether that number is only the first, because the file has neither it nor `batch` (C-22).
    pub finds_concurrency: bool,
    /// How messages are grouped into calls. `None` if each message has a separate call.
    pub batch: Option<BatchSettings>,
    /// How much longer the leases of its messages are because of `batch`. Zero if the source can
    /// extend leases (B-8).
    pub(crate) lease_for_batches: Duration,
    /// The rate limit for this subscription alone. Its tenant's limit applies too.
    pub messages_rate: Option<Rate>,
    /// Whether it starts paused.
    pub paused: bool,
    /// Whether its tenant may publish to its source through the admin API.
    pub allow_test_messages: bool,
    /// `max_deliveries`, `retry` and `on_fault`.
    pub policy: Policy,
    /// The destination of rejected messages, by default a queue in the host's store. `None` for
    /// `"discard"`.
    pub dead_letter: Option<SinkConfig>,
    /// The destination of messages that are rejected as `unacceptable`.
    pub invalid_message: Option<SinkConfig>,
    /// How duplicates are recognized and skipped. `None` if they are handled like other messages.
    pub deduplicate: Option<Deduplicate>,
    /// Whether the source contains dead letters. The handler then gets the delivery count that is
    /// stored in each dead letter, instead of the broker's count (C-7). True if the key is set, or
    /// if the source is some subscription's `dead_letter` or `invalid_message`.
    pub reads_dead_letters: bool,
    /// The delivery guarantee that the file demands. Loading fails if the subscription can't give
    /// it.
    pub semantics: Option<Semantics>,
    /// The order of messages that the file demands. Loading fails if the source can't give it.
    pub ordering: Option<Ordering>,
    /// Set if `tenant` is. This subscription then only moves messages, and belongs to
    /// [`ALL_TENANTS`](pumphouse_contract::names::ALL_TENANTS).
    pub shared: Option<Box<Shared>>,
}

/// What a shared subscription has in addition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shared {
    /// Where each message goes.
    pub route: Route,
    /// The subscription that each tenant gets, apart from the names. It reads the tenant's backlog.
    pub per_tenant: Subscription,
}

impl Subscription {
    /// Reads one subscription. `None` if its source is missing or wrong.
    pub(super) fn read(
        name: &str,
        table: &Table<'_>,
        sections: &[BrokerSection<'_>],
        handlers: &BTreeMap<String, HandlerConfig>,
        plans: &BTreeMap<String, Plan>,
    ) -> Option<Self> {
        let source = endpoint::read_source(table, sections);
        let Some(route) = Route::read(table, plans) else {
            let bindings = Binding::read_all(table, handlers);
            return Self::read_rest(name, table, sections, source, bindings);
        };
        Some(Self::read_rest(name, table, sections, source, vec![route.binding()])?.share(route))
    }

    /// Divides the keys between the step that moves messages, and each tenant's subscription.
    fn share(self, route: Route) -> Self {
        let per_tenant = Self {
            source: store_queue::backlog(&self.name, &self.source),
            dead_letter: None, // set when the tenant is known
            invalid_message: None,
            paused: false,
            reads_dead_letters: false,
            ordering: None,
            ..self.clone()
        };
        Self {
            concurrency: MOVE_CONCURRENCY,
            finds_concurrency: false,
            batch: None,
            messages_rate: None,
            policy: Policy { budget: Budget::Unlimited, ..Policy::default() },
            deduplicate: None,
            semantics: self.semantics.and(Some(Semantics::AtLeastOnce)),
            shared: Some(Box::new(Shared { route, per_tenant })),
            ..self
        }
    }

    fn read_rest(
        name: &str,
        table: &Table<'_>,
        sections: &[BrokerSection<'_>],
        mut source: Option<SourceConfig>,
        bindings: Vec<Binding>,
    ) -> Option<Self> {
        let tenant = bindings.first().and_then(|first| first.handler.split('/').next());
        let tenant = tenant.unwrap_or_default().to_owned();
        let unmatched = [("reject", Unmatched::Reject), ("ack", Unmatched::Ack)];
        let semantics =
            [("at-least-once", Semantics::AtLeastOnce), ("deduplicated", Semantics::Deduplicated)];
        let orderings = [("none", Ordering::None), ("key", Ordering::Key)];
        let batch = read_batch(&table.table("batch"));
        let default_concurrency = START.max(batch.map_or(0, |batch| DEFAULT_BATCHES * batch.size));
        Some(Self {
            name: name.to_owned(),
            tenant: tenant.clone(),
            bindings,
            unmatched: table.optional("unmatched", one_of(unmatched)).unwrap_or_default(),
            concurrency: table
                .optional("concurrency", integer(1..=10_000))
                .unwrap_or(default_concurrency),
            finds_concurrency: batch.is_none() && !table.has("concurrency"),
            batch,
            lease_for_batches: Duration::ZERO, // set when the handlers are known
            messages_rate: table.optional("messages_rate", rate()),
            paused: table.optional("paused", boolean()).unwrap_or(false),
            allow_test_messages: table.optional("allow_test_messages", boolean()).unwrap_or(false),
            policy: read_policy(table),
            dead_letter: if table.has("dead_letter") {
                read_dead_letter(table, source.as_ref(), sections)
            } else {
                Some(store_queue::destination(&tenant, name))
            },
            invalid_message: endpoint::read_sink(
                table,
                "invalid_message",
                source.as_ref(),
                sections,
            ),
            deduplicate: Deduplicate::read(&table.table("deduplicate")),
            reads_dead_letters: table.optional("reads_dead_letters", boolean()).unwrap_or(false),
            semantics: table.optional("semantics", one_of(semantics)),
            ordering: table.optional("ordering", one_of(orderings)),
            shared: None,
            // Keep this last, so that all keys are read even if the source is wrong.
            source: {
                native::read(&table.table(NATIVE), source.as_mut(), sections);
                reject_misplaced_condition(table);
                source?
            },
        })
    }

    /// The full names of its handlers.
    pub fn handlers(&self) -> impl Iterator<Item = &String> {
        self.bindings.iter().map(|binding| &binding.handler)
    }

    /// The handler's full name, if one handler gets every message.
    #[must_use]
    pub fn single_handler(&self) -> Option<&str> {
        match &*self.bindings {
            [only] if only.condition.is_empty() => Some(&only.handler),
            _ => None,
        }
    }

    /// The [single handler](Self::single_handler), or else `tenant/*`.
    #[must_use]
    pub fn handler_name(&self) -> String {
        self.single_handler().map_or_else(|| all_handlers(&self.tenant), str::to_owned)
    }

    /// Whether each of its handlers has a condition, so that a message may match none.
    pub(crate) fn may_leave_unmatched(&self) -> bool {
        self.shared.is_some() || self.bindings.iter().all(|it| !it.condition.is_empty())
    }

    /// Whether the subscription has handlers, and all of them are defined. If not, an error has
    /// already been reported.
    pub(crate) fn has_known_handlers(&self, handlers: &BTreeMap<String, HandlerConfig>) -> bool {
        let are_defined = self.handlers().all(|name| handlers.contains_key(name));
        self.shared.is_some() || (!self.bindings.is_empty() && are_defined)
    }

    /// The lease of its messages. It covers one call of each of its handlers, and the other calls
    /// that a message in a batch may have to wait for.
    #[must_use]
    pub fn lease(&self, handlers: &BTreeMap<String, HandlerConfig>) -> LeaseBudget {
        let own = self.handlers().filter_map(|name| handlers.get(name));
        let deadlines: Duration = own.map(|handler| handler.limits.deadline).sum();
        let moving = if self.shared.is_some() { MOVE_DEADLINE } else { Duration::ZERO };
        LeaseBudget {
            deadline: deadlines + self.lease_for_batches + moving,
            // Time to start the call, to publish a dead letter, and to settle the message.
            margin: 10 * SECOND,
            settle_timeout: 5 * SECOND,
            settle_tries: 3,
        }
    }

    /// Whether its dead letters go to the host's store, because the file names no `dead_letter`.
    #[must_use]
    pub fn uses_store_queue(&self) -> bool {
        self.dead_letter.as_ref().is_some_and(|sink| sink.endpoint.connection.is_store())
    }

    /// The destinations that the file names in `dead_letter` and `invalid_message`, each with that
    /// key.
    pub fn sinks(&self) -> impl Iterator<Item = (&'static str, &SinkConfig)> {
        sinks(&self.dead_letter, &self.invalid_message)
    }

    /// Its sinks, followed by the destination of the broker's own policy.
    pub(crate) fn destinations(&self) -> impl Iterator<Item = (&'static str, &SinkConfig)> {
        self.sinks().chain(self.source.native_dead_letter().map(|sink| (NATIVE, sink)))
    }

    /// Where its handlers may publish, each with the full path of its key.
    pub(crate) fn publish_grants(&self) -> impl Iterator<Item = (String, &Endpoint)> {
        all_publish_grants(&self.bindings, self.shared.as_deref())
    }

    /// Where its handlers may publish, in the order of [`Self::publish_grants`].
    pub(crate) fn publishes_to(&self) -> impl Iterator<Item = &Endpoint> {
        let in_plans = self.shared.iter().flat_map(|it| &it.route.publish_grants);
        let own = self.bindings.iter().flat_map(|binding| binding.publishes_to.values());
        own.chain(in_plans.map(|(_, destination)| destination))
    }

    /// Everywhere that the host sends messages for it: its sinks, and its handlers' destinations.
    pub fn outputs(&self) -> impl Iterator<Item = &Endpoint> {
        self.sinks().map(|(_, sink)| &sink.endpoint).chain(self.publishes_to())
    }

    /// Its source and its outputs.
    pub fn endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        [&self.source.endpoint].into_iter().chain(self.outputs())
    }

    /// The maximum number of deliveries according to `native`, including the first.
    #[must_use]
    pub fn native_limit(&self) -> Option<u32> {
        self.source.native.as_ref().map(|native| native.limit)
    }

    /// The most deliveries that a message gets: the lower of the host's limit and the broker's own
    /// (C-15).
    #[must_use]
    pub fn delivery_limit(&self) -> Option<u32> {
        [self.budget(), self.native_limit()].into_iter().flatten().min()
    }

    /// Number of deliveries after which the host stops.
    pub(crate) fn budget(&self) -> Option<u32> {
        match self.policy.budget {
            Budget::Unlimited => None,
            // If the source doesn't count deliveries, each delivery looks like the first. The host
            // can then enforce a limit of one, but no higher limit.
            Budget::Deliveries(2..) if !self.counts_deliveries() => None,
            Budget::Deliveries(max) => Some(max),
            Budget::Suspicious(_) => Some(1),
        }
    }

    /// Whether the source reports a delivery count, as far as the configuration shows (C-8).
    pub(crate) fn counts_deliveries(&self) -> bool {
        self.source.capabilities.count_advances
    }

    /// Whether `retry.window` starts when a message is published (S-3). Normally it starts at the
    /// first delivery, whose time the broker reports, or the host estimates from the delivery
    /// count. The time of publication is the fallback if neither is possible.
    pub(crate) fn window_starts_at_publication(&self) -> bool {
        !self.source.endpoint.broker().reports_first_delivery
            && (self.reads_dead_letters || !self.counts_deliveries())
    }

    /// The full path of one of its keys.
    pub(crate) fn key_path(&self, key: &str) -> String {
        format!("{}.{key}", join("subscriptions", &self.name))
    }
}

/// See [`Subscription::publish_grants`].
pub(crate) fn all_publish_grants<'a>(
    bindings: &'a [Binding],
    shared: Option<&'a Shared>,
) -> impl Iterator<Item = (String, &'a Endpoint)> {
    let in_plans = shared.into_iter().flat_map(|it| &it.route.publish_grants);
    publish_grants(bindings).chain(in_plans.map(|(key, destination)| (key.clone(), destination)))
}

/// The destinations that the file names, each with its key.
pub(crate) fn sinks<'a>(
    dead_letter: &'a Option<SinkConfig>,
    invalid_message: &'a Option<SinkConfig>,
) -> impl Iterator<Item = (&'static str, &'a SinkConfig)> {
    let sinks = [("dead_letter", dead_letter), ("invalid_message", invalid_message)];
    let sinks = sinks.into_iter().filter_map(|(key, sink)| Some((key, sink.as_ref()?)));
    sinks.filter(|(_, sink)| !sink.endpoint.connection.is_store())
}

/// `None` for `"discard"`.
fn read_dead_letter(
    subscription: &Table<'_>,
    source: Option<&SourceConfig>,
    sections: &[BrokerSection<'_>],
) -> Option<SinkConfig> {
    if subscription.has_table("dead_letter") {
        return endpoint::read_sink(subscription, "dead_letter", source, sections);
    }
    let parser = one_of([("discard", ())]).or_described("a table that names a broker's queue");
    subscription.optional("dead_letter", parser);
    None
}

fn read_batch(table: &Table<'_>) -> Option<BatchSettings> {
    let size = table.required("size", integer(1..=MAX_BATCH_SIZE));
    let wait = table.optional("wait", duration(Duration::ZERO..=Duration::from_mins(1)));
    Some(BatchSettings { size: size?, wait: wait.unwrap_or(DEFAULT_BATCH_WAIT) })
}

fn read_policy(table: &Table<'_>) -> Policy {
    let defaults = Policy::default();
    let max_deliveries = table.optional("max_deliveries", Parser::new("integer", as_integer));
    let retry = table.table("retry");
    let delay = || duration(Duration::ZERO..=7 * DAY);
    let jitters =
        one_of([("equal", Jitter::Equal), ("full", Jitter::Full), ("none", Jitter::None)]);
    Policy {
        budget: max_deliveries.map_or(defaults.budget, Budget::from_configured),
        backoff: Backoff {
            base: retry.optional("backoff", delay()).unwrap_or(defaults.backoff.base),
            max: retry.optional("max_backoff", delay()).unwrap_or(defaults.backoff.max),
            jitter: retry.optional("jitter", jitters).unwrap_or(defaults.backoff.jitter),
        },
        window: retry.optional("window", duration(MILLISECOND..=365 * DAY)),
        on_fault: read_on_fault(table),
    }
}

/// Reads one action for all faults, or a table with an action for each kind.
fn read_on_fault(subscription: &Table<'_>) -> OnFault {
    let rejects = || one_of([("defer", false), ("reject", true)]);
    if !subscription.has_table("on_fault") {
        let parser = rejects().or_described("a table of these by kind of fault");
        let rejects_all = subscription.optional("on_fault", parser).unwrap_or(false);
        return if rejects_all { OnFault::Reject } else { OnFault::Defer };
    }
    let table = subscription.table("on_fault");
    let default = table.optional("default", rejects()).unwrap_or(false);
    let kinds = FaultKind::ALL.into_iter().filter(|kind| !kind.is_host_fault());
    let rejected = kinds.filter(|kind| table.optional(kind.label(), rejects()).unwrap_or(default));
    OnFault::RejectOnly(rejected.collect())
}

/// `semantics`: the delivery guarantee that the configuration asks for (S-1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Semantics {
    /// A message may be handled more than once.
    AtLeastOnce,
    /// Duplicates are acknowledged without a call, for as long as the host remembers the first
    /// message.
    Deduplicated,
}

/// `deduplicate` (S-5).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Deduplicate {
    /// What identifies duplicates.
    pub key: DeduplicationKey,
    /// How long a handled message is remembered.
    pub ttl: Duration,
}

impl Deduplicate {
    fn read(table: &Table<'_>) -> Option<Self> {
        let settings = Self {
            key: table.optional("key", deduplication_key()).unwrap_or(DeduplicationKey::Id),
            ttl: table.optional("ttl", duration(MILLISECOND..=365 * DAY)).unwrap_or(DAY),
        };
        table.exists().then_some(settings)
    }
}

fn deduplication_key() -> Parser<DeduplicationKey> {
    string("`\"id\"` or `\"header:NAME\"`", |text| {
        match text.strip_prefix("header:").map(str::trim) {
            None if text == "id" => Ok(DeduplicationKey::Id),
            Some(name) if !name.is_empty() => Ok(DeduplicationKey::Header(name.to_owned())),
            _ => Err(text_error!("unknown value {text:?}")),
        }
    })
}

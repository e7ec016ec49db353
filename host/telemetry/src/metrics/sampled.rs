//! The metrics that are read from the host's status at each scrape.

use std::collections::{BTreeMap, HashSet};

use pumphouse_contract::Usage;
use pumphouse_contract::isolation::{ConfinementPart, IsolationStatus};
use pumphouse_contract::names::{ALL_TENANTS, split_tenant_subscription, tenant_subscription};
use pumphouse_contract::ports::{
    Condition, Depth, HandlerStatus, SubscriptionStatus, TenantStatus, UnreadQueue,
};

use super::scrape::{Labels, Scrape};
use super::usage::{OTHER, UsageSeries};

/// The status of a host at the time of a scrape.
#[derive(Debug, Clone, Default)]
pub struct HostStatus {
    /// All subscriptions.
    pub subscriptions: Vec<SubscriptionStatus>,
    /// All handlers.
    pub handlers: Vec<HandlerStatus>,
    /// All tenants, with the usage of their handlers.
    pub tenants: Vec<TenantStatus>,
    /// How the kernel confines the workers, if that is known.
    pub isolation: Option<IsolationStatus>,
    /// The embedded queues whose messages no subscription reads.
    pub unread_queues: Vec<UnreadQueue>,
    /// Whether the configuration file has errors, so that an earlier version is in use.
    pub is_config_rejected: bool,
    /// `None` unless several hosts can share the store.
    pub shared_store: Option<SharedStoreStatus>,
}

/// What a host knows about the store that it shares with others.
#[derive(Debug, Clone, Copy)]
pub struct SharedStoreStatus {
    /// Whether the last heartbeat succeeded.
    pub is_available: bool,
    /// The last known number of living hosts, including this one.
    pub living_hosts: u32,
    /// The hosts that have stopped sending heartbeats without a shutdown.
    pub silent_hosts: u32,
}

#[derive(Debug)]
pub(super) struct SourceStats {
    pub(super) buffered: usize,
    pub(super) early_redeliveries: u64,
    pub(super) lost: u64,
}

/// The values that are kept between scrapes.
#[derive(Debug)]
pub(super) struct Sampler {
    /// By subscription and destination.
    pub(super) depths: BTreeMap<(String, &'static str), Depth>,
    /// By subscription.
    pub(super) sources: BTreeMap<String, SourceStats>,
    usage: UsageSeries,
}

impl Sampler {
    pub(super) fn new(max_labels: usize) -> Self {
        let usage = UsageSeries::new(max_labels);
        Self { depths: BTreeMap::new(), sources: BTreeMap::new(), usage }
    }

    pub(super) fn sample(&mut self, status: &HostStatus, scrape: &mut Scrape) {
        let names: HashSet<_> = status.subscriptions.iter().map(subscription_label).collect();
        self.depths.retain(|(name, _), _| names.contains(name));
        self.sources.retain(|name, _| names.contains(name));
        self.usage.update(&status.tenants);

        sample_subscriptions(&status.subscriptions, scrape);
        self.sample_sources(scrape);
        self.sample_depths(scrape);
        self.sample_handlers(&status.handlers, scrape);
        self.sample_usage(scrape);
        self.sample_tenants(scrape);
        let unread = status.unread_queues.iter().filter(|queue| !queue.is_destination);
        scrape.gauge(
            "pumphouse_unread_queue_messages",
            "Messages in an embedded queue that the configuration no longer mentions",
            Rows::by("queue", unread.map(|queue| (&queue.name, queue)))
                .map(|queue| queue.messages as f64),
        );

        scrape.gauge(
            "pumphouse_config_rejected",
            "1 if the configuration file has errors and an earlier one is in use, else 0",
            vec![(Labels::new(), status.is_config_rejected.into())],
        );

        if let Some(isolation) = &status.isolation {
            let row = |part: ConfinementPart| {
                (vec![("part", part.label().to_owned())], f64::from(isolation.has(part)))
            };
            scrape.gauge(
                "pumphouse_worker_confinement",
                "1 if all workers have this part of the confinement, else 0",
                ConfinementPart::ALL.map(row).to_vec(),
            );
        }

        if let Some(store) = status.shared_store {
            sample_shared_store(store, scrape);
        }
    }

    fn sample_sources(&self, scrape: &mut Scrape) {
        let sources = Rows::by("subscription", &self.sources);
        scrape.gauge(
            "pumphouse_buffered_messages",
            "Messages that the broker has pushed and that wait for a handler",
            sources.map(|source| source.buffered as f64),
        );

        scrape.counter(
            "pumphouse_early_redeliveries_total",
            "Messages that the broker pushed again while a handler was still working on them",
            sources.map(|source| source.early_redeliveries),
        );

        scrape.counter(
            "pumphouse_lost_messages_total",
            "Messages that the broker deleted before they were handled, if it reveals that",
            sources.map(|source| source.lost),
        );
    }

    fn sample_depths(&self, scrape: &mut Scrape) {
        let depths = self.depths.iter().map(|((name, destination), depth)| {
            (vec![("subscription", name.clone()), ("destination", destination.to_string())], depth)
        });
        let depths = Rows(depths.collect());
        scrape.gauge(
            "pumphouse_dead_letter_depth",
            "Dead letters in a destination, from the broker or else the index",
            depths.filter_map(|depth| Some(depth.messages? as f64)),
        );

        scrape.gauge(
            "pumphouse_dead_letter_oldest_age_seconds",
            "Age of the oldest dead letter in a destination, from the broker or else the index",
            depths.filter_map(|depth| Some(depth.oldest_age?.as_secs_f64())),
        );
    }

    fn sample_handlers(&self, handlers: &[HandlerStatus], scrape: &mut Scrape) {
        // Only `max_labels` handlers get their own series. Prefer the handlers that also have their
        // own series in the usage metrics.
        let mut handlers: Vec<_> = handlers.iter().collect();
        handlers.sort_by_cached_key(|handler| !self.usage.has_label(&handler.name));
        let others = handlers.split_off(handlers.len().min(self.usage.max_labels));

        let mut rejected =
            Rows::by("handler", handlers.iter().map(|status| (&status.name, status)))
                .map(|handler| f64::from(handler.problem.is_some()));
        if !others.is_empty() {
            let count = others.iter().filter(|handler| handler.problem.is_some()).count();
            rejected.push((vec![("handler", OTHER.to_owned())], count as f64));
        }

        scrape.gauge(
            "pumphouse_handler_update_rejected",
            "1 if the handler's file can't be used and an earlier version runs, else 0",
            rejected,
        );

        scrape.info(
            "pumphouse_handler_version_info",
            "1 for the version of each handler in use, with its digest as a label",
            handlers.iter().filter(|handler| !handler.digest.is_empty()).map(|handler| {
                vec![("handler", handler.name.clone()), ("version", handler.digest.clone())]
            }),
        );
    }

    fn sample_usage(&self, scrape: &mut Scrape) {
        let handlers = self.usage.by_handler().into_iter().map(|(tenant, handler, usage)| {
            (vec![("tenant", tenant.to_owned()), ("handler", handler.to_owned())], usage)
        });
        let handlers = Rows(handlers.collect());
        scrape.counter(
            "pumphouse_handler_calls_total",
            "Handler calls by outcome. Handlers without their own series are counted as _other",
            handlers.split_by("outcome", call_outcomes),
        );

        // Includes only faults that have occurred. All kinds for 1,000 handlers would be too many
        // series.
        scrape.counter(
            "pumphouse_handler_faults_total",
            "Handler calls that failed, by kind of fault",
            handlers.split_by("kind", |usage| {
                usage.fault_kinds().map(|(kind, count)| (kind.label(), count))
            }),
        );

        scrape.counter(
            "pumphouse_handler_limit_trips_total",
            "Handler calls that exceeded a limit",
            handlers.split_by("limit", Usage::limit_trips),
        );

        scrape.counter(
            "pumphouse_handler_host_calls_total",
            "Calls from handlers to the host",
            handlers.map(|usage| usage.host_calls),
        );

        scrape.counter(
            "pumphouse_handler_received_bytes_total",
            "Data passed to handlers: messages and responses",
            handlers.map(|usage| usage.bytes_in),
        );

        scrape.counter(
            "pumphouse_handler_sent_bytes_total",
            "Data passed by handlers: outcomes, log lines and requests",
            handlers.map(|usage| usage.bytes_out),
        );

        scrape.counter(
            "pumphouse_handler_background_failures_total",
            "Background work of handlers that failed or was cut off",
            handlers.map(|usage| usage.background_failures),
        );

        scrape.counter(
            "pumphouse_handler_log_dropped_total",
            "Log lines dropped because a tenant exceeded its log_rate",
            handlers.map(|usage| usage.log_dropped),
        );

        scrape.counter(
            "pumphouse_handler_cpu_seconds_total",
            "Processor time of handler calls",
            handlers.map(|usage| usage.cpu.as_secs_f64()),
        );

        scrape.counter(
            "pumphouse_handler_wait_seconds_total",
            "Time that handler calls waited for an instance or a processor",
            handlers.map(|usage| usage.waited.as_secs_f64()),
        );

        scrape.gauge(
            "pumphouse_handler_memory_recent_peak_bytes",
            "Peak memory of a handler call in the last one to two minutes",
            handlers.map(|usage| usage.memory_recent_peak as f64),
        );
    }

    fn sample_tenants(&self, scrape: &mut Scrape) {
        let tenants = Rows::by("tenant", self.usage.load_by_tenant());
        scrape.gauge(
            "pumphouse_tenant_instances",
            "Handler instances of the tenant",
            tenants.map(|load| load.instances as f64),
        );

        scrape.gauge(
            "pumphouse_tenant_running_calls",
            "Calls of the tenant that can use a processor",
            tenants.map(|load| load.running as f64),
        );

        scrape.gauge(
            "pumphouse_tenant_waiting_calls",
            "Calls of the tenant that wait for an instance or a processor",
            tenants.map(|load| load.waiting as f64),
        );

        scrape.gauge(
            "pumphouse_tenant_throttled",
            "1 if the tenant receives fewer messages because its calls wait too long, else 0",
            tenants.map(|load| load.throttled as f64),
        );

        scrape.gauge(
            "pumphouse_tenant_shortage",
            "1 while the tenant waits because the host is short of this resource",
            tenants.split_by("resource", |load| load.shortages.iter().map(|it| (it.label(), 1.0))),
        );

        scrape.gauge(
            "pumphouse_workers",
            "Processes that run the tenant's handlers",
            tenants.map(|load| load.workers as f64),
        );

        scrape.gauge(
            "pumphouse_worker_memory_bytes",
            "Private memory of the tenant's workers, including their socket buffers",
            tenants.map(|load| load.worker_memory as f64),
        );

        scrape.counter(
            "pumphouse_worker_failures_total",
            "Workers of the tenant that crashed or were killed, by reason",
            tenants.split_by("reason", |load| load.worker_failures.clone()),
        );
    }
}

fn sample_shared_store(store: SharedStoreStatus, scrape: &mut Scrape) {
    scrape.gauge(
        "pumphouse_shared_store_available",
        "1 if this host can read and write the store that the hosts share, else 0",
        vec![(Labels::new(), store.is_available.into())],
    );

    scrape.gauge(
        "pumphouse_living_hosts",
        "Hosts that share the store and divide each rate, as far as this host knows",
        vec![(Labels::new(), store.living_hosts.into())],
    );

    scrape.gauge(
        "pumphouse_silent_hosts",
        "Hosts that have stopped sending heartbeats without a shutdown, in the last hour",
        vec![(Labels::new(), store.silent_hosts.into())],
    );
}

/// The tenants' parts of a shared subscription have one label, such as `events@*`.
fn subscription_label(status: &SubscriptionStatus) -> String {
    match split_tenant_subscription(&status.name) {
        Some((shared, _)) => tenant_subscription(shared, ALL_TENANTS),
        None => status.name.clone(),
    }
}

fn sample_subscriptions(statuses: &[SubscriptionStatus], scrape: &mut Scrape) {
    let mut by_label = BTreeMap::<_, Vec<_>>::new();
    for status in statuses {
        by_label.entry(subscription_label(status)).or_default().push(status);
    }
    let groups = Rows::by("subscription", &by_label);
    scrape.gauge(
        "pumphouse_inflight",
        "Deliveries in progress",
        groups.map(|group| group.iter().map(|status| status.in_flight as f64).sum()),
    );

    scrape.gauge(
        "pumphouse_oldest_in_progress_age_seconds",
        "Age of the oldest delivery in progress, 0 if there is none",
        groups.map(|group| {
            let ages = group.iter().filter_map(|status| status.oldest_in_progress);
            ages.max().unwrap_or_default().as_secs_f64()
        }),
    );

    scrape.gauge(
        "pumphouse_oldest_unfinished_age_seconds",
        "Time since the first delivery of the oldest message that is being retried, 0 if there is none",
        groups.map(|group| {
            let oldest = group.iter().filter_map(|status| status.oldest_unfinished.as_ref());
            oldest.map(|message| message.age_seconds).max().unwrap_or(0) as f64
        }),
    );

    // The remaining metrics are 0 or 1, which says nothing about many tenants together.
    let statuses = statuses.iter().filter(|it| split_tenant_subscription(&it.name).is_none());
    let statuses = Rows::by("subscription", statuses.map(|status| (&status.name, status)));
    scrape.gauge(
        "pumphouse_subscription_healthy",
        "1 if the subscription handles its messages, has nothing to do or is paused, else 0",
        statuses.map(|status| f64::from(status.is_healthy())),
    );

    scrape.gauge(
        "pumphouse_subscription_grant_missing",
        "1 if a handler of the subscription was recently denied something for lack of a grant, else 0",
        statuses.map(|status| {
            let mut requests = status.bindings.iter().flat_map(|it| &it.activity.failed_requests);
            f64::from(requests.any(|request| request.is_denied))
        }),
    );

    scrape.gauge(
        "pumphouse_subscription_paused",
        "1 if the subscription is paused, or its tenant has reached a monthly limit, else 0",
        statuses.map(|status| {
            f64::from(matches!(status.condition, Condition::Paused | Condition::OverQuota))
        }),
    );
}

/// The number of calls with each outcome. Includes outcomes that haven't occurred yet, because an
/// alert notices the first fault only if the counter was 0 before.
fn call_outcomes(usage: &Usage) -> [(&'static str, u64); 5] {
    [
        ("ack", usage.acks),
        ("defer", usage.defers),
        ("reject", usage.rejects),
        ("fault", usage.all_faults()),
        ("dropped", usage.dropped),
    ]
}

/// A list of structs, such as statuses, each with the labels of its series. The methods read one
/// metric's samples from the structs.
struct Rows<'a, T>(Vec<(Labels, &'a T)>);

impl<'a, T> Rows<'a, T> {
    /// Creates rows with a single label.
    fn by(label: &'static str, rows: impl IntoIterator<Item = (impl ToString, &'a T)>) -> Self {
        Self(rows.into_iter().map(|(name, row)| (vec![(label, name.to_string())], row)).collect())
    }

    fn map<V>(&self, read: impl Fn(&T) -> V) -> Vec<(Labels, V)> {
        self.filter_map(|row| Some(read(row)))
    }

    fn filter_map<V>(&self, read: impl Fn(&T) -> Option<V>) -> Vec<(Labels, V)> {
        self.0.iter().filter_map(|(labels, row)| Some((labels.clone(), read(row)?))).collect()
    }

    /// Reads several counts from each row, one for each value of an additional label.
    fn split_by<I, V>(&self, label: &'static str, read: impl Fn(&'a T) -> I) -> Vec<(Labels, V)>
    where
        I: IntoIterator<Item = (&'static str, V)>,
    {
        let mut samples = Vec::new();
        for (labels, row) in &self.0 {
            for (value, count) in read(row) {
                let labels = labels.iter().cloned().chain([(label, value.to_owned())]);
                samples.push((labels.collect(), count));
            }
        }
        samples
    }
}

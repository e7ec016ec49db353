//! The features that one run of the random test combines.

use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;

use crate::brokers::{self, BrokerKind, Queue};
use crate::common::one_of;

/// The handlers of the orders.
const HANDLERS: [&str; 3] = ["billing", "shipping", "statistics"];

/// A `deduplicate.ttl` so short that marks expire during a run.
pub(crate) const SHORT_TTL: Duration = Duration::from_secs(4);
/// The retention of the queues that the test creates on SQS.
pub(crate) const RETENTION_SECONDS: i64 = 3_600;
/// How long a long poll can stay open. For this long, a broker may give messages to a host that is
/// already gone.
pub(crate) const LONG_POLL_SECONDS: i64 = 25;

#[derive(Clone)]
pub(crate) struct Features {
    pub(crate) broker: &'static BrokerKind,
    pub(crate) hosts: usize,
    pub(crate) shares_store: bool,
    pub(crate) is_ordered: bool,
    /// Whether the orders use a stream instead of pulling. Only on Pub/Sub.
    pub(crate) uses_stream: bool,
    /// Classic queues on RabbitMQ, or the classic protocol for groups on Kafka.
    pub(crate) is_classic: bool,
    /// Only on Kafka, and on RabbitMQ with quorum queues.
    pub(crate) has_three_servers: bool,
    /// Whether another client creates and fills the queues before the first host starts.
    pub(crate) has_existing_queues: bool,
    pub(crate) key: DedupKey,
    pub(crate) has_short_ttl: bool,
    pub(crate) handlers: &'static [&'static str],
    /// The first few of `handlers`.
    pub(crate) handlers_with_database: &'static [&'static str],
    /// Whether the handlers with a database begin and end their own transactions.
    pub(crate) has_manual_transactions: bool,
    /// Whether they commit as a driver does, although the host commits only after an ack.
    pub(crate) has_own_commits: bool,
    /// Whether they then make an HTTP write before they trap.
    pub(crate) charges: bool,
    pub(crate) publishes: bool,
    /// Whether the events go through an SNS topic. Only on SQS.
    pub(crate) publishes_to_topic: bool,
    /// Whether the orders have `batch`. Only with one handler.
    pub(crate) has_batches: bool,
    /// Whether the first handler deletes its message, like a function for Lambda.
    pub(crate) deletes: bool,
    /// Whether the first handler keeps a connection to the echo server.
    pub(crate) has_socket: bool,
    /// Whether the handlers read their messages from Lambda's event for SNS.
    pub(crate) has_sns_trigger: bool,
    /// Whether the handlers read their messages from Google's CloudEvent instead.
    pub(crate) reads_cloud_event: bool,
    /// Whether each handler has a Google service account. Only on Pub/Sub.
    pub(crate) has_service_accounts: bool,
    /// Whether the tenants upload their handlers with `pumphouse deploy`. Otherwise, the hosts load
    /// them from files.
    pub(crate) takes_uploads: bool,
    pub(crate) retry_limit: RetryLimit,
    pub(crate) rejects_faults: bool,
    pub(crate) has_invalid_queue: bool,
    /// Whether the orders have no `dead_letter`, so that the store keeps their dead letters.
    pub(crate) uses_store_queue: bool,
    /// Whether the subscriptions have nothing but a source and handlers.
    pub(crate) has_defaults: bool,
    /// Whether two subscriptions share a handler.
    pub(crate) has_twin: bool,
    /// Whether handlers run in workers.
    pub(crate) has_workers: bool,
    /// Whether each host has so little memory that it aborts calls of the orders. It needs root.
    pub(crate) has_short_memory: bool,
    /// Whether tenants on plans get messages from a shared subscription.
    pub(crate) has_customers: bool,
}

/// The key for deduplication.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DedupKey {
    None,
    Id,
    Header,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RetryLimit {
    None,
    Deliveries(u32),
    Window,
    /// The broker moves a message after this many deliveries.
    Native(u32),
}

impl Features {
    /// Chooses the features at random. If `broker` is given, it replaces the randomly chosen
    /// broker. So a seed with a given broker keeps its meaning when another broker is added to the
    /// test.
    pub(crate) fn choose(
        seed: u64,
        broker: Option<&'static BrokerKind>,
        random: &mut StdRng,
    ) -> Self {
        let random_broker = one_of(random, brokers::ALL);
        let broker = broker.unwrap_or(random_broker);
        let (is_sqs, is_rabbitmq) = (broker.name == "sqs", broker.name == "rabbitmq");
        let is_kafka = broker.name == "kafka";

        let hosts = if broker.name == "embedded" { 1 } else { random.random_range(1..=3) };
        let shares_store = random.random_bool(if hosts == 1 { 0.3 } else { 0.85 });
        let key =
            one_of(random, &[DedupKey::None, DedupKey::Id, DedupKey::Header, DedupKey::Header]);
        let handlers = &HANDLERS[..one_of(random, &[1, 1, 2, 3])];
        let databases = one_of(random, &[0, 0, 1, 1, handlers.len()]);

        let retry_limit = match random.random_range(0..8) {
            0 => RetryLimit::None,
            1 => RetryLimit::Window,
            2 | 3 if is_sqs => RetryLimit::Native(4),
            _ => RetryLimit::Deliveries(random.random_range(1..=4)),
        };

        let is_ordered = random.random_bool(0.35) && broker.keeps_order;
        let is_classic = (is_rabbitmq || is_kafka) && random.random_bool(0.4);
        let has_three_servers = match broker.name {
            "kafka" => random.random_bool(0.2),
            "rabbitmq" => !is_classic && seed % 2 == 1,
            _ => false,
        };

        let features = Self {
            broker,
            hosts,
            shares_store,
            is_ordered,
            uses_stream: broker.name == "pubsub" && random.random_bool(0.5),
            is_classic,
            has_three_servers,
            has_existing_queues: false,
            key,
            has_short_ttl: key != DedupKey::None && random.random_bool(0.35),
            handlers,
            handlers_with_database: &handlers[..databases],
            has_manual_transactions: databases > 0
                && key == DedupKey::None
                && random.random_bool(0.5),
            publishes: random.random_bool(0.6),
            deletes: is_sqs && random.random_bool(0.3),
            has_own_commits: false,
            charges: false,
            publishes_to_topic: false,
            has_batches: false,
            has_socket: false,
            has_short_memory: false,
            has_customers: false,
            has_sns_trigger: false,
            reads_cloud_event: false,
            has_service_accounts: false,
            takes_uploads: (hosts == 1 || shares_store) && random.random_bool(0.5),
            retry_limit,
            rejects_faults: random.random_bool(0.2),
            has_invalid_queue: random.random_bool(0.25),
            has_twin: random.random_bool(0.25),
            has_workers: random.random_bool(0.8),
            uses_store_queue: false,
            has_defaults: false,
        };
        // A random draw here would change what each known seed means.
        if seed % 7 == 3 { features.with_defaults() } else { features }
    }

    fn with_defaults(self) -> Self {
        Self {
            has_defaults: true,
            uses_store_queue: true,
            // Otherwise each host would see only its own dead letters.
            shares_store: self.shares_store || self.hosts > 1,
            key: DedupKey::None,
            has_short_ttl: false,
            retry_limit: RetryLimit::None,
            rejects_faults: false,
            has_invalid_queue: false,
            ..self
        }
    }

    pub(crate) fn sources(&self) -> impl Iterator<Item = Queue> + use<> {
        let customers = self.has_customers.then_some(Queue::Customers);
        [Queue::Orders].into_iter().chain(self.other_sources()).chain(customers)
    }

    /// The destinations, and then the sources.
    pub(crate) fn queues(&self) -> impl Iterator<Item = Queue> + use<> {
        Queue::DESTINATIONS.into_iter().chain(self.sources())
    }

    /// All sources except those of the orders and the customers. They get only good messages.
    pub(crate) fn other_sources(&self) -> impl Iterator<Item = Queue> + use<> {
        [Queue::Sibling, Queue::Neighbour].into_iter().chain(self.has_twin.then_some(Queue::Twin))
    }

    pub(crate) fn servers(&self) -> usize {
        if self.has_three_servers { 3 } else { 1 }
    }

    /// How long the broker may still give messages to a host that has stopped.
    pub(crate) fn long_poll_seconds(&self) -> i64 {
        match self.broker.name {
            "sqs" | "pubsub" | "rocketmq" => LONG_POLL_SECONDS,
            _ => 0,
        }
    }

    pub(crate) fn is_on(&self, broker: &str) -> bool {
        self.broker.name == broker
    }

    /// Whether the hosts create the consumer groups, with `start = "latest"`. Only on Redis.
    pub(crate) fn starts_at_latest(&self) -> bool {
        self.is_on("redis") && !self.has_existing_queues
    }

    pub(crate) fn has_database(&self) -> bool {
        !self.handlers_with_database.is_empty()
    }

    pub(crate) fn needs_postgres(&self) -> bool {
        self.shares_store || self.has_database()
    }

    /// The tags by which `--with` selects runs.
    pub(crate) fn tags(&self) -> Vec<String> {
        let mut tags = vec![
            self.broker.name.to_owned(),
            format!("hosts={}", self.hosts),
            format!("handlers={}", self.handlers.len()),
            format!("key={:?}", self.key).to_lowercase(),
            match self.retry_limit {
                RetryLimit::None => "unlimited".to_owned(),
                RetryLimit::Deliveries(limit) => format!("deliveries={limit}"),
                RetryLimit::Window => "window".to_owned(),
                RetryLimit::Native(_) => "native".to_owned(),
            },
        ];

        let switches = [
            (self.shares_store, "shared-store"),
            (self.is_ordered, "ordered"),
            (self.uses_stream, "stream"),
            (self.is_classic, "classic"),
            (self.has_three_servers, "three-servers"),
            (self.has_existing_queues, "existing-queues"),
            (self.has_short_ttl, "short-ttl"),
            (self.has_database(), "database"),
            (self.has_manual_transactions, "manual-transactions"),
            (self.has_own_commits, "own-commits"),
            (self.charges, "charges"),
            (self.publishes, "publishes"),
            (self.publishes_to_topic, "sns-topic"),
            (self.has_batches, "batches"),
            (self.deletes, "deletes"),
            (self.has_socket, "socket"),
            (self.has_short_memory, "short-memory"),
            (self.has_sns_trigger, "sns-trigger"),
            (self.reads_cloud_event, "cloud-event"),
            (self.has_service_accounts, "service-accounts"),
            (self.takes_uploads, "uploads"),
            (self.rejects_faults, "rejects-faults"),
            (self.has_invalid_queue, "invalid-queue"),
            (self.uses_store_queue, "store-queue"),
            (self.has_defaults, "defaults"),
            (self.has_twin, "twin"),
            (self.has_customers, "customers"),
            (self.has_workers, "isolation"),
        ];
        tags.extend(switches.iter().filter(|(is_on, _)| *is_on).map(|(_, tag)| tag.to_string()));
        tags
    }
}

//! Creates librdkafka's clients for one cluster.
//!
//! Each client has several threads, so a connection has few of them: one producer for dead letters,
//! one for all other messages, and one [`Inspector`] for questions about topics. A client reads its
//! password and its certificates only when it's created. So a client that is denied access gets
//! replaced, which lets an operator rotate those secrets.
//!
//! Most calls of the library block, even dropping a client.

mod batches;
mod context;
pub(crate) mod error;
pub(crate) mod ffi;
mod inspector;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::{ErrorKind, Timeouts};
use pumphouse_contract::message_memory::MessageMemory;
use pumphouse_contract::{Clock, with_causes};
use pumphouse_reader::SecretError;
use rdkafka::admin::AdminClient;
use rdkafka::config::{FromClientConfigAndContext, RDKafkaLogLevel};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer as _};
use rdkafka::error::KafkaResult;
use rdkafka::message::BorrowedMessage;
use rdkafka::producer::{FutureProducer, Producer as _};
use rdkafka::{ClientConfig, Offset, TopicPartitionList};

pub(crate) use self::context::{Context, Rebalance};
use self::error::{Error, from_kafka};
pub(crate) use self::inspector::{Inspector, PartitionInfo};
use crate::metadata::Commit;
use crate::settings::{ClientSettings, GroupProtocol, Role, Sasl};

pub(crate) type Consumer = BaseConsumer<Context>;

pub(crate) const CLIENT_ID: &str = "pumphouse";

const COMMON: &[(&str, &str)] = &[
    ("client.id", CLIENT_ID),
    ("log.thread.name", "false"),
    // Only `provision = "create"` creates a topic (C-13).
    ("allow.auto.create.topics", "false"),
    // How long the client waits for a missing topic to appear. With the default of 30 s, a publish
    // would time out before the client reports that the topic is missing.
    ("topic.metadata.propagation.max.ms", "2000"),
    // With the default, the client notices a silent server only after a minute, which is longer
    // than a group's session.
    ("socket.timeout.ms", "10000"),
    ("socket.connection.setup.timeout.ms", "10000"),
    ("socket.keepalive.enable", "true"),
    ("reconnect.backoff.max.ms", "2000"),
];

/// The size of the producer's batches. If a batch is too large for a topic, the server refuses all
/// records in it, so batches stay small.
pub(crate) const BATCH_BYTES: u64 = 16_384;

const PRODUCER: &[(&str, &str)] = &[
    // Waits for all replicas, and keeps the order if a leader changes.
    ("enable.idempotence", "true"),
    // A key goes to the partition that Java's producers choose.
    ("partitioner", "murmur2_random"),
    ("linger.ms", "0"),
    // The largest message that we publish, before compression. We chose it so that a host with 512
    // MiB of memory can still read such a dead letter back.
    ("message.max.bytes", "32000000"),
];

/// The minimum and maximum size of the producer's queue, in KiB. The minimum holds the largest
/// message, and the maximum is librdkafka's default.
const PRODUCER_QUEUE_KIB: (usize, usize) = (32 << 10, 1 << 20);

/// Makes the end that we see for a partition include open transactions. Kafka's tools include them
/// when they reset a group to the end. With `read_committed`, that group's offset would be past the
/// end that we see, and the partition would seem to have lost records.
const INSPECTOR: &[(&str, &str)] = &[("isolation.level", "read_uncommitted")];

const CONSUMER: &[(&str, &str)] = &[
    ("enable.auto.commit", "false"),
    ("enable.auto.offset.store", "false"),
    // Any other value would hide that retention has deleted unread records.
    ("auto.offset.reset", "error"),
    ("enable.partition.eof", "true"),
    ("isolation.level", "read_committed"),
    ("check.crcs", "true"),
    // Keep this short, because a partition that is resumed waits for the fetch in progress.
    ("fetch.wait.max.ms", "200"),
    ("fetch.queue.backoff.ms", "10"),
    // Keep responses small, because our memory limits count them only once they are unpacked. A
    // batch above this size still arrives, in a separate response.
    ("fetch.max.bytes", "1048576"),
    // Fetch little ahead. When the source pauses a partition, the client discards the records that
    // it has fetched ahead, and must fetch them again later.
    ("max.partition.fetch.bytes", "262144"),
    ("queued.max.messages.kbytes", "4096"),
    ("queued.min.messages", "10000"),
];

pub(crate) struct Client {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) message_memory: MessageMemory,
    pub(crate) timeouts: Timeouts,
    pub(crate) settings: ClientSettings,
    producer: Mutex<Option<Arc<SharedClient>>>,
    dead_letter_producer: Mutex<Option<Arc<SharedClient>>>,
    /// A separate client, because an idempotent producer fails if it may not write to any topic.
    inspector: Mutex<Option<Arc<SharedClient>>>,
}

impl Client {
    pub(crate) fn new(
        settings: ClientSettings,
        clock: Arc<dyn Clock>,
        message_memory: MessageMemory,
    ) -> Self {
        // Keeps OpenSSL from freeing its state at exit, while a client's threads may still use it.
        openssl_sys::init();

        let timeouts = Timeouts::default();
        Self {
            clock,
            message_memory,
            timeouts,
            settings,
            producer: Mutex::default(),
            dead_letter_producer: Mutex::default(),
            inspector: Mutex::default(),
        }
    }

    /// Runs blocking `calls` on Tokio's threads for blocking work.
    pub(crate) async fn run<T: Send + 'static>(
        self: &Arc<Self>,
        calls: impl FnOnce(&Self) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let client = self.clone();
        let result = tokio::task::spawn_blocking(move || calls(&client)).await;
        result.map_err(|error| Error::unavailable(error.to_string()))?
    }

    /// Returns the producer for topics with this role, and creates it if there is none.
    pub(crate) async fn producer(
        self: &Arc<Self>,
        role: &Role,
    ) -> Result<Arc<SharedClient>, Error> {
        let is_for_dead_letters = *role == Role::DeadLetters;
        let (slot, _) = self.slot_and_compression(is_for_dead_letters);
        if let Some(producer) = slot.try_lock().and_then(|it| it.clone()) {
            return Ok(producer);
        }

        self.run(move |client| {
            let (slot, compression) = client.slot_and_compression(is_for_dead_letters);
            let timeout = client.timeouts.publish.as_millis().to_string();
            let batch = BATCH_BYTES.to_string();
            // Limit the queue by the host's memory for messages. The queue can fill up in an
            // outage, because it keeps a message even if the call that published it was aborted.
            let (min_kib, max_kib) = PRODUCER_QUEUE_KIB;
            let queue =
                (client.message_memory.capacity() >> 10).clamp(min_kib, max_kib).to_string();
            let settings = [
                ("compression.type", compression),
                ("message.timeout.ms", &*timeout),
                ("batch.size", &batch),
                ("queue.buffering.max.kbytes", &queue),
            ];
            client.get_or_create(slot, &[PRODUCER, &settings].concat())
        })
        .await
    }

    /// Returns where a producer is kept, and the compression that it uses.
    fn slot_and_compression(
        &self,
        is_for_dead_letters: bool,
    ) -> (&Mutex<Option<Arc<SharedClient>>>, &'static str) {
        if is_for_dead_letters {
            // A record may only fit into its topic because its sender compressed it. Its dead letter
            // must fit too, so it gets the strongest compression.
            (&self.dead_letter_producer, "zstd")
        } else {
            // Other programs read these records, and gzip is the only compression that all clients
            // have. KafkaJS crashes on a record with zstd, and again after each restart.
            (&self.producer, "gzip")
        }
    }

    /// Returns the inspector, and creates its client if there is none. Blocks.
    pub(crate) fn inspector(&self) -> Result<Inspector<'_>, Error> {
        Ok(Inspector::new(self, self.get_or_create(&self.inspector, INSPECTOR)?))
    }

    fn get_or_create(
        &self,
        slot: &Mutex<Option<Arc<SharedClient>>>,
        settings: &[(&str, &str)],
    ) -> Result<Arc<SharedClient>, Error> {
        let mut slot = slot.lock();
        if let Some(producer) = &*slot {
            return Ok(producer.clone());
        }
        let (inner, context): (FutureProducer<Context>, _) = self.create(settings)?;
        let producer = SharedClient {
            _drop_in_background: DropInBackground::new(inner.clone()),
            inner,
            context,
        };
        Ok(slot.insert(Arc::new(producer)).clone())
    }

    /// Adds the cause to an error of a shared client. If the client has failed permanently or can't
    /// sign in, forgets it, so that the next request creates a new one.
    pub(crate) fn handle_error(&self, producer: &Arc<SharedClient>, error: Error) -> Error {
        let fatal = fatal_error(producer.inner.client());
        let is_fatal = fatal.is_some();
        let has_timed_out = error.kind == ErrorKind::Unavailable;
        let error = fatal.unwrap_or_else(|| producer.context.with_cause(error));

        if is_fatal || (has_timed_out && error.kind == ErrorKind::Denied) {
            for slot in [&self.producer, &self.dead_letter_producer, &self.inspector] {
                slot.lock().take_if(|current| Arc::ptr_eq(current, producer));
            }
        }
        error
    }

    /// The configured group protocol, or else the servers' newest. Blocks.
    pub(crate) fn group_protocol(&self) -> Result<GroupProtocol, Error> {
        self.settings.group_protocol.map_or_else(|| self.inspector()?.group_protocol(), Ok)
    }

    /// Creates a consumer that can commit for a group. It joins the group only if the caller
    /// subscribes it to a topic. Blocks.
    pub(crate) fn consumer(&self, group: &str) -> Result<Consumer, Error> {
        let session_timeout = self.settings.session_timeout;
        let session = session_timeout.as_millis().to_string();
        let heartbeat = (session_timeout.as_millis() / 15).to_string();

        let mut settings = CONSUMER.to_vec();
        settings.push(("group.id", group));
        match self.group_protocol()? {
            GroupProtocol::Consumer => settings.push(("group.protocol", "consumer")),
            GroupProtocol::Classic => settings.extend([
                ("group.protocol", "classic"),
                ("partition.assignment.strategy", "cooperative-sticky"),
                ("session.timeout.ms", &session),
                ("heartbeat.interval.ms", &heartbeat),
            ]),
        }
        let (consumer, _): (Consumer, _) = self.create(&settings)?;
        batches::register(consumer.context());
        Ok(consumer)
    }

    /// A consumer that reads partitions from these offsets, without joining the group. Blocks.
    pub(crate) fn reader(
        &self,
        group: &str,
        topic: &str,
        positions: impl IntoIterator<Item = (i32, i64)>,
    ) -> Result<Consumer, Error> {
        let consumer = self.consumer(group)?;
        consumer.assign(&position_list(topic, positions)?).map_err(from_kafka)?;
        Ok(consumer)
    }

    /// Creates an admin client. Use it only briefly, because nothing renews its token or reads its
    /// errors. Blocks.
    pub(crate) fn admin(&self) -> Result<AdminClient<Context>, Error> {
        let (admin, context): (AdminClient<Context>, _) = self.create(&[])?;
        context.renew_token(admin.inner().native_client())?;
        Ok(admin)
    }

    fn create<T: FromClientConfigAndContext<Context>>(
        &self,
        settings: &[(&str, &str)],
    ) -> Result<(T, Context), Error> {
        let mut config = self.connection_config()?;
        config.set_log_level(RDKafkaLogLevel::Info);
        for (key, value) in COMMON.iter().chain(settings) {
            config.set(*key, *value);
        }

        let context = Context::new(&self.settings, self.message_memory.clone());
        Ok((config.create_with_context(context.clone()).map_err(from_kafka)?, context))
    }

    /// The settings for reaching the servers and signing in. Reads the secrets each time.
    fn connection_config(&self) -> Result<ClientConfig, Error> {
        let ClientSettings { bootstrap_servers, tls, sasl, .. } = &self.settings;
        let denied = |error: SecretError| Error::new(ErrorKind::Denied, with_causes(&error));

        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", bootstrap_servers.join(","));
        config.set(
            "security.protocol",
            match (sasl.is_some(), tls.is_some()) {
                (false, false) => "plaintext",
                (false, true) => "ssl",
                (true, false) => "sasl_plaintext",
                (true, true) => "sasl_ssl",
            },
        );

        if let Some(tls) = tls {
            if tls.ca_file.is_none()
                && let Some(location) = default_ca_location(|name| std::env::var(name).ok())
            {
                config.set("ssl.ca.location", location);
            }
            for (key, path) in [
                ("ssl.ca.pem", &tls.ca_file),
                ("ssl.certificate.pem", &tls.cert_file),
                ("ssl.key.pem", &tls.key_file),
            ] {
                if let Some(path) = path {
                    let pem = pumphouse_roots::pem::read(path.as_ref());
                    config
                        .set(key, pem.map_err(|it| Error::new(ErrorKind::Denied, it.to_string()))?);
                }
            }
        }

        match sasl {
            Some(Sasl::Password { mechanism, username, password }) => {
                config.set("sasl.mechanism", *mechanism);
                config.set("sasl.username", username.resolve().map_err(denied)?);
                config.set("sasl.password", password.resolve().map_err(denied)?);
            }
            Some(Sasl::Token(token)) => {
                token.resolve().map_err(denied)?;
                config.set("sasl.mechanism", "OAUTHBEARER");
            }
            None => {}
        }
        Ok(config)
    }
}

/// The value of `ssl.ca.location` if `tls.ca_file` isn't configured. `variable` reads an
/// environment variable. `None` leaves the setting unset, so that OpenSSL reads both
/// `SSL_CERT_FILE` and `SSL_CERT_DIR` itself.
fn default_ca_location(variable: impl Fn(&str) -> Option<String>) -> Option<String> {
    let mut paths = ["SSL_CERT_FILE", "SSL_CERT_DIR"].into_iter().filter_map(variable);
    match paths.find(|path| !path.is_empty()) {
        // "probe" makes librdkafka search the usual paths. The OpenSSL that is built into a release
        // doesn't know this system's paths.
        None => Some("probe".to_owned()),
        // On macOS, librdkafka searches by default, and would ignore the variables.
        Some(path) if cfg!(target_os = "macos") => Some(path),
        Some(_) => None,
    }
}

/// One of a connection's three long-lived clients: the two producers, and the inspector's client.
/// The inspector publishes nothing, but its client is a producer too, because a producer comes with
/// a thread that serves its callbacks.
pub(crate) struct SharedClient {
    pub(crate) inner: FutureProducer<Context>,
    context: Context,
    /// Holds a clone of `inner`. It is declared after `inner`, so it is dropped later, and the last
    /// reference to the client goes to a background thread.
    _drop_in_background: DropInBackground,
}

/// Drops a client on a new thread. Dropping a client can be slow, because it waits for the client's
/// threads, which may be in a DNS lookup.
pub(crate) struct DropInBackground(Option<Box<dyn Send + Sync>>);

impl DropInBackground {
    pub(crate) fn new(value: impl Send + Sync + 'static) -> Self {
        Self(Some(Box::new(value)))
    }
}

impl Drop for DropInBackground {
    fn drop(&mut self) {
        let value = self.0.take();
        // If no thread can be started, the value is dropped here.
        let _ = std::thread::Builder::new().name("kafka-close".to_owned()).spawn(|| drop(value));
    }
}

/// Why a client has stopped permanently, if it has.
pub(crate) fn fatal_error<C: rdkafka::ClientContext>(
    client: &rdkafka::client::Client<C>,
) -> Option<Error> {
    client.fatal_error().map(|(code, text)| Error { text, ..error::from_code(code) })
}

pub(crate) fn partition_list(
    topic: &str,
    partitions: impl IntoIterator<Item = i32>,
) -> TopicPartitionList {
    let mut list = TopicPartitionList::new();
    for partition in partitions {
        list.add_partition(topic, partition);
    }
    list
}

/// A list of partitions, each with the offset to read first.
pub(crate) fn position_list(
    topic: &str,
    positions: impl IntoIterator<Item = (i32, i64)>,
) -> Result<TopicPartitionList, Error> {
    let mut list = TopicPartitionList::new();
    for (partition, offset) in positions {
        list.add_partition(topic, partition)
            .set_offset(Offset::Offset(offset))
            .map_err(from_kafka)?;
    }
    Ok(list)
}

/// Returns the next record or error. Returns `None` only if the queue is empty.
///
/// The crate's own `poll` also returns `None` whenever it has handled a log line, and an outage
/// leaves many log lines in the queue.
pub(crate) fn poll(
    consumer: &Consumer,
    wait: Duration,
) -> Option<KafkaResult<BorrowedMessage<'_>>> {
    let mut event = consumer.poll(wait);
    while event.is_none() && ffi::queue_length(consumer.client().native_client()) > 0 {
        event = consumer.poll(Duration::ZERO);
    }
    event
}

/// Fetches paused partitions again, without delay.
pub(crate) fn resume(consumer: &Consumer, partitions: &TopicPartitionList) -> Result<(), Error> {
    consumer.resume(partitions).map_err(from_kafka)?;
    ffi::wake_fetchers(consumer.client().native_client());
    Ok(())
}

/// The offset after the last one that a consumer has returned or skipped in a partition. `None` if
/// it hasn't returned or skipped any.
pub(crate) fn position(consumer: &Consumer, topic: &str, partition: i32) -> Option<i64> {
    match consumer.position().ok()?.find_partition(topic, partition)?.offset() {
        Offset::Offset(offset) => Some(offset),
        _ => None,
    }
}

/// Waits until Kafka has stored all commits. After an error, it may have stored any of them.
pub(crate) fn commit(
    consumer: &Consumer,
    topic: &str,
    commits: &[(i32, Commit)],
) -> Result<(), Error> {
    let mut list = TopicPartitionList::with_capacity(commits.len());
    for (partition, Commit { offset, metadata }) in commits {
        let mut element = list.add_partition(topic, *partition);
        element.set_offset(Offset::Offset(*offset)).map_err(from_kafka)?;
        element.set_metadata(metadata);
    }
    consumer.commit(&list, CommitMode::Sync).map_err(from_kafka)
}

#[cfg(test)]
mod tests {
    use pumphouse_pump::SystemClock;
    use pumphouse_test_support::eventually;

    use super::*;

    pub(super) fn consumer_at(address: String) -> Consumer {
        let settings = ClientSettings {
            bootstrap_servers: vec![address],
            tls: None,
            sasl: None,
            group_protocol: Some(GroupProtocol::Consumer),
            session_timeout: Duration::from_secs(12),
        };
        Client::new(settings, Arc::new(SystemClock::new()), MessageMemory::default())
            .consumer("a")
            .unwrap()
    }

    #[test]
    fn the_client_searches_for_certificate_authorities_unless_a_variable_names_them() {
        let probe = Some("probe".to_owned());
        assert_eq!(default_ca_location(|_| None), probe);
        assert_eq!(default_ca_location(|_| Some(String::new())), probe);
        for set in ["SSL_CERT_FILE", "SSL_CERT_DIR"] {
            assert_ne!(default_ca_location(|name| (name == set).then(|| "/ca".to_owned())), probe);
        }
    }

    /// The client logs a refused connection before it reports the error, so the queue starts with a
    /// log line.
    #[tokio::test]
    async fn a_poll_does_not_stop_at_a_log_line() {
        let consumer = consumer_at("127.0.0.1:1".to_owned());
        let waiting = || ffi::queue_length(consumer.client().native_client());
        eventually("a log line and two errors", || waiting() >= 3).await;

        assert!(matches!(poll(&consumer, Duration::ZERO), Some(Err(_))));
    }
}

//! Gives a conformance case its queues, and the hosts that read them. Each trial has its own
//! fixture.

use std::fmt::{Debug, Write};
use std::future::Future;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use async_trait::async_trait;
use parking_lot::Mutex;
use pumphouse_contract::ports::{
    Action, Ordering as Order, ReceiveRequest, Settlement, Sink, Source,
};
use pumphouse_contract::store::{Key, KeyKind};
use pumphouse_contract::{Address, Delivery, Outgoing};
use serde_json::Value;
use tokio::time::sleep;

use crate::backend::{Backend, QueueNames, QueueOptions, QueueSettings, Role};
use crate::configuration::{Configuration, Dispatch};
use crate::retry::CountTooHigh;
use crate::shared::Shared;
use crate::stalls::Stalls;
use crate::wrappers::RecordingSource;

/// Time limit for events that must happen.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(15);

/// The lease of messages that the case itself receives. If a response is lost, its messages come
/// back within [`TIMEOUT`].
pub(crate) const INSPECTION_LEASE: Duration = Duration::from_secs(30);

/// What a fixture needs of its hosts at the end of a trial.
#[async_trait]
pub(crate) trait TrialHost: Send + Sync {
    /// Stops the host and its workers.
    async fn close(&self);

    /// Fails if one of its workers runs unconfined.
    fn ensure_confined(&self) -> Result<()>;

    /// Describes what the host saw.
    fn history(&self) -> String;
}

#[derive(Clone)]
pub(crate) struct Fixture(Arc<Inner>);

struct Inner {
    shared: Arc<Shared>,
    configuration: Configuration,
    dispatch: Dispatch,
    prefix: String,
    backend: Box<dyn Backend>,
    next_number: AtomicU32,
    hosts: Mutex<Vec<Arc<dyn TrialHost>>>,
    stalls: Arc<Stalls>,
    high_count: OnceLock<CountTooHigh>,
}

impl Fixture {
    pub(crate) fn new(
        shared: Arc<Shared>,
        backend: Box<dyn Backend>,
        configuration: Configuration,
        dispatch: Dispatch,
        prefix: String,
    ) -> Self {
        Self(Arc::new(Inner {
            shared,
            configuration,
            dispatch,
            prefix,
            backend,
            next_number: AtomicU32::new(0),
            hosts: Mutex::default(),
            stalls: Arc::new(Stalls::new(configuration.min_stall)),
            high_count: OnceLock::new(),
        }))
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.0.shared
    }

    pub(crate) fn dispatch(&self) -> Dispatch {
        self.0.dispatch
    }

    pub(crate) fn configuration(&self) -> Configuration {
        self.0.configuration
    }

    pub(crate) fn backend(&self) -> &dyn Backend {
        &*self.0.backend
    }

    pub(crate) fn stalls(&self) -> Arc<Stalls> {
        self.0.stalls.clone()
    }

    /// Records that a delivery count was too high. Only the trial's first such error is kept.
    pub(crate) fn record_high_count(&self, error: CountTooHigh) {
        self.0.high_count.get_or_init(|| error);
    }

    pub(crate) fn high_count(&self) -> Option<CountTooHigh> {
        self.0.high_count.get().cloned()
    }

    pub(crate) fn ensure_confined(&self) -> Result<()> {
        self.0.hosts.lock().iter().try_for_each(|host| host.ensure_confined())
    }

    pub(crate) fn address(&self, queue: &str) -> Address {
        Address { broker: self.backend().broker().info().key, name: queue.to_owned() }
    }

    /// Creates a source and both destinations.
    pub(crate) async fn create_queues(&self) -> Result<Queues> {
        self.create_queues_with(QueueOptions::default()).await
    }

    /// Creates queues that allow a short lease, for cases that wait until one expires.
    pub(crate) async fn create_short_lease_queues(&self) -> Result<Queues> {
        self.create_queues_with(QueueOptions { has_short_lease: true, ..QueueOptions::default() })
            .await
    }

    pub(crate) async fn create_queues_with(&self, options: QueueOptions) -> Result<Queues> {
        let queues = self.name_queues();
        self.backend().create(&queues.names, options).await.context("creating the queues")?;
        Ok(queues)
    }

    /// Chooses the names of a source and its destinations, without creating them.
    pub(crate) fn name_queues(&self) -> Queues {
        let number = self.0.next_number.fetch_add(1, Ordering::SeqCst);
        let prefix = format!("{}-{number}", self.0.prefix);
        let names = QueueNames { prefix, suffix: self.configuration().queue_suffix };
        Queues { fixture: self.clone(), names }
    }

    pub(crate) fn register_host(&self, host: Arc<dyn TrialHost>) {
        self.0.hosts.lock().push(host);
    }

    /// Stops the remaining hosts, also after a failure.
    pub(crate) async fn close(&self) {
        let hosts = std::mem::take(&mut *self.0.hosts.lock());
        for host in hosts {
            host.close().await;
        }
        self.backend().close().await;
    }

    /// Describes what the hosts saw, for the error message of a failed trial.
    pub(crate) fn history(&self) -> String {
        let mut history = String::new();
        for host in self.0.hosts.lock().iter() {
            // Writing to a string can't fail.
            let _ = write!(history, "\n{}", host.history());
        }
        history
    }
}

/// A source and its destinations.
#[derive(Clone)]
pub(crate) struct Queues {
    pub(crate) fixture: Fixture,
    pub(crate) names: QueueNames,
}

impl Queues {
    pub(crate) fn queue(&self, role: Role) -> String {
        self.names.of(role)
    }

    fn backend(&self) -> &dyn Backend {
        self.fixture.backend()
    }

    /// Sends a message whose body is a command for the test handler. The tag names the message and
    /// is also its ordering key, so the messages of a case don't wait for each other on ordered
    /// sources.
    pub(crate) async fn send(&self, tag: &str, command: Value) -> Result<()> {
        self.send_keyed(tag, tag, command).await
    }

    pub(crate) async fn send_keyed(&self, key: &str, tag: &str, mut command: Value) -> Result<()> {
        add_tag(&mut command, tag);
        let message = Outgoing {
            ordering_key: Some(key.to_owned()),
            body: command.to_string().into(),
            ..Outgoing::default()
        };
        self.send_message(message).await
    }

    /// Like [`send`](Self::send), but without an ordering key.
    pub(crate) async fn send_without_key(&self, tag: &str, mut command: Value) -> Result<()> {
        add_tag(&mut command, tag);
        let message = Outgoing { body: command.to_string().into(), ..Outgoing::default() };
        self.send_message(message).await
    }

    pub(crate) async fn send_message(&self, message: Outgoing) -> Result<()> {
        self.backend().send(&self.names, message).await.context("sending to the source")
    }

    /// Sends a message whose body doesn't match its declared encoding. Backends without encodings
    /// treat it as an ordinary message.
    pub(crate) async fn send_undecodable(&self, key: &str) -> Result<()> {
        let message = Outgoing {
            ordering_key: Some(key.to_owned()),
            body: "no base64, and no zlib".into(),
            ..Outgoing::default()
        };
        self.backend().send_undecodable(&self.names, message).await.context("sending to the source")
    }

    pub(crate) async fn source(&self) -> Result<Arc<dyn Source>> {
        let source = self.backend().source(&self.names).await.context("opening the source")?;
        Ok(RecordingSource::new(source, Arc::default(), self.fixture.stalls()))
    }

    pub(crate) async fn sink(&self, role: Role) -> Result<Arc<dyn Sink>> {
        self.backend().sink(&self.queue(role)).await.context("opening a destination")
    }

    /// Opens a queue for the case itself, bypassing the proxy that counts and breaks the hosts'
    /// requests.
    pub(crate) async fn direct_source(&self, role: Role) -> Result<Arc<dyn Source>> {
        let source = self.backend().reader(&self.queue(role)).await;
        let source = source.context("opening a queue without the proxy")?;
        Ok(RecordingSource::new(source, Arc::default(), self.fixture.stalls()))
    }

    pub(crate) async fn facts(&self) -> Result<QueueSettings> {
        self.backend().settings(&self.names).await
    }

    pub(crate) async fn depth(&self, role: Role) -> Result<u64> {
        self.backend().depth(&self.queue(role)).await
    }

    /// Waits until a queue has exactly `messages` messages.
    pub(crate) async fn wait_for_depth(&self, role: Role, messages: u64) -> Result<()> {
        let started = Instant::now();
        let mut pause = POLL_INTERVAL * 4;
        loop {
            let depth = self.depth(role).await?;
            if depth == messages {
                return Ok(());
            }
            if started.elapsed() > TIMEOUT + self.backend().depth_delay() * 3 {
                bail!("{role:?} holds {depth} messages, expected {messages}");
            }
            sleep(pause).await;
            pause = (pause * 3 / 2).min(POLL_INTERVAL * 16);
        }
    }

    /// Removes and returns `number` messages from a destination, and checks that no others are
    /// left.
    pub(crate) async fn take_copies(&self, role: Role, number: usize) -> Result<Vec<Delivery>> {
        let source = self.direct_source(role).await?;
        let started = Instant::now();
        let mut copies = Vec::new();
        while copies.len() < number {
            ensure!(
                started.elapsed() < TIMEOUT,
                "{role:?} got {} copies, expected {number}",
                copies.len()
            );
            copies.extend(receive_and_ack(&*source, Duration::from_secs(1)).await?);
        }
        copies.extend(receive_and_ack(&*source, Duration::ZERO).await?);
        ensure_eq(&format!("copies at {role:?}"), copies.len(), number)?;
        Ok(copies)
    }

    /// Removes and returns the only message of a destination.
    pub(crate) async fn take_copy(&self, role: Role) -> Result<Delivery> {
        self.take_copies(role, 1).await?.pop().context("no copy")
    }

    /// The name of the subscription that reads one of these queues, and of its handler.
    pub(crate) fn subscription(&self, reads: Role) -> String {
        format!("{}-{reads:?}", self.names.prefix).to_lowercase()
    }

    /// The store's key under which hosts count the calls for this message that a crash has
    /// interrupted.
    pub(crate) fn suspect_key(&self, reads: Role, message_id: &str) -> Key {
        let scope = format!("test/{0}/test/{0}", self.subscription(reads)).into();
        Key { kind: KeyKind::Suspect, scope, name: message_id.to_owned() }
    }

    /// Receives and releases the only message of a queue `times` times without handling it. Returns
    /// its id.
    pub(crate) async fn receive_and_release(&self, role: Role, times: usize) -> Result<String> {
        let source = self.direct_source(role).await?;
        let started = Instant::now();
        let (mut done, mut id) = (0, String::new());
        while done < times {
            ensure!(started.elapsed() < TIMEOUT, "only {done} of {times} deliveries");
            for delivery in source.receive(request(1, Duration::from_secs(1))).await? {
                done += 1;
                settle(&*source, &delivery, Action::Release(Duration::ZERO)).await?;
                id.clone_from(&delivery.message.id);
            }
        }
        Ok(id)
    }
}

/// Adds the message's tag to its command.
pub(crate) fn add_tag(command: &mut Value, tag: &str) {
    if let Some(command) = command.as_object_mut() {
        command.insert("tag".to_owned(), tag.into());
    }
}

pub(crate) fn request(max: usize, wait: Duration) -> ReceiveRequest {
    ReceiveRequest { max, wait, lease: INSPECTION_LEASE }
}

/// Receives the available messages and removes them.
pub(crate) async fn receive_and_ack(source: &dyn Source, wait: Duration) -> Result<Vec<Delivery>> {
    let capabilities = *source.capabilities();
    let max = if capabilities.ordering == Order::Key { 1 } else { capabilities.receive_batch };
    let received = source.receive(request(max, wait)).await?;
    for delivery in &received {
        settle(source, delivery, Action::Remove).await?;
    }
    Ok(received)
}

/// Acknowledges or releases one delivery, and fails if the broker doesn't confirm that.
pub(crate) async fn settle(source: &dyn Source, delivery: &Delivery, action: Action) -> Result<()> {
    let settlement = Settlement { receipt: delivery.receipt.clone(), action };
    for answer in source.settle(vec![settlement]).await {
        if let Err(error) = answer {
            bail!("{action:?} failed with {:?}: {}", error.failure, error.text);
        }
    }
    Ok(())
}

pub(crate) async fn wait_until(what: &str, condition: impl FnMut() -> bool) -> Result<()> {
    Ok(pumphouse_test_support::wait_until(TIMEOUT, what, condition).await?)
}

pub(crate) fn ensure_eq<T: PartialEq + Debug>(what: &str, actual: T, expected: T) -> Result<()> {
    ensure!(actual == expected, "{what}: expected {expected:?}, saw {actual:?}");
    Ok(())
}

/// Runs both concurrently and returns the first error.
pub(crate) async fn both<A, B>(
    first: impl Future<Output = Result<A>>,
    second: impl Future<Output = Result<B>>,
) -> Result<(A, B)> {
    futures_util::future::try_join(first, second).await
}

//! A small host for the tests of dead-letter jobs. It has the embedded broker, a SQLite store with
//! its index of dead letters, and the subscription `work`. Its destination for rejected messages is
//! the queue `dead`.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::ports::{
    Action, BoxFuture, Call, Capabilities, Event, Handler, Invocation, Observer, ReceiveError,
    ReceiveRequest, SettleError, SettleFailure, Settlement, Sink, Source, Version,
};
use pumphouse_contract::routing::BindingStates;
use pumphouse_contract::{
    CallReport, Clock, Count, DeadLetterResult, Delivery, Fault, LeaseBudget, Message, Outcome,
    Outgoing, Policy, Reason, Receipt, RejectionCause, RejectionOrigin, TextError, to_dead_letter,
};
use pumphouse_dead_letters::{
    Catalog, DeadLetterService, DestinationInfo, IndexingSink, Publishing, Target,
};
use pumphouse_embedded::EmbeddedQueues;
use pumphouse_pump::{BindingSettings, Pump, Routing, Settings, Sinks, Subscription, SystemClock};
use pumphouse_store::Store;
use pumphouse_store::dead_letters::{
    DeadLetters, Entry, Filter, Index, JobRequest, JobStatus, Operation,
};
use pumphouse_store::unsent::QueuedUnsent;
use tempfile::TempDir;

use crate::lock::ExpiringLocks;

pub(crate) struct Host {
    pub(crate) service: DeadLetterService,
    pub(crate) catalog: Arc<TestCatalog>,
    pub(crate) handler: TestHandler,
    pub(crate) index: Arc<dyn Index>,
    pub(crate) binding_states: Arc<dyn BindingStates>,
    pub(crate) unsent: QueuedUnsent,
    /// The store's locks, which a test can make expire.
    pub(crate) state: Arc<ExpiringLocks>,
    /// Publishes to the destination, and records in the index.
    indexing_sink: Arc<IndexingSink>,
    clock: Arc<dyn Clock>,
    _directory: TempDir,
}

impl Host {
    pub(crate) async fn start() -> Self {
        Self::start_with(|_| {}).await
    }

    pub(crate) async fn start_with(change: impl FnOnce(&mut Subscription)) -> Self {
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
        let broker = EmbeddedQueues::memory(clock.clone());
        for queue in ["work", "dead"] {
            broker.create(queue).await.unwrap();
        }

        let directory = tempfile::tempdir().unwrap();
        let store = pumphouse_sqlite::open(directory.path()).unwrap();
        let index = store.dead_letters.clone();
        let indexing_sink = Arc::new(IndexingSink {
            sink: broker.sink("dead").unwrap(),
            destination: "dead".into(),
            index: index.clone(),
        });

        let handler = TestHandler::new("acme/work");
        let mut subscription = Subscription {
            name: "work".into(),
            source_name: "work".into(),
            source: broker.source("work").unwrap(),
            bindings: vec![BindingSettings::new(
                Arc::new(handler.clone()),
                settings().lease.deadline,
                Arc::new(NoObserver),
            )],
            routing: Routing {
                states: Some(store.binding_states.clone()),
                scope: "acme/work".into(),
                ..Routing::default()
            },
            sinks: Sinks { dead_letter: Some(indexing_sink.clone()), ..Sinks::default() },
            limits: Vec::new(),
            spare_calls: None,
            rate_limiters: Vec::new(),
            on_hold: None,
            retention: Arc::default(),
            tail: Arc::default(),
            observer: Arc::new(NoObserver),
            tracer: None,
            message_memory: Default::default(),
            clock: clock.clone(),
            settings: settings(),
        };
        change(&mut subscription);
        // A real host gives an eighth of its memory to messages.
        let host_memory = (subscription.message_memory.capacity() as u64).saturating_mul(8);
        let pump = Pump::start_paused(subscription);

        let catalog = Arc::new(TestCatalog {
            broker,
            pump: Arc::new(pump),
            is_shared: false.into(),
            is_removed: false.into(),
            senders_choose_ids: false.into(),
            traffic: Arc::default(),
        });
        let state = Arc::new(ExpiringLocks::new(store.keys));
        let store = Store { keys: state.clone(), ..store };
        let service = DeadLetterService::new(&store, catalog.clone(), clock.clone(), host_memory);
        Self {
            service,
            catalog,
            handler,
            index,
            binding_states: store.binding_states,
            unsent: QueuedUnsent(store.queues),
            state,
            indexing_sink,
            clock,
            _directory: directory,
        }
    }

    /// Adds a dead letter as this host would, and returns its entry.
    pub(crate) async fn reject(&self, key: Option<&str>, body: &str) -> Entry {
        self.indexing_sink.publish(self.dead_letter(key, body)).await.unwrap();
        self.entries().await.pop().unwrap()
    }

    /// Like [`reject`](Self::reject), with the ordering key `k` and the header `order`.
    pub(crate) async fn reject_order(&self, order: &'static str, body: &str) {
        let mut letter = self.dead_letter(Some("k"), body);
        letter.headers.set("order", order);
        self.indexing_sink.publish(letter).await.unwrap();
    }

    /// Like [`reject`](Self::reject), after a commit whose messages couldn't be published.
    pub(crate) async fn reject_committed(&self, body: &str) {
        let cause = RejectionCause::Committed("refused".into());
        let letter = self.dead_letter_with("work/acme/work@0", None, body, &cause);
        self.indexing_sink.publish(letter).await.unwrap();
    }

    /// Adds the same dead letter twice. That happens if a host crashes during a rejection, and the
    /// destination doesn't deduplicate.
    pub(crate) async fn reject_twice(&self, body: &str) {
        for _ in 0..2 {
            let letter = Outgoing { deduplication_id: None, ..self.dead_letter(None, body) };
            self.indexing_sink.publish(letter).await.unwrap();
        }
    }

    /// Like [`reject`](Self::reject), with this value of the header `rejectedBy`, which names the
    /// subscription and the handler.
    pub(crate) async fn reject_by(&self, rejected_by: &str, body: &str) -> Entry {
        self.indexing_sink.publish(self.dead_letter_of(rejected_by, None, body)).await.unwrap();
        self.entries().await.pop().unwrap()
    }

    /// Adds a dead letter that the index doesn't know. It lacks the header `rejectedBy`, as if the
    /// broker had allowed too few headers.
    pub(crate) async fn reject_with_less_metadata(&self, body: &str) {
        let mut letter = self.dead_letter(None, body);
        letter.reduce_metadata();
        self.indexing_sink.sink.publish(letter).await.unwrap();
    }

    /// Like [`reject`](Self::reject), on a host whose clock is an hour ahead.
    pub(crate) async fn reject_with_fast_clock(&self, body: &str) {
        let mut letter = self.dead_letter(None, body);
        letter.rejection.as_mut().unwrap().timestamp.0 += 3_600_000;
        self.indexing_sink.publish(letter).await.unwrap();
    }

    /// Adds a dead letter with a large body, and with its number as the ordering key.
    pub(crate) async fn reject_large(&self, number: usize, bytes: usize) {
        let name = number.to_string();
        let letter =
            Outgoing { body: vec![b'x'; bytes].into(), ..self.dead_letter(Some(&name), &name) };
        self.indexing_sink.publish(letter).await.unwrap();
    }

    /// Adds a message without metadata, as a broker's own policy does. Returns its id.
    pub(crate) async fn move_message(&self, body: &'static str) -> String {
        let message = Outgoing { body: body.into(), ..Outgoing::default() };
        self.indexing_sink.sink.publish(message).await.unwrap()
    }

    /// Adds a dead letter that the index doesn't know.
    pub(crate) async fn reject_elsewhere(&self, key: Option<&str>, body: &str) {
        self.indexing_sink.sink.publish(self.dead_letter(key, body)).await.unwrap();
    }

    fn dead_letter(&self, key: Option<&str>, body: &str) -> Outgoing {
        self.dead_letter_of("work/acme/work@0", key, body)
    }

    fn dead_letter_of(&self, rejected_by: &str, key: Option<&str>, body: &str) -> Outgoing {
        self.dead_letter_with(rejected_by, key, body, &RejectionCause::Handler("no".into()))
    }

    fn dead_letter_with(
        &self,
        rejected_by: &str,
        key: Option<&str>,
        body: &str,
        cause: &RejectionCause,
    ) -> Outgoing {
        let message = Message {
            id: body.to_owned(),
            ordering_key: key.map(str::to_owned),
            body: body.to_owned().into(),
            ..Message::default()
        };
        let origin =
            RejectionOrigin { source: "work", position: None, rejected_by, now: self.clock.wall() };
        to_dead_letter(&message, Count(0), Reason::None, cause, origin)
    }

    pub(crate) async fn entries(&self) -> Vec<Entry> {
        self.service.list(Filter::default(), None, 100).await.unwrap().entries
    }

    /// The number of messages in a queue, according to the broker.
    pub(crate) fn depth(&self, queue: &str) -> u64 {
        self.catalog.broker.depth(queue).unwrap().messages.unwrap()
    }

    pub(crate) async fn run(&self, request: JobRequest) -> JobStatus {
        self.finish(&self.service.start(request).await.unwrap().unwrap()).await
    }

    pub(crate) async fn finish(&self, job: &str) -> JobStatus {
        let status = self.service.wait(job, 0, Duration::from_secs(60)).await.unwrap().unwrap();
        assert!(status.done, "{status:?}");
        status
    }

    /// Runs a job, asserts that it has no errors, and returns the result of each dead letter.
    pub(crate) async fn results(&self, request: JobRequest) -> Vec<DeadLetterResult> {
        let status = self.run(request).await;
        assert!(status.errors.is_empty(), "{status:?}");
        status.results.iter().map(|report| report.result).collect()
    }
}

/// A job for these dead letters. If `entries` is empty, the job selects all.
pub(crate) fn job(operation: Operation, entries: &[&Entry]) -> JobRequest {
    let ids = (!entries.is_empty()).then(|| entries.iter().map(|entry| entry.id.clone()).collect());
    let filter = Filter { ids, ..Filter::default() };
    JobRequest { operation, filter, dry_run: false, started_by: "alice".into(), token: None }
}

fn settings() -> Settings {
    Settings {
        concurrency: 4,
        policy: Policy::default(),
        batch: None,
        reads_dead_letters: false,
        lease: LeaseBudget {
            deadline: Duration::from_secs(30),
            margin: Duration::from_secs(10),
            settle_timeout: Duration::from_secs(5),
            settle_tries: 3,
        },
        receive_wait: Duration::from_secs(1),
        receive_margin: Duration::from_secs(5),
    }
}

pub(crate) struct TestCatalog {
    pub(crate) broker: EmbeddedQueues,
    pump: Arc<Pump>,
    /// Whether the destination has several tenants, and the broker's own policy moves messages to
    /// it. Senders can then forge the metadata.
    pub(crate) is_shared: AtomicBool,
    /// Whether the configuration no longer names the destination.
    pub(crate) is_removed: AtomicBool,
    /// Whether all messages in the destination have the same id, and no time.
    pub(crate) senders_choose_ids: AtomicBool,
    pub(crate) traffic: Arc<Mutex<Traffic>>,
}

impl Catalog for TestCatalog {
    fn destinations(&self) -> Vec<DestinationInfo> {
        if self.is_removed.load(SeqCst) {
            return Vec::new();
        }
        vec![DestinationInfo {
            name: "dead".into(),
            subscriptions: vec!["work".into()],
            is_unused: false,
            has_several_tenants: self.is_shared.load(SeqCst),
            reports_depth: true,
            keeps_removed_messages: false,
            max_silence: Duration::ZERO,
        }]
    }

    fn open_reader<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Source>, TextError>> {
        let source: Arc<dyn Source> = Arc::new(TestSource {
            inner: self.broker.source(name).unwrap(),
            has_same_ids: self.senders_choose_ids.load(SeqCst),
            traffic: self.traffic.clone(),
        });
        Box::pin(async { Ok(source) })
    }

    fn depth<'a>(&'a self, destination: &'a str) -> BoxFuture<'a, Option<u64>> {
        Box::pin(async { self.broker.depth(destination)?.messages })
    }

    fn is_native<'a>(&'a self, _: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(async { self.is_shared.load(SeqCst) })
    }

    fn target(&self, subscription: &str) -> Option<Target> {
        let bindings = &self.pump.subscription().bindings;
        (subscription == "work").then(|| Target {
            handlers: bindings.iter().map(|it| it.handler_name().to_string()).collect(),
            source: "work".into(),
            topic: None,
            is_ordered: true,
            publishing: Publishing::Safe,
            pump: Some(self.pump.clone()),
        })
    }

    fn open_publisher<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, TextError>> {
        Box::pin(async { Ok(self.broker.sink(name).unwrap()) })
    }
}

/// Records the requests that jobs send to the destination's broker, and can make them fail.
#[derive(Default)]
pub(crate) struct Traffic {
    pub(crate) received: Vec<Receipt>,
    pub(crate) settled: Vec<Settlement>,
    /// The most messages that one receive has returned.
    pub(crate) largest_receive: usize,
    /// The most messages that one request has removed.
    pub(crate) largest_removal: usize,
    /// A queue of errors. Each request to remove or release messages takes the first one, and fails
    /// with it.
    pub(crate) failures: VecDeque<SettleFailure>,
}

struct TestSource {
    inner: Arc<dyn Source>,
    /// Whether to imitate a broker on which senders choose the ids. Every message then has the same
    /// id, and no time.
    has_same_ids: bool,
    traffic: Arc<Mutex<Traffic>>,
}

impl Source for TestSource {
    fn capabilities(&self) -> &Capabilities {
        self.inner.capabilities()
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(async move {
            let mut deliveries = self.inner.receive(request).await?;
            self.traffic.lock().received.extend(deliveries.iter().map(|it| it.receipt.clone()));
            let largest = self.traffic.lock().largest_receive.max(deliveries.len());
            self.traffic.lock().largest_receive = largest;
            if self.has_same_ids {
                for delivery in &mut deliveries {
                    let message = Arc::make_mut(&mut delivery.message);
                    message.published_at = None;
                    delivery.position = Some(std::mem::replace(&mut message.id, "same".into()));
                }
            }
            Ok(deliveries)
        })
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        let mut traffic = self.traffic.lock();
        if let Some(failure) = traffic.failures.pop_front() {
            let fail =
                move |settlement| Err(SettleError { settlement, failure, text: "no".into() });
            return Box::pin(async move { batch.into_iter().map(fail).collect() });
        }
        let removals = batch.iter().filter(|it| it.action == Action::Remove).count();
        traffic.largest_removal = traffic.largest_removal.max(removals);
        traffic.settled.extend(batch.clone());
        self.inner.settle(batch)
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        self.inner.extend(receipt, lease)
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.inner.close()
    }
}

/// Defers the body `bad`, and acknowledges all others.
#[derive(Clone)]
pub(crate) struct TestHandler {
    name: &'static str,
    calls: Arc<Mutex<Vec<String>>>,
    is_deferring: Arc<AtomicBool>,
}

impl TestHandler {
    pub(crate) fn new(name: &'static str) -> Self {
        Self { name, calls: Arc::default(), is_deferring: Arc::default() }
    }

    /// Makes it defer every message.
    pub(crate) fn set_deferring(&self, is_deferring: bool) {
        self.is_deferring.store(is_deferring, SeqCst);
    }

    /// The bodies of all calls.
    pub(crate) fn calls(&self) -> Vec<String> {
        self.calls.lock().clone()
    }
}

impl Handler for TestHandler {
    fn version(&self) -> Arc<dyn Version> {
        Arc::new(self.clone())
    }

    fn max_calls(&self) -> Option<usize> {
        None
    }
}

impl Version for TestHandler {
    fn name(&self) -> &str {
        self.name
    }

    fn digest(&self) -> &str {
        "0"
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn Call>, Fault>> {
        let (calls, is_deferring) = (self.calls.clone(), self.is_deferring.load(SeqCst));
        let call = move |invocation: Invocation| async move {
            let body = String::from_utf8_lossy(&invocation.message.body).into_owned();
            let outcome =
                if is_deferring || body == "bad" { Outcome::Defer(None) } else { Outcome::Ack };
            calls.lock().push(body);
            CallReport::outcome(outcome)
        };
        Box::pin(async { Ok(Box::new(call) as Box<dyn Call>) })
    }
}

struct NoObserver;

impl Observer for NoObserver {
    fn record(&self, _: Event<'_>) {}
}

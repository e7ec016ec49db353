//! The broker: its queues, and how it opens and closes.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use pumphouse_contract::ports::{Depth, Sink, Source};
use pumphouse_contract::{Clock, Timestamp};
use tokio::sync::oneshot;

use crate::error::{BrokerError, StoreError};
use crate::ledger::{Entry, Ledger, Sequence};
use crate::limits::{Limits, Quota};
use crate::lock::DirectoryLock;
use crate::ops::{Create, Op};
use crate::queue::{Queue, Queues, check_name};
use crate::sink::QueueSink;
use crate::source::QueueSource;
use crate::store::{Store, Stored};
use crate::writer::Writer;

/// The embedded broker. Clones share the same queues.
#[derive(Clone)]
pub struct Broker(pub(crate) Arc<Inner>);

impl std::fmt::Debug for Broker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Broker").field("queues", &self.queues()).finish_non_exhaustive()
    }
}

pub(crate) struct Inner {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) backing: Backing,
    pub(crate) queues: Arc<Queues>,
    pub(crate) quota: Arc<Quota>,
    /// A random number for this run of the broker. It is part of every receipt and message id.
    pub(crate) opening: u32,
    serial: AtomicU64,
    sequence: AtomicU64,
    closed: AtomicBool,
}

/// Where a change must be stored before anyone sees it.
pub(crate) enum Backing {
    Memory,
    Durable(Writer),
}

impl Broker {
    /// Creates a broker in memory with the limits [`Limits::MEMORY`]. Its messages are lost when it is dropped.
    #[must_use]
    pub fn memory(clock: Arc<dyn Clock>) -> Self {
        Self::memory_within(clock, Limits::MEMORY)
    }

    /// Creates a broker in memory with the given limits.
    #[must_use]
    pub fn memory_within(clock: Arc<dyn Clock>, limits: Limits) -> Self {
        Self::new(clock, Backing::Memory, Arc::default(), Quota::new(limits))
    }

    /// Opens the durable broker of a state directory with the limits [`Limits::DURABLE`]. Creates the directory if it
    /// doesn't exist, and locks it until the broker is closed.
    ///
    /// Messages that an earlier process had received but not settled are available again. Delays continue.
    ///
    /// # Errors
    /// Fails if another host uses the directory, if the directory can't be used, or if its store is damaged or was
    /// written by a newer version.
    pub async fn open(directory: &Path, clock: Arc<dyn Clock>) -> Result<Self, BrokerError> {
        Self::open_within(directory, clock, Limits::DURABLE).await
    }

    /// Opens the durable broker with the given limits.
    ///
    /// # Errors
    /// Fails like [`Self::open`].
    pub async fn open_within(
        directory: &Path,
        clock: Arc<dyn Clock>,
        limits: Limits,
    ) -> Result<Self, BrokerError> {
        let directory = directory.to_owned();
        let opening = tokio::task::spawn_blocking(move || open(directory, clock, limits));
        opening.await.map_err(|_| StoreError::Closed)?
    }

    fn new(
        clock: Arc<dyn Clock>,
        backing: Backing,
        queues: Arc<Queues>,
        quota: Arc<Quota>,
    ) -> Self {
        // The standard library seeds this hasher with random numbers from the system.
        let random = RandomState::new().hash_one(std::process::id());
        Self(Arc::new(Inner {
            clock,
            backing,
            queues,
            quota,
            opening: u32::try_from(random >> 32).unwrap_or_default(),
            serial: AtomicU64::new(0),
            sequence: AtomicU64::new(1),
            closed: AtomicBool::new(false),
        }))
    }

    /// Creates a queue. Does nothing if it exists.
    ///
    /// # Errors
    /// Fails if the name isn't valid, or if the store can't save the queue.
    pub async fn create(&self, queue: &str) -> Result<(), BrokerError> {
        check_name(queue)?;
        self.0.usable()?;
        if self.exists(queue) {
            return Ok(());
        }
        let writer = match &self.0.backing {
            Backing::Memory => {
                self.0.queues.add(queue, Queue::new(0));
                return Ok(());
            }
            Backing::Durable(writer) => writer,
        };
        let (reply, answer) = oneshot::channel();
        let queues = Arc::clone(&self.0.queues);
        let create = Create { name: queue.to_owned(), queues, row: 0, reply };
        writer.reserve().await?.send(Op::Create(create));
        Ok(writer.answer(answer).await?)
    }

    /// Whether the queue exists.
    #[must_use]
    pub fn exists(&self, queue: &str) -> bool {
        self.0.queues.get(queue).is_some()
    }

    /// The names of all queues, sorted.
    #[must_use]
    pub fn queues(&self) -> Vec<String> {
        self.0.queues.names()
    }

    /// The number of messages in a queue and the age of the oldest. `None` if the queue doesn't exist.
    #[must_use]
    pub fn depth(&self, queue: &str) -> Option<Depth> {
        self.0.queues.get(queue).map(|queue| self.0.depth(&queue))
    }

    /// A source that receives from a queue. The queue may be created later. Until then, receiving fails.
    ///
    /// # Errors
    /// Fails if the name isn't valid or the broker is closed.
    pub fn source(&self, queue: &str) -> Result<Arc<dyn Source>, BrokerError> {
        check_name(queue)?;
        self.0.usable()?;
        Ok(Arc::new(QueueSource::new(self.clone(), queue)))
    }

    /// A sink that publishes to a queue. The queue may be created later. Until then, publishing fails.
    ///
    /// # Errors
    /// Fails if the name isn't valid or the broker is closed.
    pub fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>, BrokerError> {
        check_name(queue)?;
        self.0.usable()?;
        Ok(Arc::new(QueueSink::new(self.clone(), queue)))
    }

    /// Why the store failed, for readiness checks. `None` if it works. A failed store works again only after a
    /// restart.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        match &self.0.backing {
            Backing::Memory => None,
            Backing::Durable(writer) => writer.problem().map(ToString::to_string),
        }
    }

    /// Completes pending operations, rejects new ones and unlocks the state directory. Receivers that wait for
    /// messages stop waiting. Deliveries that aren't settled yet will be delivered again.
    pub async fn close(&self) {
        self.0.closed.store(true, Ordering::Release);
        self.0.queues.wake_all();
        if let Backing::Durable(writer) = &self.0.backing {
            writer.close().await;
        }
    }
}

impl Inner {
    /// Fails if the broker is closed.
    pub(crate) fn usable(&self) -> Result<(), StoreError> {
        if self.closed.load(Ordering::Acquire) { Err(StoreError::Closed) } else { Ok(()) }
    }

    /// The next sequence number in memory. Call it while the queue is locked, so that the numbers follow the queue's
    /// order.
    pub(crate) fn next_sequence(&self) -> Sequence {
        self.sequence.fetch_add(1, Ordering::Relaxed)
    }

    /// A message id of 32 hexadecimal digits that sorts by time: 12 digits for the time, 8 for this run of the
    /// broker, and 12 for a serial number.
    pub(crate) fn message_id(&self, now: Timestamp) -> String {
        let serial = self.serial.fetch_add(1, Ordering::Relaxed) & 0xffff_ffff_ffff;
        let number =
            (u128::from(now.0) << 80) | (u128::from(self.opening) << 48) | u128::from(serial);
        format!("{number:032x}")
    }

    pub(crate) fn depth(&self, queue: &Queue) -> Depth {
        let (messages, oldest) = queue.read(Ledger::depth);
        let now = self.clock.wall();
        Depth {
            messages: u64::try_from(messages).ok(),
            oldest_age: oldest.map(|oldest| now.since(oldest)),
        }
    }
}

fn open(directory: PathBuf, clock: Arc<dyn Clock>, limits: Limits) -> Result<Broker, BrokerError> {
    let unusable = |source| BrokerError::Directory { directory: directory.clone(), source };
    make_directory(&directory).map_err(unusable)?;
    let lock = DirectoryLock::take(&directory)?;
    let store = Store::open(&directory)?;
    let quota = Quota::new(limits);
    let queues = load(&store, clock.as_ref(), &quota)
        .map_err(|source| BrokerError::Open { path: store.path().to_owned(), source })?;
    let writer = Writer::start(store, lock, Arc::clone(&clock)).map_err(unusable)?;
    tracing::info!(directory = %directory.display(), "embedded broker started");
    Ok(Broker::new(clock, Backing::Durable(writer), Arc::new(queues), quota))
}

/// Creates the directory with access for this user only, and syncs its parent so that it survives a crash.
fn make_directory(directory: &Path) -> std::io::Result<()> {
    if directory.is_dir() {
        return Ok(());
    }
    let mut builder = std::fs::DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.create(directory)?;
    match directory.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => std::fs::File::open(parent)?.sync_all(),
        _ => std::fs::File::open(".")?.sync_all(),
    }
}

/// Builds the queues from the store.
fn load(store: &Store, clock: &dyn Clock, quota: &Arc<Quota>) -> rusqlite::Result<Queues> {
    let mut ledgers: BTreeMap<i64, Ledger> = BTreeMap::new();
    let mut keys = HashMap::new();
    let now = clock.mono();
    store.messages(clock.wall(), |stored| {
        let ledger = ledgers.entry(stored.queue).or_default();
        let (sequence, left) = (stored.sequence, stored.left);
        let entry = entry(stored, &mut keys, quota);
        match left {
            Some(left) => ledger.restore(sequence, entry, now.plus(left)),
            None => ledger.push(sequence, entry),
        }
    })?;
    let queues = Queues::default();
    for (row, name) in store.queues()? {
        queues.add(&name, Queue::with(row, ledgers.remove(&row).unwrap_or_default()));
    }
    Ok(queues)
}

fn entry(stored: Stored, keys: &mut HashMap<String, Arc<str>>, quota: &Arc<Quota>) -> Entry {
    Entry {
        key: stored.key.map(|key| {
            let shared = Arc::from(key.as_str());
            Arc::clone(keys.entry(key).or_insert(shared))
        }),
        published_at: stored.published_at,
        count: stored.count,
        first_received_at: stored.first_received_at,
        message: None,
        _charge: quota.forced_slot(),
    }
}

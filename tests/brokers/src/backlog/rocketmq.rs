//! Counts the messages that a RocketMQ consumer group hasn't acknowledged yet, for tests.
//!
//! On a FIFO topic the group's offset is enough: a queue's offset advances only when its first
//! message is acknowledged.
//!
//! On a normal topic, the offsets don't tell. The broker logs a `Checkpoint` for each pop and each
//! change of a lease, and an entry for each acknowledgement. When a checkpoint expires without an
//! acknowledgement, the broker puts a *copy* of the message on the group's retry topic.
//!
//! This module reads that log, which removes nothing. A message is done when every checkpoint of
//! its latest copy is acknowledged.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use anyhow::Result;
use serde::Deserialize;
use tokio::sync::Mutex;

use crate::remoting::{Offsets, StoredMessage, offsets, pull};

/// The broker's internal topics for checkpoints. `WAITING` has them until their lease ends, and
/// `DUE` afterwards.
const WAITING: &str = "rmq_sys_wheel_timer";
const DUE: &str = "rmq_sys_REVIVE_LOG_test";

/// The position of a message for a group: topic, group, queue, offset.
type Position = (String, String, u32, u64);

/// A checkpoint: the messages of one pop, and the time of the pop.
#[derive(Debug, Deserialize)]
struct Checkpoint {
    #[serde(rename = "so")]
    start: u64,
    #[serde(rename = "pt")]
    popped: u64,
    #[serde(rename = "n")]
    messages: u64,
    #[serde(rename = "q")]
    queue: u32,
    #[serde(rename = "t")]
    topic: String,
    #[serde(rename = "c")]
    group: String,
    /// The offsets of the messages, relative to `start`.
    #[serde(rename = "d", default)]
    distances: Vec<u64>,
}

#[derive(Debug, Deserialize)]
struct Acknowledged {
    #[serde(rename = "ao")]
    offset: u64,
    #[serde(rename = "so")]
    start: u64,
    #[serde(rename = "pt")]
    popped: u64,
    #[serde(rename = "q")]
    queue: u32,
    #[serde(rename = "t")]
    topic: String,
    #[serde(rename = "c")]
    group: String,
}

/// Identifies a checkpoint: the first offset and the time of its pop.
type Pop = (u64, u64);

#[derive(Debug, Default)]
struct LogState {
    /// For each queue of the log: its topic, its number, and the next offset to read.
    read: Vec<(&'static str, u32, u64)>,
    checkpoints: BTreeMap<Position, BTreeSet<Pop>>,
    /// Acknowledgements that were read, but don't count until the next read. See [`Log::refresh`].
    pending: Vec<(Position, Pop)>,
    acknowledged: BTreeMap<Position, BTreeSet<Pop>>,
    /// When the last read of the log began.
    read_at: Option<Instant>,
}

/// The part of the broker's checkpoint log that was read so far.
#[derive(Debug)]
pub struct Log {
    broker: String,
    state: Mutex<LogState>,
}

impl Log {
    /// Creates a reader that starts at the beginning of the log. `queues` is the broker's setting
    /// `reviveQueueNum`.
    pub fn new(broker: &str, queues: u32) -> Self {
        let due = (0..queues).map(|queue| (DUE, queue, 0));
        let read = std::iter::once((WAITING, 0, 0)).chain(due).collect();
        let state = Mutex::new(LogState { read, ..LogState::default() });
        Self { broker: broker.to_owned(), state }
    }

    /// Returns the messages in `copies` that aren't done. Reads the log first, unless another
    /// caller has begun a read while this one waited for the lock.
    async fn unacknowledged(&self, copies: &Copies) -> Result<Vec<StoredMessage>> {
        let now = Instant::now();
        let mut state = self.state.lock().await;
        if state.read_at.is_none_or(|at| at < now) {
            state.read_at = Some(Instant::now());
            self.refresh(&mut state).await?;
        }
        let left = copies.last.values().filter(|(_, position)| !state.is_acknowledged(position));
        Ok(left.map(|(message, _)| message.clone()).collect())
    }

    /// Reads the new entries of the log.
    ///
    /// A change of a lease writes a new checkpoint and then acknowledges the old one, possibly in
    /// another queue. Seeing only the acknowledgement would make the message look done. So an
    /// acknowledgement counts only after another read of all queues, which finds the new
    /// checkpoint.
    async fn refresh(&self, state: &mut LogState) -> Result<()> {
        self.read_new(state).await?;
        let pending = std::mem::take(&mut state.pending);
        if !pending.is_empty() {
            self.read_new(state).await?;
        }
        for (position, pop) in pending {
            state.acknowledged.entry(position).or_default().insert(pop);
        }
        Ok(())
    }

    async fn read_new(&self, state: &mut LogState) -> Result<()> {
        for at in 0..state.read.len() {
            while let Some((topic, queue, from)) = state.read.get(at).copied() {
                let lines = pull(&self.broker, topic, queue, from).await?;
                let Some(last) = lines.last() else { break };
                let next = last.offset + 1;
                for line in &lines {
                    state.record(line)?;
                }
                if let Some(read) = state.read.get_mut(at) {
                    read.2 = next;
                }
            }
        }
        Ok(())
    }
}

impl LogState {
    fn record(&mut self, line: &StoredMessage) -> Result<()> {
        match line.property("TAGS") {
            "ck" => {
                let checkpoint: Checkpoint = serde_json::from_slice(&line.body)?;
                for offset in checkpoint.offsets() {
                    let position = (
                        checkpoint.topic.clone(),
                        checkpoint.group.clone(),
                        checkpoint.queue,
                        offset,
                    );
                    self.checkpoints
                        .entry(position)
                        .or_default()
                        .insert((checkpoint.start, checkpoint.popped));
                }
            }
            "ack" => {
                let Acknowledged { offset, start, popped, queue, topic, group } =
                    serde_json::from_slice(&line.body)?;
                let position = (topic, group, queue, offset);
                self.pending.push((position, (start, popped)));
            }
            _ => {}
        }
        Ok(())
    }

    fn is_acknowledged(&self, position: &Position) -> bool {
        let acknowledged = self.acknowledged.get(position);
        let checkpoints = self.checkpoints.get(position);
        checkpoints.zip(acknowledged).is_some_and(|(checkpoints, done)| checkpoints.is_subset(done))
    }
}

impl Checkpoint {
    fn offsets(&self) -> Vec<u64> {
        if self.distances.is_empty() {
            return (self.start..self.start + self.messages).collect();
        }
        self.distances.iter().map(|distance| self.start + distance).collect()
    }
}

/// The messages of a topic and of its group's retry topic that were read so far.
#[derive(Debug, Default)]
struct Copies {
    offsets: Option<Offsets>,
    /// The next offset to read, by topic and queue.
    read: BTreeMap<(String, u32), u64>,
    /// The last copy of each message by its id.
    last: BTreeMap<String, (StoredMessage, Position)>,
}

/// Counts the messages of one topic that one group hasn't acknowledged.
pub struct Backlog {
    log: Arc<Log>,
    queue: String,
    group: String,
    queues: u32,
    fifo: bool,
    copies: Mutex<Copies>,
}

impl Backlog {
    /// Creates a counter for the topic named `queue`. `queues` is the number of queues that the
    /// topic is split into.
    pub fn new(log: &Arc<Log>, queue: &str, group: &str, queues: u32, fifo: bool) -> Self {
        let copies = Mutex::default();
        Self {
            log: log.clone(),
            queue: queue.to_owned(),
            group: group.to_owned(),
            queues,
            fifo,
            copies,
        }
    }

    fn retry_topic(&self) -> String {
        format!("%RETRY%{}_{}", self.group, self.queue)
    }

    /// The number of messages.
    ///
    /// # Errors
    /// The broker doesn't answer.
    pub async fn count(&self) -> Result<u64> {
        if !self.fifo {
            return Ok(self.messages().await?.len() as u64);
        }
        let offsets = offsets(&self.log.broker, &self.queue, &self.group).await?;
        Ok(offsets.stored.saturating_sub(offsets.consumed))
    }

    /// Returns the unacknowledged messages. Works only for a group that doesn't receive in order.
    ///
    /// # Errors
    /// The broker doesn't answer.
    pub async fn messages(&self) -> Result<Vec<StoredMessage>> {
        let retry = self.retry_topic();
        let offsets = offsets(&self.log.broker, &self.queue, &self.group).await?;
        let mut copies = self.copies.lock().await;
        if copies.offsets != Some(offsets) {
            for queue in 0..self.queues {
                self.read_new(&mut copies, &self.queue, queue).await?;
            }
            self.read_new(&mut copies, &retry, 0).await?;
            copies.offsets = Some(offsets);
        }
        self.log.unacknowledged(&copies).await
    }

    async fn read_new(&self, copies: &mut Copies, topic: &str, queue: u32) -> Result<()> {
        let key = (topic.to_owned(), queue);
        loop {
            let from = copies.read.get(&key).copied().unwrap_or_default();
            let messages = pull(&self.log.broker, topic, queue, from).await?;
            let Some(last) = messages.last() else { return Ok(()) };
            copies.read.insert(key.clone(), last.offset + 1);
            for message in &messages {
                let position =
                    (topic.to_owned(), self.group.clone(), message.queue, message.offset);
                let id = message.property("UNIQ_KEY").to_owned();
                let is_outdated = copies
                    .last
                    .get(&id)
                    .is_some_and(|(last, _)| last.reconsumed > message.reconsumed);
                if !is_outdated {
                    copies.last.insert(id, (message.clone(), position));
                }
            }
        }
    }
}

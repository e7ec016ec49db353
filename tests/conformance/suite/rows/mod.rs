//! The broker side of each configuration: how to create its queues, open its source and sinks, and send its messages.

mod embedded;
#[cfg(feature = "pubsub")]
mod pubsub;
#[cfg(feature = "rocketmq")]
pub(crate) mod rocketmq;
#[cfg(feature = "sqs")]
mod sqs;
#[cfg(feature = "sqs")]
mod topics;

use std::collections::BTreeMap;
use std::sync::Arc;
#[cfg(any(feature = "pubsub", feature = "sqs"))]
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Result;
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_contract::{Address, Outgoing};

use crate::cell::Cell;
use crate::world::World;

use embedded::Embedded;
#[cfg(feature = "pubsub")]
use pubsub::Pubsub;
#[cfg(feature = "rocketmq")]
use rocketmq::Rocketmq;
#[cfg(feature = "sqs")]
use sqs::Sqs;

/// The purposes of a channel's queues.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Place {
    Source,
    DeadLetter,
    Invalid,
    /// The destination of the broker's own dead-letter policy.
    Native,
    /// A queue that doesn't exist until a case creates it.
    Missing,
}

/// Queue names that are unique to a channel.
#[derive(Debug, Clone)]
pub(crate) struct Names {
    stem: String,
    fifo: bool,
}

impl Names {
    pub(crate) fn new(stem: String, fifo: bool) -> Self {
        Self { stem, fifo }
    }

    pub(crate) fn of(&self, place: Place) -> String {
        let what = match place {
            Place::Source => "source",
            Place::DeadLetter => "dead-letter",
            Place::Invalid => "invalid",
            Place::Native => "native",
            Place::Missing => "missing",
        };
        self.named(what)
    }

    fn named(&self, what: &str) -> String {
        let suffix = if self.fifo { ".fifo" } else { "" };
        format!("{}-{what}{suffix}", self.stem)
    }

    #[cfg(feature = "sqs")]
    pub(crate) fn topic(&self) -> String {
        self.named("topic")
    }
}

/// Special properties that a case needs of its queues.
#[derive(Debug, Clone, Copy, Default)]
#[cfg_attr(
    not(all(feature = "pubsub", feature = "rocketmq", feature = "sqs")),
    expect(dead_code, reason = "some are for one transport alone")
)]
pub(crate) struct Wants {
    /// The broker's own delivery limit, if it supports one.
    pub(crate) native: Option<u32>,
    /// The size limit of the dead-letter destination in bytes, if the broker supports one.
    pub(crate) dead_letter_bytes: Option<u32>,
    /// Whether the source has the shortest possible lease, on brokers that set the lease per source.
    pub(crate) brief: bool,
    /// Whether the source doesn't count deliveries, on brokers that make this optional.
    pub(crate) uncounted: bool,
}

/// The settings that a queue reports.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct QueueFacts {
    pub(crate) native_limit: Option<u32>,
    /// A limit that other clients of the queue apply, but the broker doesn't.
    pub(crate) advisory_limit: Option<u32>,
    pub(crate) retention: Option<Duration>,
}

/// A failure between a host and its server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// A publish that fails before it reaches its destination.
    Publish,
    /// A publish that reaches its destination without a confirmation.
    Confirmation,
    Ack,
    Release,
    /// A lost response that contains messages.
    Answer,
}

/// The names of a server's operations.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Operations {
    pub(crate) receive: &'static str,
    /// The calls that one delivery takes.
    pub(crate) delivery: &'static str,
    pub(crate) release: &'static str,
    pub(crate) ack: &'static str,
    pub(crate) publish: &'static str,
}

/// A message as another program sees it.
#[derive(Debug)]
pub(crate) struct Foreign {
    pub(crate) body: String,
    metadata: BTreeMap<String, String>,
}

impl Foreign {
    pub(crate) fn metadata(&self, name: &str) -> &str {
        self.metadata.get(name).map(String::as_str).unwrap_or_default()
    }
}

/// Decrements the counter. Returns false if it was already zero.
#[cfg(any(feature = "pubsub", feature = "sqs"))]
fn one_less(left: &AtomicU64) -> bool {
    left.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1)).is_ok()
}

pub(crate) enum Rig {
    Embedded(Embedded),
    #[cfg(feature = "pubsub")]
    Pubsub(Box<Pubsub>),
    #[cfg(feature = "rocketmq")]
    Rocketmq(Box<Rocketmq>),
    #[cfg(feature = "sqs")]
    Sqs(Box<Sqs>),
}

/// Runs the same code for every kind of row.
macro_rules! on {
    ($rig:expr, $row:ident => $done:expr) => {
        match $rig {
            Rig::Embedded($row) => $done,
            #[cfg(feature = "pubsub")]
            Rig::Pubsub($row) => $done,
            #[cfg(feature = "rocketmq")]
            Rig::Rocketmq($row) => $done,
            #[cfg(feature = "sqs")]
            Rig::Sqs($row) => $done,
        }
    };
}

impl Rig {
    pub(crate) async fn new(world: &Arc<World>, cell: Cell) -> Result<Self> {
        #[cfg(feature = "pubsub")]
        if cell.configuration.is_pubsub() {
            return Ok(Self::Pubsub(Box::new(Pubsub::new(world, cell.configuration).await?)));
        }
        #[cfg(feature = "rocketmq")]
        if cell.configuration.is_rocketmq() {
            return Ok(Self::Rocketmq(Box::new(Rocketmq::new(world, cell.configuration).await?)));
        }
        #[cfg(feature = "sqs")]
        if !cell.configuration.is_embedded() {
            return Ok(Self::Sqs(Box::new(Sqs::new(world, cell).await?)));
        }
        Ok(Self::Embedded(Embedded::new(world, cell.configuration).await?))
    }

    /// Creates the queues of a channel: the source, both destinations, and the extras in `wants`.
    pub(crate) async fn create(&self, names: &Names, wants: Wants) -> Result<()> {
        on!(self, row => row.create(names, wants).await)
    }

    pub(crate) async fn create_queue(&self, queue: &str) -> Result<()> {
        on!(self, row => row.create_queue(queue).await)
    }

    pub(crate) async fn exists(&self, queue: &str) -> Result<bool> {
        on!(self, row => row.exists(queue).await)
    }

    /// Opens the source of a channel for a host.
    pub(crate) async fn source(&self, names: &Names) -> Result<Arc<dyn Source>> {
        on!(self, row => row.source(names).await)
    }

    /// Opens a destination for a host, as a source of rejected copies.
    pub(crate) async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>> {
        on!(self, row => row.reader(queue).await)
    }

    /// Opens a queue that a host publishes to. The queue may be missing.
    pub(crate) async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        on!(self, row => row.sink(queue).await)
    }

    /// Opens a queue for the case itself, without the proxy. Rejected copies are unpacked.
    pub(crate) async fn look(&self, queue: &str) -> Result<Arc<dyn Source>> {
        on!(self, row => row.look(queue).await)
    }

    /// Opens a queue to read its depth, without the proxy.
    pub(crate) async fn gauge(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        on!(self, row => row.gauge(queue).await)
    }

    /// Sends a message as another program would send it to this configuration.
    pub(crate) async fn send(&self, names: &Names, message: Outgoing) -> Result<()> {
        on!(self, row => row.send(names, message).await)
    }

    /// Sends a message whose body doesn't match its declared encoding.
    pub(crate) async fn send_undecodable(&self, names: &Names, message: Outgoing) -> Result<()> {
        #[cfg(feature = "rocketmq")]
        if let Self::Rocketmq(rocketmq) = self {
            return rocketmq.send_compressed(names, message).await;
        }
        let headers = [("pumphouse-encoding", "base64")].into_iter().collect();
        self.send(names, Outgoing { headers, ..message }).await
    }

    /// Simulates a restart of the host's process. A broker in memory keeps its messages.
    pub(crate) async fn restart(&self) -> Result<()> {
        on!(self, row => row.restart().await)
    }

    /// Reads the settings of the source. They are empty if the configuration has none.
    pub(crate) async fn facts(&self, names: &Names) -> Result<QueueFacts> {
        on!(self, row => row.facts(names).await)
    }

    /// Returns the number of calls that hosts made so far, by operation, or `None` if the broker is part of the host.
    pub(crate) fn calls(&self) -> Option<BTreeMap<String, u64>> {
        match self {
            Self::Embedded(_) => None,
            #[cfg(feature = "pubsub")]
            Self::Pubsub(pubsub) => Some(pubsub.calls()),
            #[cfg(feature = "rocketmq")]
            Self::Rocketmq(rocketmq) => Some(rocketmq.calls()),
            #[cfg(feature = "sqs")]
            Self::Sqs(sqs) => Some(sqs.calls()),
        }
    }

    /// Returns the names of the operations, or `None` if the broker is part of the host.
    pub(crate) fn operations(&self) -> Option<Operations> {
        match self {
            Self::Embedded(_) => None,
            #[cfg(feature = "pubsub")]
            Self::Pubsub(pubsub) => Some(pubsub.operations()),
            #[cfg(feature = "rocketmq")]
            Self::Rocketmq(_) => Some(Rocketmq::OPERATIONS),
            #[cfg(feature = "sqs")]
            Self::Sqs(sqs) => Some(sqs.operations()),
        }
    }

    /// Makes the next calls of hosts about a queue fail in the proxy. Returns false if the row has no proxy; the caller
    /// then simulates the failure at the port.
    #[cfg_attr(
        not(any(feature = "pubsub", feature = "rocketmq", feature = "sqs")),
        expect(unused_variables, reason = "nothing is called")
    )]
    pub(crate) fn spoil(&self, fault: Fault, queue: &str, times: usize) -> bool {
        match self {
            Self::Embedded(_) => false,
            #[cfg(feature = "pubsub")]
            Self::Pubsub(pubsub) => {
                pubsub.spoil(fault, queue, times as u64);
                true
            }
            #[cfg(feature = "rocketmq")]
            Self::Rocketmq(rocketmq) => {
                rocketmq.spoil(fault, queue, times as u64);
                true
            }
            #[cfg(feature = "sqs")]
            Self::Sqs(sqs) => {
                sqs.spoil(fault, queue, times as u64);
                true
            }
        }
    }

    /// Reads the only message of a queue with another client. Returns `None` if no other client can open the queue.
    #[cfg_attr(
        not(any(feature = "pubsub", feature = "rocketmq", feature = "sqs")),
        expect(unused_variables, reason = "no queue can be opened")
    )]
    pub(crate) async fn foreign(&self, queue: &str) -> Result<Option<Foreign>> {
        match self {
            Self::Embedded(_) => Ok(None),
            #[cfg(feature = "pubsub")]
            Self::Pubsub(pubsub) => pubsub.foreign(queue).await.map(Some),
            #[cfg(feature = "rocketmq")]
            Self::Rocketmq(rocketmq) => rocketmq.foreign(queue).await.map(Some),
            #[cfg(feature = "sqs")]
            Self::Sqs(sqs) => sqs.foreign(queue).await.map(Some),
        }
    }

    /// Counts the allocations of reading a delivery count, or returns `None` if there is no transport.
    pub(crate) fn allocations_of_counting(&self) -> Result<Option<u64>> {
        match self {
            Self::Embedded(_) => Ok(None),
            #[cfg(feature = "pubsub")]
            Self::Pubsub(_) => pubsub::allocations_of_counting(7).map(Some),
            #[cfg(feature = "rocketmq")]
            Self::Rocketmq(_) => rocketmq::allocations_of_counting(7).map(Some),
            #[cfg(feature = "sqs")]
            Self::Sqs(_) => sqs::allocations_of_counting("7").map(Some),
        }
    }

    pub(crate) fn address(&self, queue: &str) -> Address {
        let transport = match self {
            Self::Embedded(_) => "embedded",
            #[cfg(feature = "pubsub")]
            Self::Pubsub(_) => "pubsub",
            #[cfg(feature = "rocketmq")]
            Self::Rocketmq(_) => "rocketmq",
            #[cfg(feature = "sqs")]
            Self::Sqs(_) => "sqs",
        };
        Address { transport, name: queue.to_owned() }
    }

    /// Whether the broker itself moved a message of the source to a dead-letter topic that nobody configured.
    #[cfg_attr(
        not(feature = "rocketmq"),
        expect(unused_variables, clippy::unused_async, reason = "no other broker chooses")
    )]
    pub(crate) async fn moved(&self, names: &Names) -> Result<bool> {
        match self {
            #[cfg(feature = "rocketmq")]
            Self::Rocketmq(rocketmq) => rocketmq.moved(names).await,
            _ => Ok(false),
        }
    }

    /// Closes the clients that the trial opened.
    pub(crate) async fn close(&self) {
        on!(self, row => row.close().await);
    }
}

//! The tools of one trial: its own channels, and hosts that read them.

use std::fmt::{Debug, Write};
use std::future::Future;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use pumphouse_contract::ports::{
    Action, MarkKey, Ordering as Order, ReceiveRequest, Settlement, Sink, Source,
};
use pumphouse_contract::{Delivery, Outgoing};
use serde_json::Value;
use tokio::time::sleep;

use crate::cell::{Cell, Configuration};
use crate::host::{Host, Setup};
use crate::rows::{Names, Place, QueueFacts, Rig, Wants};
use crate::world::World;

/// Time limit for events that must happen.
const PATIENCE: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(15);

/// The lease of messages that the case itself receives.
const LOOKING: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub(crate) struct Bench(Arc<Inner>);

struct Inner {
    world: Arc<World>,
    cell: Cell,
    stem: String,
    rig: Rig,
    channels: AtomicU32,
    hosts: Mutex<Vec<Arc<Host>>>,
}

impl Bench {
    pub(crate) async fn new(world: Arc<World>, cell: Cell, number: usize) -> Result<Self> {
        let rig = Rig::new(&world, cell).await?;
        let stem = format!("t{number}");
        Ok(Self(Arc::new(Inner {
            world,
            cell,
            stem,
            rig,
            channels: AtomicU32::new(0),
            hosts: Mutex::default(),
        })))
    }

    pub(crate) fn world(&self) -> &Arc<World> {
        &self.0.world
    }

    pub(crate) fn cell(&self) -> Cell {
        self.0.cell
    }

    pub(crate) fn configuration(&self) -> Configuration {
        self.0.cell.configuration
    }

    pub(crate) fn rig(&self) -> &Rig {
        &self.0.rig
    }

    /// Creates a channel with a source and both destinations.
    pub(crate) async fn channel(&self) -> Result<Channel> {
        self.channel_with(Wants::default()).await
    }

    /// Creates a channel whose source allows a short lease, for cases that wait until one expires.
    pub(crate) async fn brief_channel(&self) -> Result<Channel> {
        self.channel_with(Wants { brief: true, ..Wants::default() }).await
    }

    pub(crate) async fn channel_with(&self, wants: Wants) -> Result<Channel> {
        let number = self.0.channels.fetch_add(1, Ordering::SeqCst);
        let stem = format!("{}-{number}", self.0.stem);
        let names = Names::new(stem, self.configuration().is_fifo());
        self.rig().create(&names, wants).await.context("making the queues")?;
        Ok(Channel { bench: self.clone(), names })
    }

    fn hosts(&self) -> std::sync::MutexGuard<'_, Vec<Arc<Host>>> {
        self.0.hosts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn keep(&self, host: &Arc<Host>) -> usize {
        let mut hosts = self.hosts();
        hosts.push(host.clone());
        hosts.len()
    }

    /// Stops the remaining hosts, also after a failure.
    pub(crate) async fn close(&self) {
        let hosts = self.hosts().clone();
        for host in hosts {
            host.abandon().await;
        }
        self.rig().close().await;
    }

    /// Describes what the hosts saw, for the error message of a failed trial.
    pub(crate) fn story(&self) -> String {
        let mut story = String::new();
        for host in self.hosts().iter() {
            // Writing to a string can't fail.
            let _ = write!(story, "\n{}", host.story());
        }
        story
    }
}

#[derive(Clone)]
pub(crate) struct Channel {
    pub(crate) bench: Bench,
    pub(crate) names: Names,
}

impl Channel {
    pub(crate) fn queue(&self, place: Place) -> String {
        self.names.of(place)
    }

    fn rig(&self) -> &Rig {
        self.bench.rig()
    }

    /// Starts a host with its own source and sinks.
    pub(crate) async fn host(&self, setup: Setup) -> Result<Arc<Host>> {
        Host::start(self, setup).await
    }

    /// Sends a command for the guest. The tag names the message and is also its ordering key, so messages of a case
    /// don't wait for each other on ordered rows.
    pub(crate) async fn send(&self, tag: &str, command: Value) -> Result<()> {
        self.send_keyed(tag, tag, command).await
    }

    pub(crate) async fn send_keyed(&self, key: &str, tag: &str, mut command: Value) -> Result<()> {
        name(&mut command, tag);
        let message = Outgoing {
            ordering_key: Some(key.to_owned()),
            body: command.to_string().into(),
            ..Outgoing::default()
        };
        self.send_message(message).await
    }

    /// Like [`send`](Self::send), but without an ordering key.
    pub(crate) async fn send_without_key(&self, tag: &str, mut command: Value) -> Result<()> {
        name(&mut command, tag);
        let message = Outgoing { body: command.to_string().into(), ..Outgoing::default() };
        self.send_message(message).await
    }

    pub(crate) async fn send_message(&self, message: Outgoing) -> Result<()> {
        self.rig().send(&self.names, message).await.context("sending to the source")
    }

    /// Sends a message whose body doesn't match its declared encoding. Rows without encodings treat it as an ordinary
    /// message.
    pub(crate) async fn send_undecodable(&self, key: &str) -> Result<()> {
        let message = Outgoing {
            ordering_key: Some(key.to_owned()),
            body: "no base64, and no zlib".into(),
            ..Outgoing::default()
        };
        self.rig().send_undecodable(&self.names, message).await.context("sending to the source")
    }

    pub(crate) async fn source(&self) -> Result<Arc<dyn Source>> {
        self.rig().source(&self.names).await.context("opening the source")
    }

    pub(crate) async fn reader(&self, place: Place) -> Result<Arc<dyn Source>> {
        self.rig().reader(&self.queue(place)).await.context("opening a destination to read")
    }

    pub(crate) async fn sink(&self, place: Place) -> Result<Arc<dyn Sink>> {
        self.rig().sink(&self.queue(place)).await.context("opening a destination")
    }

    /// Opens a queue for the case itself, without the proxy.
    pub(crate) async fn look(&self, place: Place) -> Result<Arc<dyn Source>> {
        self.rig().look(&self.queue(place)).await.context("looking at a queue")
    }

    async fn gauge(&self, place: Place) -> Result<Arc<dyn Sink>> {
        self.rig().gauge(&self.queue(place)).await.context("looking at a queue")
    }

    pub(crate) async fn facts(&self) -> Result<QueueFacts> {
        self.rig().facts(&self.names).await
    }

    pub(crate) async fn depth(&self, place: Place) -> Result<u64> {
        let depth = self.gauge(place).await?.depth().await?;
        depth.messages.context("the broker gives no depth")
    }

    /// Waits until a queue has exactly `messages` messages.
    pub(crate) async fn holds(&self, place: Place, messages: u64) -> Result<()> {
        let sink = self.gauge(place).await?;
        let began = Instant::now();
        let mut pause = POLL * 4;
        loop {
            let depth = sink.depth().await?.messages.context("the broker gives no depth")?;
            if depth == messages {
                return Ok(());
            }
            if began.elapsed() > PATIENCE {
                bail!("{place:?} holds {depth} messages, expected {messages}");
            }
            sleep(pause).await;
            pause = (pause * 3 / 2).min(POLL * 16);
        }
    }

    /// Removes `number` messages from a destination, and checks that no others are left.
    pub(crate) async fn copies(&self, place: Place, number: usize) -> Result<Vec<Delivery>> {
        let source = self.look(place).await?;
        let began = Instant::now();
        let mut copies = Vec::new();
        while copies.len() < number {
            ensure!(
                began.elapsed() < PATIENCE,
                "{place:?} got {} copies, expected {number}",
                copies.len()
            );
            copies.extend(take(&*source, Duration::from_secs(1)).await?);
        }
        copies.extend(take(&*source, Duration::ZERO).await?);
        same(&format!("copies at {place:?}"), copies.len(), number)?;
        Ok(copies)
    }

    /// Removes the only copy from a destination.
    pub(crate) async fn copy(&self, place: Place) -> Result<Delivery> {
        self.copies(place, 1).await?.pop().context("no copy")
    }

    /// The key under which this channel's hosts store a message's state.
    pub(crate) fn mark(&self, message_id: &str) -> MarkKey {
        let scope = format!("test/{}/leg", self.queue(Place::Source)).into();
        MarkKey { scope, key: message_id.to_owned() }
    }

    /// Receives and releases the only message of a queue `times` times without handling it. Returns its id.
    pub(crate) async fn deliver_in_vain(&self, place: Place, times: usize) -> Result<String> {
        let source = self.look(place).await?;
        let began = Instant::now();
        let (mut done, mut id) = (0, String::new());
        while done < times {
            ensure!(began.elapsed() < PATIENCE, "only {done} of {times} deliveries");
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
fn name(command: &mut Value, tag: &str) {
    if let Some(command) = command.as_object_mut() {
        command.insert("tag".to_owned(), tag.into());
    }
}

pub(crate) fn request(max: usize, wait: Duration) -> ReceiveRequest {
    ReceiveRequest { max, wait, lease: LOOKING }
}

/// Receives the available messages and removes them.
async fn take(source: &dyn Source, wait: Duration) -> Result<Vec<Delivery>> {
    let capabilities = *source.capabilities();
    let max = if capabilities.ordering == Order::Key { 1 } else { capabilities.receive_batch };
    let received = source.receive(request(max, wait)).await?;
    for delivery in &received {
        settle(source, delivery, Action::Ack).await?;
    }
    Ok(received)
}

/// Settles one delivery, and fails if the broker doesn't confirm it.
pub(crate) async fn settle(source: &dyn Source, delivery: &Delivery, action: Action) -> Result<()> {
    let settlement = Settlement { receipt: delivery.receipt.clone(), action };
    for answer in source.settle(vec![settlement]).await {
        if let Err(unsettled) = answer {
            bail!("{action:?} was answered {:?}: {}", unsettled.failure, unsettled.text);
        }
    }
    Ok(())
}

pub(crate) async fn until(what: &str, so: impl FnMut() -> bool) -> Result<()> {
    within(PATIENCE, what, so).await
}

pub(crate) async fn within(
    patience: Duration,
    what: &str,
    mut so: impl FnMut() -> bool,
) -> Result<()> {
    let began = Instant::now();
    while !so() {
        ensure!(began.elapsed() < patience, "never came true in {patience:?}: {what}");
        sleep(POLL).await;
    }
    Ok(())
}

pub(crate) fn same<T: PartialEq + Debug>(what: &str, seen: T, expected: T) -> Result<()> {
    ensure!(seen == expected, "{what}: expected {expected:?}, saw {seen:?}");
    Ok(())
}

/// Runs both concurrently and returns the first error.
pub(crate) async fn both<A, B>(
    one: impl Future<Output = Result<A>>,
    other: impl Future<Output = Result<B>>,
) -> Result<(A, B)> {
    futures_util::future::try_join(one, other).await
}

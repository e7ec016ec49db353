//! Lets concurrent publishes to one destination share requests.
//!
//! A message that finds no request in progress is sent immediately. Otherwise it waits for more
//! messages until its batch is full, the earlier requests end, or a few milliseconds have passed.
//!
//! A separate task sends each batch, so a caller that stops waiting doesn't affect the others. The
//! task gives up once all its callers have stopped waiting. So batches that nobody waits for can't
//! pile up in memory during an outage.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, mpsc, oneshot};

use crate::{CallError, ErrorKind, with_timeout};

/// How long a batch waits for more messages while earlier requests are in progress.
const MAX_WAIT: Duration = Duration::from_millis(5);

/// The broker's id for a message, or why it wasn't published.
pub type SendResult<S> = Result<String, CallError<S>>;

/// The limits of a destination's requests.
#[derive(Debug, Clone, Copy)]
pub struct BatchLimits {
    /// The maximum number of messages in a request.
    pub max_messages: usize,
    /// The maximum size of a request's messages. A larger message is sent alone.
    pub max_bytes: usize,
    /// The maximum number of batches that are sent concurrently.
    pub max_requests: usize,
}

/// Sends several messages to a destination in one request.
pub trait BatchSender: Send + Sync + 'static {
    /// A message in the broker's format.
    type Message: Send + Sync + 'static;
    /// The broker's type for error codes.
    type Status: Clone + Send + 'static;

    /// The limits of this sender's requests.
    const LIMITS: BatchLimits;

    /// The size of a message, as counted for [`BatchLimits::max_bytes`].
    fn size(message: &Self::Message) -> usize;

    /// Only messages with the same batch key share a request. By default, all do.
    fn batch_key(_message: &Self::Message) -> &str {
        ""
    }

    /// Sends at least one message, and returns the results in the same order. The [`Batcher`]
    /// applies the timeout.
    ///
    /// # Errors
    /// The whole request failed. [`ErrorKind::Refused`] means that nothing was published.
    fn send(
        &self,
        messages: &[Self::Message],
    ) -> impl Future<Output = Result<Vec<SendResult<Self::Status>>, CallError<Self::Status>>> + Send;
}

/// Collects the messages for one destination into batches.
pub struct Batcher<S: BatchSender> {
    shared: Arc<Shared<S>>,
    timeout: Duration,
}

struct Shared<S: BatchSender> {
    sender: S,
    /// The state of each batch key that has unfinished batches.
    lanes: Mutex<HashMap<String, Lane<S>>>,
    requests: Semaphore,
}

/// The unfinished batches of one batch key.
struct Lane<S: BatchSender> {
    /// The number of batches that are being filled or sent.
    unfinished: usize,
    /// The newest batch, while it accepts more messages. Dropping it tells the batch's task to stop
    /// waiting for messages.
    open: Option<OpenBatch<S>>,
}

struct OpenBatch<S: BatchSender> {
    entries: mpsc::UnboundedSender<Entry<S>>,
    messages: usize,
    bytes: usize,
}

struct Entry<S: BatchSender> {
    message: S::Message,
    reply: oneshot::Sender<Reply<S>>,
}

enum Reply<S: BatchSender> {
    Done(SendResult<S::Status>),
    /// The broker refused the whole batch, possibly because of another message. The caller gets its
    /// message back, and sends it in a separate request.
    SendAlone(S::Message),
}

impl<S: BatchSender> Batcher<S> {
    /// Creates a batcher. `timeout` limits each publish, including the time until its request can
    /// start.
    pub fn new(sender: S, timeout: Duration) -> Self {
        let requests = Semaphore::new(S::LIMITS.max_requests);
        Self { shared: Arc::new(Shared { sender, lanes: Mutex::default(), requests }), timeout }
    }

    /// The sender that was passed to `new`.
    pub fn sender(&self) -> &S {
        &self.shared.sender
    }

    /// Publishes a message and returns its id. Concurrent calls have no order. If the call is
    /// dropped, the message may have been published.
    ///
    /// # Errors
    /// The broker didn't confirm this message in time.
    pub async fn publish(&self, message: S::Message) -> SendResult<S::Status> {
        let (reply, response) = oneshot::channel();
        self.enqueue(Entry { message, reply });

        let result = async {
            match response.await {
                Ok(Reply::Done(result)) => result,
                // Rare paths are boxed so they don't enlarge every message's future.
                Ok(Reply::SendAlone(message)) => Box::pin(self.send_alone(message)).await,
                Err(_) => Err(unconfirmed()),
            }
        };
        with_timeout(self.timeout, result).await
    }

    async fn send_alone(&self, message: S::Message) -> SendResult<S::Status> {
        let _permit = self.shared.requests.acquire().await;
        let mut results = self.sender().send(&[message]).await?;
        results.pop().unwrap_or_else(|| Err(unconfirmed()))
    }

    fn enqueue(&self, entry: Entry<S>) {
        let (key, bytes) = (S::batch_key(&entry.message).to_owned(), S::size(&entry.message));
        let mut lanes = self.shared.lanes.lock();
        let lane = lanes.entry(key.clone()).or_insert(Lane { unfinished: 0, open: None });
        let Err(entry) = lane.add(entry, bytes) else { return };

        let (entries, receiver) = mpsc::unbounded_channel();
        let is_idle = lane.unfinished == 0;
        lane.unfinished += 1;
        let open = OpenBatch { entries, messages: 1, bytes };
        lane.open = open.has_room().then_some(open);
        drop(lanes);

        let shared = Arc::clone(&self.shared);
        tokio::spawn(async move {
            shared.run_batch(entry, receiver, is_idle).await;
            shared.finish_batch(&key);
        });
    }
}

impl<S: BatchSender> OpenBatch<S> {
    fn has_room(&self) -> bool {
        self.messages < S::LIMITS.max_messages && self.bytes < S::LIMITS.max_bytes
    }
}

impl<S: BatchSender> Lane<S> {
    /// Adds an entry to the open batch. Returns the entry as the error if it needs a new batch.
    fn add(&mut self, entry: Entry<S>, bytes: usize) -> Result<(), Entry<S>> {
        let fits = |batch: &OpenBatch<S>| batch.bytes + bytes <= S::LIMITS.max_bytes;
        let Some(mut batch) = self.open.take().filter(fits) else { return Err(entry) };
        batch.entries.send(entry).map_err(|closed| closed.0)?;

        batch.messages += 1;
        batch.bytes += bytes;
        self.open = batch.has_room().then_some(batch);
        Ok(())
    }
}

impl<S: BatchSender> Shared<S> {
    async fn run_batch(
        &self,
        first: Entry<S>,
        mut receiver: mpsc::UnboundedReceiver<Entry<S>>,
        is_idle: bool,
    ) {
        let mut entries = vec![first];
        if is_idle {
            // No request is in progress, so don't wait. Only let the tasks that are ready to run
            // add their messages.
            tokio::task::yield_now().await;
        } else {
            let _ = tokio::time::timeout(MAX_WAIT, receive_all(&mut receiver, &mut entries)).await;
        }

        let Ok(_permit) = self.requests.acquire().await else { return };
        receiver.close();
        receive_all(&mut receiver, &mut entries).await;

        entries.retain(|entry| !entry.reply.is_closed());
        if !entries.is_empty() {
            self.send_batch(entries).await;
        }
    }

    async fn send_batch(&self, entries: Vec<Entry<S>>) {
        let (messages, mut replies): (Vec<_>, Vec<_>) =
            entries.into_iter().map(|entry| (entry.message, entry.reply)).unzip();

        let abandoned = async {
            join_all(replies.iter_mut().map(oneshot::Sender::closed)).await;
        };
        let response = tokio::select! {
            response = self.sender.send(&messages) => response,
            () = abandoned => return,
        };

        let answers: Vec<Reply<S>> = match response {
            Ok(results) => results.into_iter().map(Reply::Done).collect(),
            Err(error) if error.kind == ErrorKind::Refused && messages.len() > 1 => {
                messages.into_iter().map(Reply::SendAlone).collect()
            }
            Err(error) => messages.iter().map(|_| Reply::Done(Err(error.clone()))).collect(),
        };
        for (reply, answer) in replies.into_iter().zip(answers) {
            let _ = reply.send(answer);
        }
    }

    fn finish_batch(&self, key: &str) {
        let mut lanes = self.lanes.lock();
        let Some(lane) = lanes.get_mut(key) else { return };
        lane.unfinished -= 1;
        match lane.unfinished {
            0 => drop(lanes.remove(key)),
            // Only one batch is left. If it is still collecting messages, make it start now,
            // because it has no earlier request to wait for.
            1 => lane.open = None,
            _ => {}
        }
    }
}

async fn receive_all<T>(receiver: &mut mpsc::UnboundedReceiver<T>, entries: &mut Vec<T>) {
    while let Some(entry) = receiver.recv().await {
        entries.push(entry);
    }
}

/// The error for a message that the broker's response doesn't mention.
#[must_use]
pub fn unconfirmed<S>() -> CallError<S> {
    CallError::unavailable("the response has no message id")
}

//! The traits through which the host calls a handler. The sandbox implements them. Their caller is
//! usually a pump.
//!
//! A `Handler` returns its current `Version`. A version waits for a free instance, and returns a
//! `Call`, which runs one `Batch` of messages.

use std::fmt;
use std::iter::once;
use std::num::NonZeroUsize;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{ParentSpan, Queryable};
use crate::activity::FailedRequest;
use crate::canary::{CanaryRecorder, is_chosen};
use crate::event_source::EventSource;
use crate::future::BoxFuture;
use crate::lambda::LambdaMetadata;
use crate::{BatchReport, CallReport, Count, Fault, FaultKind, Message, Outgoing};

/// One message of a handler's call, with everything that the handler may use for it.
#[derive(Debug, Clone)]
pub struct Invocation {
    /// The message.
    pub message: Arc<Message>,
    /// The source as configured.
    pub source: Arc<str>,
    /// The subscription, for logs.
    pub subscription: Arc<str>,
    /// The delivery count that the handler sees.
    pub count: Count,
    /// The source, if it is on SQS or Pub/Sub.
    pub event_source: Option<Arc<EventSource>>,
    /// `None` on other brokers than SQS, and for a redriven message.
    pub lambda_metadata: Option<Arc<LambdaMetadata>>,
    /// Whether the call may wait a moment for a busy instance to become idle, instead of starting a
    /// new instance.
    pub may_start_late: bool,
    /// Where the handler's messages, statements and spans go.
    pub effects: Effects,
}

/// The messages of one call, in their order. There is at least one.
///
/// They come from one subscription, and share their transaction and their span. Each has a separate
/// [`Outbox`].
#[derive(Debug, Clone)]
pub struct Batch {
    first: Invocation,
    others: Vec<Invocation>,
}

impl From<Invocation> for Batch {
    fn from(first: Invocation) -> Self {
        Self { first, others: Vec::new() }
    }
}

impl Batch {
    /// `None` if there are no messages.
    pub fn new(messages: impl IntoIterator<Item = Invocation>) -> Option<Self> {
        let mut messages = messages.into_iter();
        Some(Self { first: messages.next()?, others: messages.collect() })
    }

    /// The number of messages.
    #[must_use]
    pub fn size(&self) -> usize {
        self.others.len() + 1
    }

    /// The first message. Use it for the fields that all messages share.
    #[must_use]
    pub fn first(&self) -> &Invocation {
        &self.first
    }

    /// The message, if it runs alone.
    #[must_use]
    pub fn only(&self) -> Option<&Invocation> {
        self.others.is_empty().then_some(&self.first)
    }

    /// The message at this position, from 0.
    #[must_use]
    pub fn get(&self, position: usize) -> Option<&Invocation> {
        position.checked_sub(1).map_or(Some(&self.first), |index| self.others.get(index))
    }

    /// All messages.
    pub fn iter(&self) -> impl Iterator<Item = &Invocation> {
        once(&self.first).chain(&self.others)
    }

    /// All messages.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut Invocation> {
        once(&mut self.first).chain(&mut self.others)
    }
}

/// The outbox, transaction and span that the caller lends to one call. The sandbox never publishes
/// or commits: the caller does that if the handler acknowledges.
#[derive(Clone, Default)]
pub struct Effects {
    /// `None` without `grants.publish`.
    pub outbox: Option<Arc<dyn Outbox>>,
    /// `None` without `grants.database`.
    pub transaction: Option<Arc<dyn Queryable>>,
    /// The parent of the call's requests and statements. `None` if traces are off.
    pub span: Option<Arc<dyn ParentSpan>>,
}

impl fmt::Debug for Effects {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Effects").finish_non_exhaustive()
    }
}

/// Why an [`Outbox`] didn't add a message. The texts are for the handler's author.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum OutboxError {
    /// The handler has no grant for the destination.
    #[error("{0}")]
    NotGranted(String),
    /// The destination would refuse the message, or the outbox is full.
    #[error("{0}")]
    Refused(String),
}

/// Collects the messages that a handler publishes during one call.
pub trait Outbox: Send + Sync {
    /// Adds a message for the destination with this name. It waits only in a worker, for the host's
    /// answer.
    ///
    /// # Errors
    /// The destination isn't granted or would refuse the message, or the outbox is full.
    fn add<'a>(
        &'a self,
        destination: &'a str,
        message: Outgoing,
    ) -> BoxFuture<'a, Result<(), OutboxError>>;

    /// Counts the size of each message that is added from now on in `memory`. The outbox keeps
    /// `memory` alive for as long as it has the messages.
    fn count_in(&self, _memory: Arc<dyn CallMemory>) {}
}

/// Charges a tenant for the memory of data that the host keeps for a call, such as outgoing
/// messages. Dropping it ends the charge.
pub trait CallMemory: Send + Sync {
    /// Counts this many more bytes. If the host has no room for them, it may abort the call.
    fn add(&self, bytes: usize);

    /// Waits until other work needs the memory, and returns the reason. Drop the data soon
    /// afterwards. Cancel-safe.
    fn wait_until_needed(&self) -> BoxFuture<'_, String>;
}

/// A message handler.
pub trait Handler: Send + Sync {
    /// The current version, with the current secrets. Ask for it only after a message has waited
    /// for the concurrency and rate limits, because the version or a secret may be replaced during
    /// that wait. Keep it until the broker has removed or taken back the message, so that logs and
    /// dead letters name the version that ran.
    fn version(&self) -> Arc<dyn Version>;

    /// The new version that gets a share of the messages, if there is one. Ask for it at the same
    /// time as for the [current version](Self::version).
    fn canary(&self) -> Option<Arc<RunningCanary>> {
        None
    }

    /// The handler's own limit on concurrent calls, if it has one.
    fn max_calls(&self) -> Option<usize>;

    /// Waits until the tenant can run more calls, and returns how many. `None` means that the
    /// tenant needs no limit now. A pump calls this before each receive, so that it receives less
    /// if the tenant's calls wait too long (C-18).
    ///
    /// The wait usually takes no longer than a call's deadline. But it also lasts for as long as
    /// the handler's credentials can't be renewed, or its instances don't start. Reserves nothing.
    /// Cancel-safe.
    fn wait_for_room(&self) -> BoxFuture<'_, Option<NonZeroUsize>> {
        Box::pin(std::future::ready(None))
    }

    /// The key below `limits` of a monthly quota that the tenant has used up. Its subscriptions then
    /// receive and redrive nothing (C-21).
    fn used_up_quota(&self) -> Option<&'static str> {
        None
    }

    /// Adds a message that a destination has confirmed to the tenant's usage.
    fn count_published(&self, _body_bytes: usize) {}

    /// Waits until the tenant has memory for this many bytes of data outside a running call, such
    /// as stored messages that must be published again. Returns the counter for that data, or
    /// `None` if the tenant's memory isn't limited. Cancel-safe.
    fn wait_for_memory(&self, _bytes: usize) -> BoxFuture<'_, Option<Arc<dyn CallMemory>>> {
        Box::pin(std::future::ready(None))
    }
}

/// One version of a handler.
pub trait Version: Send + Sync {
    /// `tenant/name`.
    fn name(&self) -> &str;

    /// SHA-256 of the component, in hexadecimal.
    fn digest(&self) -> &str;

    /// A hash of its settings and secrets. It must not leave this process.
    fn values_hash(&self) -> u64 {
        0
    }

    /// Whether a fault with this much text may be logged now. If not, the line is counted as
    /// dropped. The first fault of each kind may always be logged.
    fn may_log_fault(&self, _kind: FaultKind, _text_bytes: usize) -> bool {
        true
    }

    /// Whether new instances of this version fail before they get a message, for example because a
    /// server refuses their login. A pump asks this after a call has failed. If the answer is true,
    /// the message isn't to blame, and [`Handler::wait_for_room`] waits until an instance starts
    /// again.
    ///
    /// It may start an instance to find out, which takes up to the handler's deadline. Cancel-safe.
    fn fails_to_start(&self) -> BoxFuture<'_, bool> {
        Box::pin(std::future::ready(false))
    }

    /// Why its instances don't start, as far as that is known. See [`Self::fails_to_start`].
    fn start_problem(&self) -> Option<String> {
        None
    }

    /// Its recent requests that were denied, or that their servers failed. The latest comes first.
    fn failed_requests(&self) -> Vec<FailedRequest> {
        Vec::new()
    }

    /// Waits for a free instance. The call's deadline hasn't started yet. Cancel-safe.
    ///
    /// # Errors
    /// The host can't call this version now, for example because its component can't be loaded.
    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn Call>, Fault>>;

    /// Like [`Self::ready`], for the repeat of a call that the host has aborted. The argument is
    /// the memory that the aborted call had, in bytes. Also waits until that much is free, so that
    /// the repeat isn't aborted at the same point.
    ///
    /// # Errors
    /// As for [`Self::ready`].
    fn ready_to_repeat(&self, _memory: u64) -> BoxFuture<'_, Result<Box<dyn Call>, Fault>> {
        self.ready()
    }

    /// Waits for a free instance and calls the handler.
    fn call_batch(&self, batch: Batch) -> BoxFuture<'_, BatchReport> {
        Box::pin(async move {
            match self.ready().await {
                Ok(call) => call.run_batch(batch).await,
                Err(fault) => CallReport::fault(fault).into(),
            }
        })
    }

    /// Like `call_batch`, for a single message.
    fn call(&self, invocation: Invocation) -> BoxFuture<'_, CallReport> {
        Box::pin(async move { self.call_batch(invocation.into()).await.into_only() })
    }
}

/// A call that can start immediately. Dropping it frees its instance.
pub trait Call: Send {
    /// Calls the handler with these messages. The sandbox enforces the deadline and all other
    /// limits: the call ends at most 100 ms after its deadline, or two seconds after it if the
    /// tenant's worker process must be killed. Dropping the future aborts the call. With
    /// [`Invocation::may_start_late`], the deadline may start after a short wait.
    fn run_batch(self: Box<Self>, batch: Batch) -> BoxFuture<'static, BatchReport>;

    /// Like `run_batch`, for a single message.
    fn run(self: Box<Self>, invocation: Invocation) -> BoxFuture<'static, CallReport> {
        let call = self.run_batch(invocation.into());
        Box::pin(async { call.await.into_only() })
    }
}

/// A call that passes its batch to a closure, for wrappers and handlers that need no sandbox.
pub struct BatchCall<F>(pub F);

impl<F, R> Call for BatchCall<F>
where
    F: FnOnce(Batch) -> R + Send,
    R: Future<Output = BatchReport> + Send + 'static,
{
    fn run_batch(self: Box<Self>, batch: Batch) -> BoxFuture<'static, BatchReport> {
        Box::pin(self.0(batch))
    }
}

/// A handler that takes no batches can use a plain closure as its call.
impl<F, R> Call for F
where
    F: FnOnce(Invocation) -> R + Send,
    R: Future<Output = CallReport> + Send + 'static,
{
    fn run_batch(
        self: Box<Self>,
        Batch { first, others }: Batch,
    ) -> BoxFuture<'static, BatchReport> {
        let call = others.is_empty().then(|| (*self)(first));
        Box::pin(async {
            match call {
                Some(call) => call.await.into(),
                None => {
                    CallReport::fault(Fault::new(FaultKind::Error, "it takes no batches")).into()
                }
            }
        })
    }
}

/// A canary on one host.
pub struct RunningCanary {
    /// The new version, with the current secrets.
    pub version: Arc<dyn Version>,
    /// Its share of the messages.
    pub percent: u8,
    /// Counts the canary's results. The same recorder is kept if secrets change or the
    /// configuration is reloaded.
    pub recorder: Arc<CanaryRecorder>,
}

impl RunningCanary {
    /// Whether the canary gets this message. A canary that has failed too often gets no more
    /// messages, even before it is rolled back. The rollback needs the store, which may be
    /// unavailable.
    #[must_use]
    pub fn accepts(&self, message: &Message) -> bool {
        !self.recorder.has_failed_too_often() && is_chosen(message, self.percent)
    }
}

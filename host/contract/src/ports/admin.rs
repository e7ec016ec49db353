//! The traits and types through which the admin API inspects and controls a running host.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::sink::PublishError;
use crate::activity::{Activity, UnreadQueue};
use crate::concurrency::FoundConcurrency;
use crate::future::BoxFuture;
use crate::health::Results;
use crate::names::tenant_of;
use crate::store::StoreResult;
use crate::{Message, Outgoing};

/// A message that is being retried.
// `age_seconds` is the first field, so that the derived `Ord` sorts by age.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct UnfinishedMessage {
    /// The time since its first delivery. On most brokers, only deliveries to one host count.
    pub age_seconds: u64,
    /// Its id. A long one is shortened.
    pub id: String,
    /// Its ordering key. A long one is shortened.
    pub key: Option<String>,
}

/// The condition of a pump.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Condition {
    /// The broker hasn't answered yet.
    #[default]
    Starting,
    /// The broker answered the last receive.
    Running,
    /// An operator has paused the subscription.
    Paused,
    /// The handler has asked for a hold: no call starts until it ends.
    Held,
    /// Its tenant has used up a monthly quota, so its messages wait at the broker.
    OverQuota,
    /// None of its handlers has a version yet, so its messages wait for a deployment.
    Undeployed,
    /// Most of the recent messages of one of its handlers have failed.
    Failing,
    /// The broker answers, but messages have waited for a minute or more, and none has succeeded.
    Stalled,
    /// The last receive failed or timed out, or the pump waits for something that its messages
    /// need, such as a database.
    Waiting,
    /// The pump receives nothing more, and finishes or releases its messages.
    Draining,
    /// The pump has ended.
    Stopped,
}

impl Condition {
    /// The name in logs and in the status.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Held => "held",
            Self::OverQuota => "over-limit",
            Self::Undeployed => "undeployed",
            Self::Failing => "failing",
            Self::Stalled => "stalled",
            Self::Waiting => "waiting",
            Self::Draining => "draining",
            Self::Stopped => "stopped",
        }
    }
}

/// The party that pauses or resumes a subscription.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Actor {
    /// The host's operator, with a command or in the configuration.
    Operator,
    /// The tenant that owns the subscription, with a token.
    Tenant,
}

/// The status of a subscription.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SubscriptionStatus {
    /// The subscription's name.
    pub name: String,
    /// The condition of its pump.
    pub condition: Condition,
    /// Why its messages don't get done.
    pub problem: Option<String>,
    /// What needs attention without making it unhealthy. Maps a text such as `lacks memory` to the
    /// details.
    pub notices: BTreeMap<String, String>,
    /// Whether a handler's version has got messages or is about to, and none has succeeded yet.
    pub awaits_first_success: bool,
    /// What the other hosts need to judge its health. Empty while no host has unfinished messages.
    pub results: Vec<Results>,
    /// The number of messages in progress.
    pub in_flight: usize,
    /// `None` if the configuration fixes its `concurrency`.
    pub concurrency: Option<FoundConcurrency>,
    /// How long the oldest of them has been in progress.
    pub oldest_in_progress: Option<Duration>,
    /// The oldest message that has gone back to its source, and hasn't been removed since.
    pub oldest_unfinished: Option<UnfinishedMessage>,
    /// The handler's full name, if one handler gets all messages. Otherwise
    /// [`all_handlers`](crate::routing::all_handlers).
    pub handler: String,
    /// The subscription's outcomes so far. The counts include bindings that a reload has removed,
    /// and messages that matched no handler.
    pub activity: Activity,
    /// Its bindings, in the order in which they are called.
    pub bindings: Vec<BindingStatus>,
    /// How many messages it has removed without giving them to a handler, usually because they
    /// matched no handler's `when`.
    pub unmatched: u64,
}

/// The status of one handler of a subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BindingStatus {
    /// The handler's full name.
    pub handler: String,
    /// The handler's outcomes so far in this subscription.
    pub activity: Activity,
}

impl SubscriptionStatus {
    /// Whether the subscription handles its messages, has nothing to do, or is paused on purpose.
    #[must_use]
    pub fn is_healthy(&self) -> bool {
        matches!(
            self.condition,
            Condition::Running
                | Condition::Paused
                | Condition::Held
                | Condition::OverQuota
                | Condition::Undeployed
        ) && self.problem.is_none()
    }

    /// Like [`Self::is_healthy`], but also true if a handler fails messages or lacks a grant. Such
    /// a subscription still receives, and may handle some of its messages.
    #[must_use]
    pub fn is_working(&self) -> bool {
        let mut requests = self.bindings.iter().flat_map(|it| &it.activity.failed_requests);
        self.is_healthy()
            || self.condition == Condition::Failing
            || (self.condition == Condition::Running && requests.any(|request| request.is_denied))
    }
}

/// The subscriptions of a running host, for the admin API.
pub trait Subscriptions: Send + Sync {
    /// All subscriptions, sorted by name.
    fn list(&self) -> Vec<SubscriptionStatus>;

    /// Those of one tenant.
    fn list_of(&self, tenant: &str) -> Vec<SubscriptionStatus> {
        self.list().into_iter().filter(|status| tenant_of(&status.handler) == tenant).collect()
    }

    /// Why the configuration on disk isn't in use; `None` if it is.
    fn rejected_configuration(&self) -> Option<String>;

    /// Asks the brokers how many messages each subscription's source has, including those in
    /// progress. Omits subscriptions whose brokers don't report it, or not within a few seconds.
    ///
    /// If `tenant` is given, asks only about that tenant's sources, because brokers may charge for
    /// each request.
    fn depths<'a>(&'a self, tenant: Option<&'a str>) -> BoxFuture<'a, BTreeMap<String, u64>>;

    /// Warnings about each subscription's queues: settings at the broker that are risky, or that
    /// the host couldn't read. Each text includes a remedy. Only those of `tenant`, if given.
    fn warnings(&self, _tenant: Option<&str>) -> BTreeMap<String, Vec<String>> {
        BTreeMap::new()
    }

    /// The embedded queues whose messages no subscription reads, sorted by name.
    fn unread_queues(&self) -> Vec<UnreadQueue>;

    /// Pauses or resumes a subscription. A pause lasts across restarts, and applies to all hosts
    /// that share the store.
    ///
    /// Returns false, and changes nothing, if a tenant tries to change a pause that the operator
    /// has set.
    ///
    /// # Errors
    /// The change is in effect on this host, but couldn't be saved.
    fn set_paused<'a>(
        &'a self,
        subscription: &'a str,
        is_paused: bool,
        by: Actor,
    ) -> StoreResult<'a, bool>;

    /// Whether the operator has paused a subscription, as far as this host knows.
    fn is_paused_by_operator(&self, subscription: &str) -> bool;
}

/// The status of a handler.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandlerStatus {
    /// `tenant/name`.
    pub name: String,
    /// The digest of the version in use. Empty if there is none.
    pub digest: String,
    /// The component's file.
    pub component: String,
    /// Why the file's current content isn't in use; `None` if it is.
    pub problem: Option<String>,
    /// The digest of a new version that is being compiled.
    pub compiling: Option<String>,
}

/// The handlers of a running host, for the admin API.
pub trait Handlers: Send + Sync {
    /// All handlers, sorted by name.
    fn list(&self) -> Vec<HandlerStatus>;

    /// Those of one tenant.
    fn list_of(&self, tenant: &str) -> Vec<HandlerStatus> {
        self.list().into_iter().filter(|status| tenant_of(&status.name) == tenant).collect()
    }
}

/// A message in a queue of the embedded broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueuedMessage {
    /// The message.
    pub message: Arc<Message>,
    /// How often it was delivered.
    pub deliveries: u32,
    /// `ready`, `delayed`, `leased`, or `behind` another message with the same ordering key.
    pub state: &'static str,
}

/// The queues of the embedded broker, for the admin API.
pub trait Queues: Send + Sync {
    /// Publishes a message, waits until it is stored and returns its id.
    ///
    /// # Errors
    /// The queue doesn't exist, is full, or refuses the message. Nothing was stored.
    fn publish<'a>(
        &'a self,
        queue: &'a str,
        message: Outgoing,
    ) -> BoxFuture<'a, Result<String, PublishError>>;

    /// Returns the oldest messages of a queue, at most `max`, without delivering them.
    ///
    /// # Errors
    /// The queue doesn't exist.
    fn peek<'a>(
        &'a self,
        queue: &'a str,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<QueuedMessage>, PublishError>>;

    /// Deletes all messages of a queue, including leased and delayed ones, and returns their number.
    /// Also forgets the queue's recent deduplication ids.
    ///
    /// # Errors
    /// The queue doesn't exist or is in use, or the disk has failed. Nothing was deleted.
    fn purge<'a>(&'a self, queue: &'a str) -> BoxFuture<'a, Result<usize, PublishError>>;
}

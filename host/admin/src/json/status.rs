//! The responses of `/readyz` and `/status`.

use std::collections::BTreeMap;

use pumphouse_contract::canary::CanaryCounts;
use pumphouse_contract::ports::UnfinishedMessage;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::attention::AttentionItem;
use super::bindings::BindingCounts;
use super::failed_requests::FailedRequest;
use super::last_error::LastError;
use super::workers::WorkerReport;

/// Whether the host can work. Once it has been ready, no broken subscription, handler or reload
/// affects that.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Readiness {
    /// The host has started, and its state store and embedded broker work.
    Ready,
    /// The host is still loading its handlers, or reaching its brokers, for the first time.
    Starting,
    /// Since the host's start, every subscription that should run has failed to start.
    SubscriptionsFailed,
    /// The host is shutting down.
    Stopping,
    /// The state store can't be read or written.
    StoreFailed,
    /// The embedded broker has stopped after a disk error. Only a restart helps.
    EmbeddedBrokerFailed,
}

/// Anyone may read it, so it has no names and no errors.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReadinessStatus {
    pub status: Readiness,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Status {
    pub version: String,
    /// Why this host's configuration file isn't in use.
    pub configuration_problem: Option<String>,
    pub subscriptions: Vec<Subscription>,
    pub handlers: Vec<Handler>,
    pub workers: WorkerReport,
    #[schema(value_type = Vec<Value>)]
    pub unread_queues: Vec<UnreadQueue>,
    /// The hosts that share the store. Missing for a single host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hosts: Option<Vec<Host>>,
    /// Why the shared store can't be used. The status then shows only this host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub store_problem: Option<String>,
    /// What needs attention, errors first. Missing unless the request asks for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attention: Option<Vec<AttentionItem>>,
}

impl Subscription {
    /// Says what holds its concurrency, if anything does.
    #[must_use]
    pub fn explain_concurrency(&self) -> Option<String> {
        let (name, messages) = (&self.name, self.concurrency?);
        if let Some(key) = &self.concurrency_limited_by {
            return Some(format!("{key} limits the concurrency of {name} to {messages}"));
        }
        let reason = self.concurrency_held_by.as_ref()?;
        Some(format!("the concurrency of {name} is {messages}, because {reason}"))
    }
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Subscription {
    pub name: String,
    /// Whether it is running, paused, held or undeployed, and has no problem.
    pub healthy: bool,
    pub condition: String,
    /// Why its messages don't get done.
    pub problem: Option<String>,
    /// What needs attention without making it unhealthy. Maps a text such as `lacks memory` to the
    /// details. Missing if there is nothing.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub notices: BTreeMap<String, String>,
    /// True if a handler's version has got messages or is about to, and none has succeeded yet.
    /// Otherwise missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_first_success: bool,
    /// Risky and unverified settings of its queues, each with the remedy. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Handled, deferred, failed and rejected together, as the average of the last 10 seconds.
    pub messages_per_second: f64,
    pub handled: u64,
    pub deferred: u64,
    pub failed: u64,
    pub rejected: u64,
    /// The messages in the source that aren't in flight. Null if the broker doesn't say.
    pub waiting: Option<u64>,
    pub in_flight: usize,
    /// How many messages a host handles at a time. If the hosts have found different numbers, it is
    /// the highest. Null if this host's configuration doesn't have the subscription.
    pub concurrency: Option<usize>,
    /// The key of the handler's, tenant's or host's limit that allows no more.
    pub concurrency_limited_by: Option<String>,
    /// Any other reason why that number doesn't grow, as a text. Missing if it grows, or has no need to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub concurrency_held_by: Option<String>,
    pub oldest_in_progress_seconds: Option<f64>,
    /// The oldest message that is being retried. Missing if the hosts know none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oldest_unfinished: Option<UnfinishedMessage>,
    /// The handler's full name, if one handler gets all messages. Otherwise `TENANT/*`.
    pub handler: String,
    /// Each handler, in the order of the calls. The subscription's counts are the sum of these, of
    /// `unmatched`, and of the handlers that a reload has removed.
    #[serde(rename = "handlers")]
    pub bindings: Vec<BindingCounts>,
    /// The messages that no handler got. They also count as `handled` or `rejected`.
    pub unmatched: u64,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = HandlerStatus)]
pub struct Handler {
    pub name: String,
    pub last_error: Option<LastError>,
    /// What its version was denied in the last 15 minutes, and which of its servers failed. Missing
    /// if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_requests: Vec<FailedRequest>,
    pub digest: String,
    /// The digest of the next version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compiling: Option<String>,
    pub component: String,
    pub problem: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub canary: Option<CanaryStatus>,
    /// Why the last canary was rolled back, until the next deployment or rollback.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub canary_error: Option<String>,
}

/// A canary that is running.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CanaryStatus {
    /// The number of its start in the handler's history.
    pub number: u64,
    /// The digest of its version.
    pub digest: String,
    /// Its share of the messages.
    pub percent: u8,
    /// Its results so far.
    pub counts: CanaryCounts,
}

/// A queue of the embedded broker that has messages, but is no subscription's source.
#[derive(Debug, Serialize, Deserialize)]
pub struct UnreadQueue {
    /// False if the configuration doesn't mention the queue.
    pub is_destination: bool,
    pub name: String,
    pub waiting: u64,
}

/// A host that shares the store.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Host {
    /// The machine's name, and the port of the admin API.
    pub name: String,
    /// Whether it has answered this request.
    pub is_this_host: bool,
    /// Whether it counts as dead. The totals don't include it.
    pub is_silent: bool,
    /// The time since its last heartbeat.
    pub last_seen_seconds: u64,
    pub version: String,
    /// The digest of its configuration, without the section `host`.
    pub configuration_digest: String,
    /// The messages that it has handled since its start, in all subscriptions.
    #[serde(default)]
    pub handled: u64,
    /// What doesn't work on this host, and how it differs from most others.
    pub problems: Vec<HostProblem>,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct HostProblem {
    /// The name of a subscription or handler. Null if the problem concerns the whole host.
    pub about: Option<String>,
    pub text: String,
}

//! What the admin interface needs from a running host.

mod deployments;
mod plans;
mod removal;
mod test_messages;
mod timeline;
mod upload;
mod values;

use std::sync::Arc;

use pumphouse_contract::ports::{
    Deliveries, EffectiveLimits, Handlers, Queues, Subscriptions, Tenants,
};
use pumphouse_store::dead_letters::DeadLetters;
use pumphouse_store::logs::Logs;
use pumphouse_store::tokens::{SignInCodes, Tokens};
use pumphouse_store::usage::DailyUsage;
use tokio::sync::watch;

pub use self::deployments::{
    Author, DeploymentError, DeploymentResult, Deployments, RollbackResult,
};
pub use self::plans::{AwakeGuard, PlanTenants, SignupResult};
pub use self::removal::{RemovalError, RemovalResult, TenantLifecycle, TenantSuspended};
pub use self::test_messages::{Published, TestMessageError, TestMessages};
pub use self::timeline::{DeploymentMark, TimelineChart, TimelinePort, TimelineSeries};
pub use self::upload::{Upload, UploadError};
pub use self::values::{ValueChange, ValueError, ValueInfo, ValueKind, ValueResult, ValuesPort};
use crate::hosts::Hosts;
use crate::json::Readiness;

/// Returns the host's metrics as OpenMetrics text. Must not block.
pub type Metrics = Arc<dyn Fn() -> String + Send + Sync>;

/// Says whether the host can work. Must not block.
pub type ReadinessCheck = Arc<dyn Fn() -> Readiness + Send + Sync>;

/// The parts of the host that the admin interface uses.
#[derive(Clone)]
pub struct AdminPorts {
    /// The subscriptions, and why the configuration file isn't in use, if so.
    pub subscriptions: Arc<dyn Subscriptions>,
    /// The last measured number of messages in each source, and the outcomes of the last hour.
    pub timeline: Arc<dyn TimelinePort>,
    /// The latest deliveries.
    pub deliveries: Arc<dyn Deliveries>,
    /// The dead letters.
    pub dead_letters: Arc<dyn DeadLetters>,
    /// The handlers.
    pub handlers: Arc<dyn Handlers>,
    /// The versions of handlers that take uploads.
    pub deployments: Arc<dyn Deployments>,
    /// The tenants and their usage.
    pub tenants: Arc<dyn Tenants>,
    /// What the tenants have used on all hosts.
    pub usage: Arc<dyn DailyUsage>,
    /// The tenants on plans.
    pub plans: Arc<dyn PlanTenants>,
    /// Resets, restores and erases the tenants in files.
    pub tenant_lifecycle: Arc<dyn TenantLifecycle>,
    /// The current limits and grants of tenants and handlers.
    pub limits: Arc<dyn EffectiveLimits>,
    /// The settings and secrets that tenants have set.
    pub values: Arc<dyn ValuesPort>,
    /// The last log lines of each handler.
    pub logs: Arc<dyn Logs>,
    /// This host, and the others that share its store.
    pub hosts: Arc<dyn Hosts>,
    /// The metrics.
    pub metrics: Metrics,
    /// Publishes to the sources of subscriptions.
    pub test_messages: Arc<dyn TestMessages>,
    /// The queues of the embedded broker, if there is one.
    pub queues: Option<Arc<dyn Queues>>,
    /// Says whether the host can work.
    pub readiness: ReadinessCheck,
    /// The operator's current token.
    pub token: watch::Receiver<String>,
    /// The tokens of tenants.
    pub tokens: Arc<dyn Tokens>,
    /// The sign-in codes in the shared store. `None` for a single host.
    pub sign_in_codes: Option<Arc<dyn SignInCodes>>,
}

//! Bodies of requests and responses. The server and the command-line client use the same types, so
//! the compiler notices if they disagree about a field.

#![expect(
    missing_docs,
    reason = "the comments become the API's description, which omits the obvious"
)]

mod attention;
pub(crate) mod bindings;
mod deliveries;
pub(crate) mod failed_requests;
mod jobs;
pub(crate) mod last_error;
mod message;
mod problem;
mod status;
pub(crate) mod strict;
mod tenants;
mod usage;
mod workers;

pub use attention::{AttentionItem, AttentionLevel};
pub use bindings::BindingCounts;
pub use deliveries::{
    CallResult, Delivery, DeliveryList, JsonFault, JsonOutcome, PublishedMessage,
};
pub use failed_requests::FailedRequest;
pub use jobs::{DiscardRequest, JobList, RedriveRequest, RunningJob, ScanRequest};
pub use last_error::LastError;
pub use message::{InvalidMessage, JsonMessage, MessageBatch, MessageId, MessageList};
pub(crate) use problem::PROBLEM_JSON;
pub use problem::Problem;
pub use status::{
    CanaryStatus, Handler, Host, HostProblem, Readiness, ReadinessStatus, Status, Subscription,
    UnreadQueue,
};
pub use tenants::{HandlerDetails, HandlerList, Tenant, TenantList, UsageJson};
pub use usage::{PeriodUsage, TenantUsage};
pub use workers::{FailedWorker, TenantShortage, WorkerReport};

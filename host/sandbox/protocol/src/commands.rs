//! What the host sends to a worker.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::event_source::EventSource;
use pumphouse_contract::lambda::LambdaMetadata;
use pumphouse_contract::ports::{
    AwsKeys, Effects, GoogleToken, GoogleTokenError, Invocation, OutboxError, QueryResult,
    SqlError, TransactionStatus,
};
use pumphouse_contract::{Count, Headers, Message, Timestamp, TraceContext};
use serde::{Deserialize, Serialize};

use crate::frame::Id;
use crate::network::DialError;
use crate::profile::{PoolSizes, Profile};
use crate::spec::VersionSpec;

/// The first argument of a tenant's worker. The tenant's name follows, only so that `ps` shows it.
pub const TENANT_ARGUMENT: &str = "tenant";
/// The exit status of a worker that couldn't start its threads.
pub const EXIT_NO_THREADS: u8 = 75;

/// How long a call may wait in its worker before its deadline starts.
pub const MAX_START_DELAY: Duration = Duration::from_millis(500);
/// The time limit of a last call, unless `limits.deadline` is shorter.
pub const MAX_LAST_CALL_TIME: Duration = Duration::from_secs(10);

/// The first frame. The worker confines itself and answers with `Event::Ready`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Setup {
    /// The host's process id, so that the worker can end with its host.
    pub host_pid: u32,
    /// The number of threads that run guests.
    pub threads: usize,
    /// The tenant's `limits.max_running`.
    pub max_running: usize,
    /// The sizes of the worker's instance pools.
    pub pools: PoolSizes,
    /// Only for explaining refused requests. The host itself refuses the connections.
    pub admin_addresses: Vec<SocketAddr>,
}

/// A frame from the supervisor, after the [`Setup`].
#[derive(Serialize, Deserialize)]
pub enum Command {
    /// The worker answers with `Event::Created`.
    Create(Id, Object),
    /// Drops a component, a version or an instance. Calls that use it go on.
    Release(Id),
    /// Replaces the credentials of a version's role and service account.
    SetIdentity(Id, IdentityData),
    /// The worker answers with `Event::Finished`, also if the call is cancelled.
    Call(Id, Box<CallData>),
    /// Stops the call with this id.
    Cancel(Id),
    /// Answers an `Event::Request`.
    Reply(Id, Reply),
    /// The host has reached its limit on connections.
    CloseIdleConnections,
}

/// Something that many calls use.
#[derive(Serialize, Deserialize)]
pub enum Object {
    /// Comes with the file of its artifact.
    Component {
        /// The pool for its instances.
        profile: Profile,
        /// The handler's `limits.memory`, in bytes.
        max_memory: u64,
    },
    /// Comes with the file of its bundle, if it has one.
    Version(Box<VersionData>),
}

/// A version's limits and grants, including its secrets.
#[derive(Serialize, Deserialize)]
pub struct VersionData {
    /// The handler's settings.
    pub spec: VersionSpec,
    /// The digest of the version's component.
    pub digest: String,
    /// Whether it has bundled files.
    pub has_bundle: bool,
    /// The trusted certificate authorities. Empty if no rule allows HTTPS or TCP.
    pub roots: Vec<Bytes>,
    /// `None` if it has neither a role nor a service account.
    pub identity: Option<IdentityData>,
}

/// The credentials of a handler's AWS role and Google service account. The worker redacts them.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct IdentityData {
    /// The guest needs this to ask for its AWS keys, so a sender who chooses a URL can't get them.
    /// `None` without a role.
    pub aws_token: Option<String>,
    /// The role's recent keys. The current ones come first.
    pub aws_keys: Vec<AwsKeys>,
    /// The service account's address.
    pub google_account: Option<String>,
    /// Its recent access tokens for Google Cloud. The current one comes first.
    pub google_tokens: Vec<GoogleToken>,
}

/// What a worker needs to run one call.
#[derive(Serialize, Deserialize)]
pub struct CallData {
    /// The [`Object::Component`] to run.
    pub component: Id,
    /// The [`Object::Version`] whose limits and grants apply.
    pub version: Id,
    /// The instance to reuse or to keep. The worker creates it if it has none with this id.
    pub instance: Option<Id>,
    /// What the call does with its instance.
    pub purpose: Purpose,
    /// The messages and their deliveries. A call without a message has one that is empty.
    pub batch: Vec<InvocationData>,
    /// Whether the worker sends a log entry for each HTTP request.
    pub logs_requests: bool,
    /// If the instance gets larger than this many bytes, it waits for a `Request::Memory`.
    pub memory_allowance: u64,
    /// When the supervisor sent the call, on the monotonic clock.
    pub sent_at: Duration,
    /// How long the call had waited by then.
    pub waited: Duration,
}

/// What a call does with its instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// Passes it the batch. Keeps it only for its last call.
    HandleOnce,
    /// Passes it the batch, and keeps it for the next one if it is healthy.
    HandleAndKeep,
    /// Only starts it. The answer `ack` means that it has started.
    CheckStart,
    /// Like `CheckStart`, but also fails if it takes no batches.
    CheckBatches,
    /// Lets it finish its background work, and drops it. The answer `ack` means that it has finished.
    /// It takes no longer than this.
    LastCall(Duration),
}

impl Purpose {
    /// Whether the call only checks a version.
    pub fn is_check(self) -> bool {
        matches!(self, Self::CheckStart | Self::CheckBatches)
    }

    /// How long the call may take, for a handler with this `limits.deadline`.
    pub fn time_limit(self, deadline: Duration) -> Duration {
        if let Self::LastCall(max_time) = self { deadline.min(max_time) } else { deadline }
    }
}

/// An [`Invocation`] whose effects stay in the host.
#[derive(Serialize, Deserialize)]
pub struct InvocationData {
    /// The message's id.
    pub id: String,
    /// The message's headers.
    pub headers: Headers,
    /// The media type of the body.
    pub content_type: Option<String>,
    /// Messages with the same key are ordered.
    pub ordering_key: Option<String>,
    /// When the message was published, in milliseconds since the Unix epoch.
    pub published_at: Option<u64>,
    /// The message's payload.
    pub body: Bytes,
    /// The name of the source that delivered the message.
    pub source: String,
    /// The subscription's name.
    pub subscription: String,
    /// How often the message has been delivered.
    pub count: Count,
    /// What a function's event says about the source.
    pub event_source: Option<EventSource>,
    /// What an AWS Lambda event says about this delivery.
    pub lambda_metadata: Option<LambdaMetadata>,
    /// Whether the call can publish.
    pub has_outbox: bool,
    /// `None` without a database.
    pub transaction: Option<TransactionStatus>,
    /// The context of the delivery's span, if traces are on.
    pub span: Option<TraceContext>,
}

impl From<&Invocation> for InvocationData {
    fn from(invocation: &Invocation) -> Self {
        let Invocation {
            message,
            source,
            subscription,
            count,
            event_source,
            lambda_metadata,
            may_start_late: _,
            effects,
        } = invocation;
        let Message { id, headers, content_type, ordering_key, published_at, body } =
            Message::clone(message);
        Self {
            id,
            headers,
            content_type,
            ordering_key,
            published_at: published_at.map(|time| time.0),
            body,
            source: source.to_string(),
            subscription: subscription.to_string(),
            count: *count,
            event_source: event_source.as_deref().cloned(),
            lambda_metadata: lambda_metadata.as_deref().cloned(),
            has_outbox: effects.outbox.is_some(),
            transaction: effects.transaction.as_ref().map(|transaction| transaction.status()),
            span: effects.span.as_ref().map(|span| span.context()),
        }
    }
}

impl InvocationData {
    /// Rebuilds the invocation in the worker. `effects` forward their work to the supervisor.
    pub fn with_effects(self, effects: Effects) -> Invocation {
        let Self { id, headers, content_type, ordering_key, body, .. } = self;
        let published_at = self.published_at.map(Timestamp);
        Invocation {
            message: Arc::new(Message {
                id,
                headers,
                content_type,
                ordering_key,
                published_at,
                body,
            }),
            source: self.source.into(),
            subscription: self.subscription.into(),
            count: self.count,
            event_source: self.event_source.map(Arc::new),
            lambda_metadata: self.lambda_metadata.map(Arc::new),
            may_start_late: false, // the host has already chosen the instance
            effects,
        }
    }
}

/// The supervisor's answer to a [`Request`](crate::Request).
#[derive(Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The call's outbox has accepted the message, or says why not. Nothing is sent yet.
    Published(Result<(), OutboxError>),
    /// A statement's result, and the transaction's status after it.
    Rows(Result<QueryResult, Box<SqlError>>, TransactionStatus),
    /// The context of the new span.
    Span(TraceContext),
    /// Comes with the socket.
    Connected {
        /// Whether the server has a private address.
        is_private: bool,
    },
    /// A `Request::Dial` or `Request::DialTcp` wasn't allowed, or has failed.
    NotConnected(DialError),
    /// The request's call or version has ended, or may not do this.
    Refused,
    /// Answers `Request::Memory` with the new `CallData::memory_allowance`.
    MemoryAllowance(u64),
    /// Answers `Request::GoogleToken`.
    GoogleToken(Result<GoogleToken, GoogleTokenError>),
}

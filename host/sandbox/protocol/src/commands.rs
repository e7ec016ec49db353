//! The commands that the supervisor sends to a worker.
//!
//! Each command travels as one frame on their socket.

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

/// A call's deadline starts when the call first gets its turn to compute in the worker, but at most
/// this long after the supervisor has sent the call.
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
    /// The addresses of the host's admin API. The worker uses them only to explain why a request
    /// was refused. The host itself refuses the connections.
    pub admin_addresses: Vec<SocketAddr>,
}

/// A frame from the supervisor, after the [`Setup`].
#[derive(Serialize, Deserialize)]
pub enum Command {
    /// Creates an object with this id. The worker answers with `Event::Created`.
    Create(Id, Object),
    /// Drops a component, a version or an instance. Calls that use it go on.
    Release(Id),
    /// Replaces the credentials of the AWS role and the Google service account of the version with
    /// this id.
    SetIdentity(Id, IdentityData),
    /// Starts a call with this id. The worker answers with `Event::Finished`, even if the call is
    /// cancelled.
    Call(Id, Box<CallData>),
    /// Stops the call with this id.
    Cancel(Id),
    /// Answers an `Event::Request`.
    Reply(Id, Reply),
    /// Closes the worker's idle HTTP connections, because the host has reached its limit on
    /// connections.
    CloseIdleConnections,
}

/// Something that a worker keeps for many calls, until a `Command::Release` drops it.
#[derive(Serialize, Deserialize)]
pub enum Object {
    /// A compiled component. The file with its machine code is sent along with the command.
    Component {
        /// The pool for its instances.
        profile: Profile,
        /// The handler's `limits.memory`, in bytes.
        max_memory: u64,
    },
    /// A version of a handler. If it has bundled files, they are sent along with the command, in
    /// one file.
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
    /// Whether its component has middleware.
    pub has_middleware: bool,
    /// The trusted certificate authorities. Empty if no rule allows HTTPS or TCP.
    pub roots: Vec<Bytes>,
    /// The version's cloud credentials. `None` if it has neither an AWS role nor a Google service
    /// account.
    pub identity: Option<IdentityData>,
}

/// The credentials of a handler's AWS role and Google service account. The worker redacts them.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct IdentityData {
    /// The token that the guest must present to get its AWS keys. Without this check, a message's
    /// sender who can make the handler fetch a URL could get the keys. `None` if the handler has no
    /// role.
    pub aws_token: Option<String>,
    /// The number of the role's account.
    pub aws_account: Option<String>,
    /// The role's recent keys. The current ones come first, and the others are only for redacting.
    pub aws_keys: Vec<AwsKeys>,
    /// The service account's email address.
    pub google_account: Option<String>,
    /// The service account's recent access tokens for Google Cloud. The current one comes first.
    pub google_tokens: Vec<GoogleToken>,
}

/// What a worker needs to run one call.
#[derive(Serialize, Deserialize)]
pub struct CallData {
    /// The [`Object::Component`] to run.
    pub component: Id,
    /// The [`Object::Version`] whose limits and grants apply.
    pub version: Id,
    /// The instance to run the call in. If the worker has no instance with this id, it creates one.
    /// `None` asks for a new instance that ends with the call.
    pub instance: Option<Id>,
    /// What the call does with its instance.
    pub purpose: Purpose,
    /// The call's messages. A call that handles no message, such as one that only checks whether an
    /// instance starts, gets one empty message as a placeholder.
    pub batch: Vec<InvocationData>,
    /// Whether the worker sends a log entry for each HTTP request.
    pub logs_requests: bool,
    /// The memory that the host has reserved for the instance, in bytes. If the instance grows
    /// beyond this, the worker pauses it and asks for more with `Request::Memory`.
    pub memory_allowance: u64,
    /// When the supervisor sent the call, on the monotonic clock.
    pub sent_at: Duration,
    /// How long the call had waited by then.
    pub waited: Duration,
}

/// What a call does with its instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// Passes the batch to the instance, which gets no further messages. If the component supports
    /// `LastCall`, the worker keeps the instance so that it can finish its background work.
    /// Otherwise the worker drops it.
    HandleOnce,
    /// Passes the batch to the instance, and keeps the instance for the next call if it is healthy.
    HandleAndKeep,
    /// Only starts the instance, to check a new version. The answer `ack` means that it has
    /// started.
    CheckStart,
    /// Like `CheckStart`, but also fails if the component takes no batches.
    CheckBatches,
    /// Gives the instance at most this much time to finish its background work, and then drops it.
    /// The answer `ack` means that it has finished.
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

/// One message of a call: an [`Invocation`] without its effects. The effects stay in the host. They
/// are the outbox that collects published messages, the transaction and the tracing span.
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
    /// Describes the source, for the event that an AWS Lambda or Cloud Run function gets.
    pub event_source: Option<EventSource>,
    /// Describes this delivery, for the event that an AWS Lambda function gets.
    pub lambda_metadata: Option<LambdaMetadata>,
    /// Whether the call can publish.
    pub has_outbox: bool,
    /// The status of the call's transaction. `None` if the handler has no database.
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
            // Starting late means waiting for a busy instance to become idle. Only the supervisor
            // does that, before it sends the call.
            may_start_late: false,
            effects,
        }
    }
}

/// The supervisor's answer to a [`Request`](crate::Request).
#[derive(Debug, Serialize, Deserialize)]
pub enum Reply {
    /// Whether the call's outbox has accepted the message. The outbox only collects messages, so
    /// nothing is sent to a broker yet.
    Published(Result<(), OutboxError>),
    /// A statement's result, and the transaction's status after it.
    Rows(Result<QueryResult, Box<SqlError>>, TransactionStatus),
    /// The context of the new span.
    Span(TraceContext),
    /// The connection is open. Its socket is sent along with this reply.
    Connected {
        /// Whether the server has a private address.
        is_private: bool,
    },
    /// A `Request::Dial` or `Request::DialTcp` wasn't allowed, or has failed.
    NotConnected(DialError),
    /// The request's call or version has ended, or isn't allowed to make this request.
    Refused,
    /// Answers `Request::Memory` with the new `CallData::memory_allowance`.
    MemoryAllowance(u64),
    /// Answers `Request::GoogleToken`.
    GoogleToken(Result<GoogleToken, GoogleTokenError>),
}

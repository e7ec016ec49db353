//! The events that a worker sends to the supervisor. They are the only way for a worker to ask for
//! anything.
//!
//! A worker may be compromised, so the comments here say how the supervisor's `workers/checks.rs`
//! checks each event. Every list in an event must be [`Bounded`].

use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::batch::MAX_BATCH_SIZE;
use pumphouse_contract::isolation::{ConfinementPart, MissingPart};
use pumphouse_contract::ports::{GoogleTokenKind, Parameter};
use pumphouse_contract::{CallUsage, FaultKind, MissingGrant, Outcome};
use serde::{Deserialize, Serialize};

use crate::bounded::Bounded;
use crate::frame::Id;
use crate::network::{LoggedRequest, ServerFailure, SocketRequest};

/// Maximum size of an event: a message or a statement of 10 MiB, and room for its other fields.
pub const MAX_EVENT_BYTES: usize = 16 * 1024 * 1024;

/// Maximum size of one answer or log line that a guest passes to its worker. The same limit applies
/// to the arguments of every function that the guest imports. Only a guest that may publish or run
/// SQL has a higher limit for arguments.
pub const MAX_RESULT_BYTES: usize = 1024 * 1024;

/// The supervisor shortens a log line or the text of an error to this size.
pub const MAX_LINE_BYTES: usize = 4 * 1024;
/// The supervisor shortens each line of a backtrace, and each of a call's last log lines, to this
/// size.
pub const MAX_TAIL_LINE_BYTES: usize = 1024;
/// Maximum number of a statement's parameters. It is above PostgreSQL's own limit, so that a
/// handler that exceeds that limit gets an SQL error.
const MAX_PARAMETERS: usize = 100_000;
/// Maximum number of an outgoing message's headers. It is low, because checking them blocks a
/// thread of the host.
const MAX_HEADERS: usize = 1_000;
/// Maximum number of lines in a backtrace, and in a call's output.
const MAX_LINES: usize = 32;

/// A frame from a worker, which may be compromised.
///
/// The supervisor looks up each id in this worker's tables, so an event can't reach another tenant.
/// It can use the grants of any call or version in this worker.
///
/// The supervisor kills a worker whose frame is malformed, exceeds [`MAX_EVENT_BYTES`], or names a
/// call that the worker never had or has already finished. It ignores events for a cancelled call.
/// The time that it spends on events counts towards the tenant's share of the processors.
#[derive(Debug, Serialize, Deserialize)]
pub enum Event {
    /// The first event. Lists the parts of the worker's confinement that the operating system has
    /// refused. The worker has seen nothing of its tenant yet, so this event can be trusted. The
    /// supervisor kills a worker that sends it again.
    Ready(Bounded<MissingPart, { ConfinementPart::ALL.len() }>),
    /// Answers a `Command::Create`. The supervisor escapes and shortens an error, and passes the
    /// result to the waiting deployment or call. If it isn't waiting for an object with this id, it
    /// kills the worker.
    Created(Id, Result<(), LoadError>),
    /// Ends a call. The supervisor caps the sizes and times in the [`Answer`], and the host then
    /// removes, retries or rejects the message. An outcome that arrives well after the deadline
    /// becomes a fault.
    ///
    /// There is no answer if the call was cancelled, or if the worker's own code has panicked.
    Finished(Id, Option<Box<Answer>>),
    /// Writes to a call's log. The supervisor escapes and shortens every text, and adds the
    /// handler's name itself. [`LogEntry`] has the limits for each kind.
    Log(Id, LogEntry),
    /// Reports waiting calls. The supervisor adjusts how many calls this tenant may have, within
    /// its configured limits.
    Waiting {
        /// The number of calls that wait in an imported function, for example for an HTTP response.
        /// The supervisor caps it at the number of calls and `Command::Create`s that the worker
        /// hasn't finished.
        in_host_call: usize,
        /// Whether a call has waited too long for a processor since the last such event. The
        /// supervisor then throttles the tenant: it lets the tenant have fewer calls at a time.
        is_late: bool,
    },
    /// Asks for a `Command::Reply` with this id, which the worker chooses. While 2,048 replies are
    /// outstanding, the supervisor stops reading events. Queries don't count towards that number,
    /// because each call has its own limit for them.
    Request(Id, Request),
    /// Withdraws the [`Request::Dial`] or [`Request::DialTcp`] with this id, or closes its
    /// connection. The supervisor ignores an unknown id.
    Disconnect(Id),
    /// Ends a span of the call's trace. The supervisor ignores an unknown span.
    EndSpan {
        /// The call that owns the span.
        call: Id,
        /// The id of the [`Request::StartSpan`].
        span: Id,
        /// `None` if the operation was cancelled.
        result: Option<SpanResult>,
    },
    /// Reports how busy a version is. While the version's calls keep the tenant's processors busy,
    /// another instance would only wait too. So the supervisor lets a new call wait up to two
    /// seconds for an existing instance to become free. It ignores an unknown version.
    Computing {
        /// The version that the calls belong to.
        version: Id,
        /// The number of calls that have a processor or wait for one. It isn't checked.
        calls: usize,
    },
}

/// Work that the supervisor does for a worker. The reply is `Reply::Refused` if the call was
/// cancelled, or lacks the outbox, database or trace that the request needs.
#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    /// Adds an outgoing message to an outbox. Each incoming message of the call has an outbox,
    /// which checks the destination and limits the number and size of messages. The host sends an
    /// outbox's messages only if the handler acknowledges that incoming message.
    Publish {
        /// The call whose outbox gets the message.
        call: Id,
        /// The position in the call's batch of the incoming message whose outbox is used.
        cause: usize,
        /// A name that the handler was granted.
        destination: String,
        /// The message to send.
        message: Publication,
    },
    /// Runs a statement on the call's database connection. The privileges of the granted role limit
    /// what it can do. The supervisor refuses `COPY` and two-phase commit. It also refuses to begin
    /// or end a transaction, unless the grant has `transactions = "manual"`.
    ///
    /// One statement runs at a time, one more may wait, and the call's end cancels both. A
    /// statement and its result may have 10 MiB each.
    Query {
        /// The call whose connection runs the statement.
        call: Id,
        /// One SQL statement.
        text: String,
        /// The values for `$1`, `$2` and so on.
        parameters: Bounded<Parameter, MAX_PARAMETERS>,
    },
    /// Starts a child of the delivery's span, and replies with the child's context. A delivery can
    /// have 100 child spans for HTTP requests, and 100 for statements.
    StartSpan {
        /// The call whose trace gets the span.
        call: Id,
        /// What the worker claims to do.
        operation: SpanOperation,
    },
    /// Opens a TCP connection, and passes its socket to the worker. The supervisor checks the
    /// scheme, host and port against the version's grant, and looks up the name itself. A private
    /// address needs a rule that allows it. The admin API and metadata servers are always refused.
    ///
    /// The worker must be running at least one call, which may belong to any version. The name may
    /// have at most 255 bytes, and connecting may take at most five minutes. The connection counts
    /// towards the tenant's and the host's limits.
    ///
    /// The supervisor doesn't see the traffic, so a compromised worker can send that server
    /// anything.
    Dial {
        /// The version whose `grants.http` applies.
        version: Id,
        /// The server to connect to.
        request: SocketRequest,
    },
    /// Reserves more memory for a call, up to its `limits.memory`. If the host has too little
    /// memory, the supervisor aborts a call, which may be this one. For each call, it handles one
    /// such request at a time. If several arrive meanwhile, it keeps only the latest.
    Memory {
        /// The call.
        call: Id,
        /// The size that its instance has reached.
        bytes: u64,
    },
    /// Like [`Request::Dial`], for `grants.tcp`. The supervisor also refuses to connect to the
    /// host's own database server or HTTP proxy. If the rule has reached its `max_connections`, the
    /// reply waits until there is room.
    ///
    /// The connection belongs to the call's instance. When that instance gets no more calls, the
    /// supervisor closes the connection, or drops the waiting request without a reply.
    DialTcp {
        /// The call whose grant applies.
        call: Id,
        /// The server's name or address.
        host: String,
        /// The server's port.
        port: u16,
    },
    /// Gets a token of the service account in a version's grants. The worker must be running at
    /// least one call, which may belong to any version.
    ///
    /// The audience or the scopes may have 1,024 bytes. A handler gets at most ten new tokens a
    /// second, and 16 requests may wait.
    GoogleToken {
        /// The version whose `grants.google_service_account` applies.
        version: Id,
        /// What the token is for.
        kind: GoogleTokenKind,
    },
}

/// The fields of an outgoing message that a handler may choose.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Publication {
    /// Names and values.
    pub headers: Bounded<(String, String), MAX_HEADERS>,
    /// The media type of the body.
    pub content_type: Option<String>,
    /// `None` gives the outgoing message the incoming message's key. An empty text means no key.
    pub ordering_key: Option<String>,
    /// How long the broker waits before it delivers. The supervisor raises it to at least 1 ms.
    pub delay: Option<Duration>,
    /// The payload.
    pub body: Bytes,
}

/// What a span describes.
#[derive(Debug, Serialize, Deserialize)]
pub enum SpanOperation {
    /// An outgoing HTTP request.
    Request {
        /// The HTTP method.
        method: String,
        /// The server's name or address.
        host: String,
        /// The server's port.
        port: u16,
    },
    /// An SQL statement with this text.
    Statement(String),
}

/// How a span's operation ended.
#[derive(Debug, Serialize, Deserialize)]
pub enum SpanResult {
    /// It succeeded.
    Done,
    /// It failed. A text that isn't in [`FAILURE_KINDS`](crate::network::FAILURE_KINDS) becomes
    /// `_OTHER`.
    Failed(String),
    /// The server answered with this HTTP status.
    Status(u16),
    /// The database answered with this SQLSTATE error code.
    SqlState(String),
}

/// How a call ended, according to its worker.
#[derive(Debug, Serialize, Deserialize)]
pub struct Answer {
    /// The outcome of each message, or the handler's fault. The supervisor can't verify either. A
    /// list of the wrong length becomes a fault.
    pub result: Result<Bounded<Outcome, MAX_BATCH_SIZE>, FaultData>,
    /// What the call used. The supervisor caps the counts, and limits times to the call's duration.
    pub usage: CallUsage,
    /// The last lines of the guest's output. The supervisor drops them unless the handler has
    /// `grants.logging`.
    pub output: Lines,
    /// A pause that the handler has asked for: its subscription starts no calls for this long.
    /// Clamped to between 100 ms and 10 minutes.
    pub hold: Option<Duration>,
    /// How long the call waited to run. Capped at the call's duration.
    pub waited: Duration,
    /// Whether it waited so long that its tenant was throttled.
    pub is_late: bool,
    /// Whether the worker has kept the instance for another call. That call may be the instance's
    /// *last call*, which has no message and lets the instance finish its background work.
    pub keeps_instance: bool,
    /// Whether the instance must get no more messages, only its last call.
    pub is_spent: bool,
    /// The time until the instance's next timer is due, or zero if it has an exit hook. The
    /// supervisor uses this only for decisions about this tenant's instances: when a last call
    /// starts, whether to report lost work, and which connections to close if they run short.
    pub next_due: Option<Duration>,
}

/// Why a call has no outcome. The supervisor escapes and shortens the texts.
#[derive(Debug, Serialize, Deserialize)]
pub struct FaultData {
    /// The category, which also says whether the handler is to blame.
    pub kind: FaultKind,
    /// The explanation for the handler's author.
    pub detail: String,
    /// The guest's stack frames.
    pub backtrace: Lines,
    /// What the guest logged last.
    pub last_logs: Lines,
    /// The kind of grant that the guest lacked, if any. The commands `dev`, `test` and `invoke` use
    /// it to choose the hint that they print.
    pub missing_grant: Option<MissingGrant>,
    /// The delay before the message's retry, if the handler chose one before it failed.
    pub retry_delay: Option<Duration>,
}

/// Lines of a backtrace or of a guest's output.
pub type Lines = Bounded<String, MAX_LINES>;

/// Why a worker can't load a version or an artifact, which is a compiled component.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum LoadError {
    /// The engine rejects the artifact.
    Rejected(String),
    /// The component is incompatible with this host, or with its handler's limits.
    Incompatible(String),
    /// The cause has nothing to do with the component.
    Host(String),
    /// The worker had too many open files to receive the object's file.
    NoFile(String),
}

/// Something that a call logs. Only the worker redacts secrets, so a compromised one can log them.
#[derive(Debug, Serialize, Deserialize)]
pub enum LogEntry {
    /// The guest has logged a line. Needs `grants.logging`. The supervisor drops lines that exceed
    /// the tenant's rate limit.
    Line {
        /// The severity.
        level: LogLevel,
        /// The guest's label for the line, such as a logger's name.
        context: String,
        /// The line itself.
        text: String,
    },
    /// The guest has printed a line. It has the same limits as a logged line.
    Printed {
        /// Whether it went to standard error instead of standard output.
        is_stderr: bool,
        /// The line itself.
        text: String,
    },
    /// The guest has tried something that needs a grant. A version gets at most 16 such warnings,
    /// and its status shows the latest ones as a problem.
    MissingGrant(String),
    /// The guest has sent an HTTP request. Logged at debug level, within the tenant's rate limit.
    Request(LoggedRequest),
    /// The guest believes that it has committed some SQL changes. In fact they stay in the call's
    /// transaction, which the host commits only if the handler acknowledges the message. If that
    /// transaction is then rolled back, the supervisor warns, once for each version.
    Commit,
    /// A server has accepted an HTTP write after the guest's own commit. If the call's transaction
    /// is then rolled back, the host doesn't repeat the call (T-9).
    WriteAfterCommit,
    /// The guest has asked for a setting or a secret that it doesn't have. It is only a warning,
    /// because the value may be optional.
    MissingValue(String),
    /// A request or connection to a server in the handler's grants has failed. The version's status
    /// shows the latest failures. The supervisor can't verify them, but a false one affects only
    /// the worker's own tenant.
    ServerFailed {
        /// The server's name and port.
        server: String,
        /// What the worker claims to have seen.
        failure: ServerFailure,
    },
    /// Background work, such as a timer, has failed with this error. The handler's status shows the
    /// latest such failures. The tenant's rate limit applies to the operator's log.
    BackgroundFailure(String),
}

/// The levels of `wasi:logging`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LogLevel {
    /// Individual steps and values.
    Trace,
    /// Details for debugging.
    Debug,
    /// Normal events.
    Info,
    /// Possible problems.
    Warn,
    /// Failures.
    Error,
    /// Fatal failures. The operator's log shows them as errors with the field `critical`.
    Critical,
}

/// Decodes a worker's frame, without its length prefix. Returns `None` if it is malformed. Because
/// all lists are bounded, the event needs at most a few MiB more memory than the frame.
pub fn decode_event(bytes: &[u8]) -> Option<Event> {
    let (event, rest) = postcard::take_from_bytes(bytes).ok()?;
    rest.is_empty().then_some(event)
}

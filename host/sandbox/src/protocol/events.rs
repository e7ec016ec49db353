//! What a worker sends to the host. Every list in an event must be [`Bounded`].

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::copy::shorten;
use pumphouse_contract::hold::{MAX_HOLD, MIN_HOLD};
use pumphouse_contract::isolation::{ConfinementPart, MissingPart};
use pumphouse_contract::ports::Parameter;
use pumphouse_contract::{CallReport, CallUsage, Fault, FaultKind, Outcome, Outgoing, Rejection};
use pumphouse_http::SocketRequest;
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::{Id, LoadError, LogEntry};
use crate::executor::FinishedCall;
use crate::guest::{MAX_RESULT_BYTES, MAX_TAIL_LINE_BYTES};
use crate::tenant::MAX_LINE_BYTES;
use crate::text::escape;

/// PostgreSQL allows fewer, and says so.
const MAX_PARAMETERS: usize = 100_000;
/// No other task can use the host's thread while it checks a message's headers.
const MAX_HEADERS: usize = 1_000;
/// Maximum number of lines in a backtrace, and in a call's output.
const MAX_LINES: usize = 32;

/// The longest delay that a guest can express.
const MAX_DELAY: Duration = Duration::from_millis(u64::MAX);
/// Limits each count in a call's usage, so that sums of them don't overflow.
const MAX_COUNT: u64 = 1 << 36;

#[derive(Debug, Serialize, Deserialize)]
pub enum Event {
    /// The first event, with the parts of the confinement that the system has refused. The worker
    /// has seen nothing of its tenant yet, so this one can be trusted.
    Ready(Bounded<MissingPart, { ConfinementPart::ALL.len() }>),
    Created(Id, Result<(), LoadError>),
    /// There is no answer if the call was cancelled, or if the worker's own code has panicked.
    Finished(Id, Option<Box<Answer>>),
    Log(Id, LogEntry),
    /// The number of calls that wait in a host call, and whether one has waited too long for a
    /// processor since the last such event.
    Waiting {
        in_host_call: usize,
        is_late: bool,
    },
    /// The worker chooses the id. The host answers with `Command::Reply`.
    Request(Id, Request),
    /// Withdraws a `Request::Dial`, or closes its connection.
    Disconnect(Id),
    /// A span has the id of the request that started it. A cancelled operation has no result.
    EndSpan {
        call: Id,
        span: Id,
        result: Option<SpanResult>,
    },
    /// The number of a version's calls that have a processor or wait for one.
    Computing {
        version: Id,
        calls: usize,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    Publish {
        call: Id,
        destination: String,
        message: Publication,
    },
    /// A call has at most one open query.
    Query {
        call: Id,
        text: String,
        parameters: Bounded<Parameter, MAX_PARAMETERS>,
    },
    StartSpan {
        call: Id,
        operation: SpanOperation,
    },
    Dial {
        version: Id,
        request: SocketRequest,
    },
}

/// The fields of an outgoing message that a handler may choose.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Publication {
    pub headers: Bounded<(String, String), MAX_HEADERS>,
    pub content_type: Option<String>,
    pub ordering_key: Option<String>,
    pub delay: Option<Duration>,
    pub body: Bytes,
}

impl From<Publication> for Outgoing {
    fn from(Publication { headers, content_type, ordering_key, delay, body }: Publication) -> Self {
        let headers = headers.0.into_iter().collect();
        let delay = delay.map(|delay| delay.clamp(Duration::from_millis(1), MAX_DELAY));
        Self { headers, content_type, ordering_key, delay, body, ..Self::default() }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub enum SpanOperation {
    Request { method: String, host: String, port: u16 },
    Statement(String),
}

#[derive(Debug, Serialize, Deserialize)]
pub enum SpanResult {
    Done,
    Failed(String),
    Status(u16),
    SqlState(String),
}

/// How a call ended, according to its worker.
#[derive(Debug, Serialize, Deserialize)]
pub struct Answer {
    pub result: Result<Outcome, FaultData>,
    pub usage: CallUsage,
    pub output: Lines,
    pub hold: Option<Duration>,
    pub waited: Duration,
    pub is_late: bool,
    pub keeps_instance: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct FaultData {
    pub kind: FaultKind,
    pub detail: String,
    pub backtrace: Lines,
    pub last_logs: Lines,
}

impl Answer {
    pub(crate) fn new(call: FinishedCall, keeps_instance: bool) -> Self {
        let FinishedCall { report: CallReport { result, usage, output, hold }, waited, is_late } =
            call;
        let result = result.map_err(|Fault { kind, detail, backtrace, last_logs }| FaultData {
            kind,
            detail,
            backtrace: Bounded::truncated(backtrace),
            last_logs: Bounded::truncated(last_logs),
        });
        Self {
            result,
            usage,
            output: Bounded::truncated(output),
            hold,
            waited,
            is_late,
            keeps_instance,
        }
    }

    /// Limits every field to what an honest worker can report for a call that took `elapsed`.
    pub fn into_report(self, elapsed: Duration) -> CallReport {
        let result = match self.result {
            Ok(Outcome::Ack) => Ok(Outcome::Ack),
            Ok(Outcome::Defer(delay)) => Ok(Outcome::Defer(delay.map(|it| it.min(MAX_DELAY)))),
            Ok(Outcome::Reject(Rejection { reason, description })) => {
                let description = shorten(&description, MAX_RESULT_BYTES);
                Ok(Outcome::Reject(Rejection { reason, description }))
            }
            Err(FaultData { kind, detail, backtrace, last_logs }) => Err(Fault {
                kind,
                detail: escape(&detail, MAX_LINE_BYTES),
                backtrace: backtrace.escape(),
                last_logs: last_logs.escape(),
            }),
        };

        let usage = CallUsage {
            cpu: self.usage.cpu.min(elapsed),
            instantiation: self.usage.instantiation.min(elapsed),
            memory_peak: self.usage.memory_peak.min(MAX_COUNT),
            host_calls: self.usage.host_calls.min(MAX_COUNT),
            bytes_in: self.usage.bytes_in.min(MAX_COUNT),
            bytes_out: self.usage.bytes_out.min(MAX_COUNT),
        };
        let hold = self.hold.map(|hold| hold.clamp(MIN_HOLD, MAX_HOLD));
        CallReport { result, usage, output: self.output.escape(), hold }
    }
}

type Lines = Bounded<String, MAX_LINES>;

impl Lines {
    fn escape(&self) -> Vec<String> {
        self.0.iter().map(|line| escape(line, MAX_TAIL_LINE_BYTES)).collect()
    }
}

/// A list that fails to decode if it has more than `MAX` items. An empty text has one byte in a
/// frame but 24 in memory, so the limit on frames isn't enough.
#[derive(Debug, Default, Serialize)]
#[serde(transparent)]
pub struct Bounded<T, const MAX: usize>(pub Vec<T>);

impl<T, const MAX: usize> Bounded<T, MAX> {
    /// Returns `None` if there are too many items.
    pub(crate) fn new(items: Vec<T>) -> Option<Self> {
        (items.len() <= MAX).then_some(Self(items))
    }

    pub(crate) fn truncated(mut items: Vec<T>) -> Self {
        items.truncate(MAX);
        Self(items)
    }
}

impl<'de, T: Deserialize<'de>, const MAX: usize> Deserialize<'de> for Bounded<T, MAX> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(BoundedVisitor(PhantomData))
    }
}

struct BoundedVisitor<T, const MAX: usize>(PhantomData<T>);

impl<'de, T: Deserialize<'de>, const MAX: usize> Visitor<'de> for BoundedVisitor<T, MAX> {
    type Value = Bounded<T, MAX>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at most {MAX} items")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = list.next_element()? {
            if items.len() == MAX {
                return Err(A::Error::invalid_length(MAX + 1, &self));
            }
            items.push(item);
        }
        Ok(Bounded(items))
    }
}

/// Decodes a worker's frame, without its length. The event needs at most a few MiB more than the
/// frame.
pub fn decode_event(bytes: &[u8]) -> Option<Event> {
    let (event, rest) = postcard::take_from_bytes(bytes).ok()?;
    rest.is_empty().then_some(event)
}

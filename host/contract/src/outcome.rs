//! The result of a handler's call: an outcome if it answered, a fault if it didn't.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Diagnosis;
use crate::concurrency::Trouble;

/// The handler's answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The message was handled.
    Ack,
    /// Try again after this delay, or after the subscription's backoff.
    Defer(Option<Duration>),
    /// Don't try again.
    Reject(Rejection),
}

impl Outcome {
    /// Whether the handler wants another delivery.
    #[must_use]
    pub fn is_deferral(&self) -> bool {
        matches!(self, Self::Defer(_))
    }

    /// The size of the text that the handler has supplied. Only a rejection has one.
    #[must_use]
    pub fn text_bytes(&self) -> usize {
        match self {
            Self::Reject(rejection) => rejection.description.len(),
            Self::Ack | Self::Defer(_) => 0,
        }
    }
}

/// A handler's rejection of a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rejection {
    /// Determines the destination.
    pub reason: Reason,
    /// Explains the rejection to the person who reads the dead letter.
    pub description: String,
}

/// Why a message is rejected. Determines the destination (C-10).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Reason {
    /// The message is invalid.
    Unacceptable,
    /// Handling the message failed, and another attempt wouldn't help.
    DeliveryError,
    /// No reason given.
    None,
}

impl Reason {
    /// Every reason.
    pub const ALL: [Self; 3] = [Self::Unacceptable, Self::DeliveryError, Self::None];

    /// The name in `rejectionReason`, the same on every broker.
    #[must_use]
    pub fn wire_name(self) -> &'static str {
        match self {
            Self::Unacceptable => "Unacceptable",
            Self::DeliveryError => "DeliveryError",
            Self::None => "None",
        }
    }

    /// Reverses [`wire_name`](Self::wire_name).
    #[must_use]
    pub fn from_wire_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|reason| reason.wire_name() == name)
    }

    /// The name in metrics and logs.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Unacceptable => "unacceptable",
            Self::DeliveryError => "delivery-error",
            Self::None => "none",
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.label())
    }
}

/// Why a handler didn't answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// The kind of fault.
    pub kind: FaultKind,
    /// Explains the fault to the handler's author in one or two sentences.
    pub detail: String,
    /// The function names of the guest, innermost first, or the stack trace that came with its
    /// error. May be empty.
    pub backtrace: Vec<String>,
    /// The last lines that the handler logged or printed.
    pub last_logs: Vec<String>,
    /// The kind of grant that the call needed and didn't have. It is only used to show hints.
    pub missing_grant: Option<MissingGrant>,
    /// The delay that the handler chose before it failed. It replaces the backoff.
    pub retry_delay: Option<Duration>,
}

/// The kind of grant that a failed call lacked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum MissingGrant {
    /// The handler asked for a setting or a secret that it doesn't have. The fault's text says how
    /// to give it one on a host.
    SettingOrSecret,
    /// The call was denied something else, which may or may not have caused the fault.
    Other,
}

impl Fault {
    /// A fault without backtrace and logs.
    #[must_use]
    pub fn new(kind: FaultKind, detail: impl Into<String>) -> Self {
        Self {
            kind,
            detail: detail.into(),
            backtrace: Vec::new(),
            last_logs: Vec::new(),
            missing_grant: None,
            retry_delay: None,
        }
    }

    /// The backtrace, unless its only frame repeats the file and line in `detail`.
    #[must_use]
    pub fn frames_to_show(&self) -> &[String] {
        let [frame] = self.backtrace.as_slice() else { return &self.backtrace };
        // Extract the file and line from a frame such as `price (handler.py:17)` or
        // `at handler.js:17`.
        let place = frame.trim_end_matches(')').rsplit(['(', ' ']).next().unwrap_or_default();
        if self.detail.contains(&format!("({place})")) { &[] } else { &self.backtrace }
    }
}

/// The kinds of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FaultKind {
    /// The handler returned an error or threw an exception.
    Error,
    /// The guest trapped: a panic, an unreachable instruction, a division by zero.
    Trap,
    /// The guest called `exit`.
    Exit,
    /// The deadline passed, in guest code or in a host call.
    Deadline,
    /// The deadline passed while the guest waited for a processor, or the host aborted the call for
    /// lack of memory or connections. The host is to blame.
    Starved,
    /// The guest used more processor time than its limit.
    Cpu,
    /// The guest needed more memory than its limit.
    Memory,
    /// The guest needed larger tables than its limit.
    Table,
    /// The guest's stack overflowed.
    Stack,
    /// The answer, or an argument of a host call, is larger than the limit.
    ResultSize,
    /// The answer is invalid, for example because its text isn't UTF-8.
    InvalidResult,
    /// The component couldn't be instantiated.
    Instantiation,
    /// The host couldn't make the call, for example because no version is loaded.
    Host,
}

impl FaultKind {
    /// Every kind.
    pub const ALL: [Self; 13] = [
        Self::Error,
        Self::Trap,
        Self::Exit,
        Self::Deadline,
        Self::Starved,
        Self::Cpu,
        Self::Memory,
        Self::Table,
        Self::Stack,
        Self::ResultSize,
        Self::InvalidResult,
        Self::Instantiation,
        Self::Host,
    ];

    /// The name in metrics, logs and dead letters.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Trap => "trap",
            Self::Exit => "exit",
            Self::Deadline => "deadline",
            Self::Starved => "starved",
            Self::Cpu => "cpu",
            Self::Memory => "memory",
            Self::Table => "table",
            Self::Stack => "stack",
            Self::ResultSize => "result-size",
            Self::InvalidResult => "invalid-result",
            Self::Instantiation => "instantiation",
            Self::Host => "host",
        }
    }

    /// Whether the host caused the fault, and not the message or its handler.
    #[must_use]
    pub fn is_host_fault(self) -> bool {
        matches!(self, Self::Starved | Self::Host)
    }

    /// If the call exceeded a limit, its key in the configuration's table `limits`.
    #[must_use]
    pub fn limit(self) -> Option<&'static str> {
        match self {
            Self::Deadline => Some("deadline"),
            Self::Cpu => Some("cpu"),
            Self::Memory => Some("memory"),
            Self::Error
            | Self::Trap
            | Self::Exit
            | Self::Starved
            | Self::Table
            | Self::ResultSize
            | Self::Stack
            | Self::InvalidResult
            | Self::Instantiation
            | Self::Host => None,
        }
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.label())
    }
}

/// The resources that a call used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CallUsage {
    /// Processor time.
    pub cpu: Duration,
    /// The largest linear memory, in bytes.
    pub memory_peak: u64,
    /// The time to create the instance.
    pub instantiation: Duration,
    /// The number of host functions that the guest called.
    pub host_calls: u64,
    /// Bytes that the guest received: the message, and the results of host functions.
    pub bytes_in: u64,
    /// Bytes that the guest sent: its answer, its log, and the arguments of host functions.
    pub bytes_out: u64,
    /// HTTP requests that a grant has allowed.
    pub requests: u64,
    /// The part of `bytes_out` that went into HTTP requests and TCP connections.
    pub sent_bytes: u64,
    /// Whether it may have changed a server: it has sent a request such as a POST, or used a socket.
    pub has_written: bool,
}

/// The result of a call and the resources that it used. `T` is the handler's answer: the outcome of
/// one message, or a list with those of a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallReport<T = Outcome> {
    /// The handler's answer, or why there is none.
    pub result: Result<T, Fault>,
    /// The resources that the call used.
    pub usage: CallUsage,
    /// How long the call waited for its component, an instance and processors.
    pub waited: Duration,
    /// The last lines that the handler logged or printed. Empty if its logging is off.
    pub output: Vec<String>,
    /// The hold that the handler has asked for. It is within the limits of [`crate::hold`].
    pub hold: Option<Duration>,
    /// Whether the host ended the call early, because its tenant lacked memory or connections. The
    /// same call may succeed later. In such a report, the fault is `Starved`, and
    /// `usage.memory_peak` is the memory that the call had reserved.
    pub was_aborted: bool,
    /// Whether a server has accepted an HTTP write after the handler's own commit (T-9).
    pub has_write_after_commit: bool,
    /// The worst that its servers have answered, even if the handler has coped with it.
    pub trouble: Option<Trouble>,
    /// For a dead letter. `None` if the handler has acknowledged all messages.
    pub diagnosis: Option<Arc<Diagnosis>>,
}

impl CallReport {
    /// An answer without measured usage.
    #[must_use]
    pub fn outcome(outcome: Outcome) -> Self {
        Self {
            result: Ok(outcome),
            usage: CallUsage::default(),
            waited: Duration::ZERO,
            output: Vec::new(),
            hold: None,
            was_aborted: false,
            has_write_after_commit: false,
            trouble: None,
            diagnosis: None,
        }
    }

    /// A fault without measured usage.
    #[must_use]
    pub fn fault(fault: Fault) -> Self {
        Self { result: Err(fault), ..Self::outcome(Outcome::Ack) }
    }
}

impl<T> CallReport<T> {
    /// The same report with another result.
    #[must_use]
    pub fn map_result<U>(
        self,
        map: impl FnOnce(Result<T, Fault>) -> Result<U, Fault>,
    ) -> CallReport<U> {
        CallReport {
            result: map(self.result),
            usage: self.usage,
            waited: self.waited,
            output: self.output,
            hold: self.hold,
            was_aborted: self.was_aborted,
            has_write_after_commit: self.has_write_after_commit,
            trouble: self.trouble,
            diagnosis: self.diagnosis,
        }
    }
}

/// The outcomes in some period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Counts {
    /// Acknowledgements that the broker or the store has confirmed.
    pub handled: u64,
    /// Calls that the handler answered with `defer`.
    pub deferred: u64,
    /// Calls that ended with a fault.
    pub failed: u64,
    /// Messages that the handler or the host rejected.
    pub rejected: u64,
}

impl Counts {
    /// All outcomes together.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.handled + self.deferred + self.failed + self.rejected
    }

    /// Adds the outcomes of another period, subscription or host.
    pub fn add(&mut self, other: &Self) {
        self.handled += other.handled;
        self.deferred += other.deferred;
        self.failed += other.failed;
        self.rejected += other.rejected;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backtrace_is_shown_unless_it_only_repeats_the_place() {
        for (frames, shown) in [
            (&["handle (a.py:13)"][..], 0),
            (&["at a.py:13"], 0),
            (&["handle (a.py:1)"], 1),
            (&["price (a.py:13)", "handle (a.py:20)"], 2),
        ] {
            let backtrace = frames.iter().map(ToString::to_string).collect();
            let fault = Fault { backtrace, ..Fault::new(FaultKind::Error, "KeyError (a.py:13)") };
            assert_eq!(fault.frames_to_show().len(), shown, "{frames:?}");
        }
    }
}

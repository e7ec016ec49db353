//! What the random test and its handler tell each other. Both include this file.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The test makes versions of the handler by replacing these digits in the component.
pub(crate) const VERSION_MARKER: &str = "random-version-0000";
/// This version and all later ones trap in every call.
pub(crate) const FIRST_BROKEN_VERSION: u32 = 9_000;

/// The sender's header with a message's deduplication key. The handler forwards it.
pub(crate) const KEY_HEADER: &str = "event-id";

/// The descriptions of rejections. The test's operator selects dead letters by them.
pub(crate) const TEMPORARY: &str = "temporary error";
pub(crate) const PERMANENT: &str = "permanent error";

/// Returns the name of the setting that belongs to a version. The test's tenant sets it before it
/// uploads that version, and unsets it when another version is active.
pub(crate) fn setting_of(version: u32) -> String {
    format!("FOR_VERSION_{version}")
}

/// The body of a message.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Body {
    /// Counts all messages of a run, from zero.
    pub(crate) number: usize,
    pub(crate) sleep_ms: u64,
    /// Whether the call takes two locks. Even and odd numbers take them in opposite order.
    pub(crate) may_deadlock: bool,
    /// How each named handler fails on this message, and for how long. The other handlers
    /// acknowledge the message.
    pub(crate) failures: BTreeMap<String, (Failure, Until)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Failure {
    Defer,
    /// Defers, and asks for this delay.
    Delay {
        seconds: i64,
    },
    Reject,
    Trap,
    Memory,
    Loop,
    /// The handler acknowledges, but the database refuses the commit. With manual transactions, the
    /// handler forgets to commit.
    Commit,
    /// A statement ends its own connection, which looks like an outage.
    Connection,
}

/// When a failure ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Until {
    /// At this delivery count, or with a redrive.
    Count(u32),
    Redrive,
    Never,
}

/// Describes the handling of one message in one call. The log lines, the database row and the
/// published event of that call all contain this as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Call {
    pub(crate) number: usize,
    /// The handler's name before any renaming.
    pub(crate) handler: String,
    pub(crate) current_name: String,
    pub(crate) host: usize,
    pub(crate) version: u32,
    /// Microseconds since 1970.
    pub(crate) began_at: i64,
    pub(crate) count: u32,
    /// The number of messages in the call. Each of them has a separate `Call`.
    pub(crate) batch_size: usize,
    pub(crate) is_redriven: bool,
    /// The length of the operator's secret, because the log would hide the value.
    pub(crate) secret_length: usize,
    pub(crate) has_tenant_secret: bool,
    /// Whether the handler has the setting that [`setting_of`] names for its version.
    pub(crate) has_own_setting: bool,
    pub(crate) failure: Option<Failure>,
}

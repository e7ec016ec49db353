//! Finds the gaps of a pass. A [`Gap`] fails the job, so that an incomplete export doesn't look
//! complete.
//!
//! The best evidence is the destination's depth, as its broker counts it.

use std::fmt;

use pumphouse_contract::Timestamp;

/// The broker's count of a destination, before the first receive.
#[derive(Debug, Clone, Copy)]
pub(super) enum InitialDepth {
    /// The broker can't count messages.
    Unsupported,
    /// The broker can count them, but didn't answer.
    Unanswered,
    Counted {
        messages: u64,
        at: Timestamp,
    },
}

/// A reason to doubt that a pass has seen and processed every dead letter that the job selects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Gap {
    /// The store's index of dead letters had no room for some entries.
    DiskFull,
    /// The pass ran out of memory to keep track of the dead letters. If it has removed some,
    /// repeating the job gets further.
    TooMany { has_removed_some: bool },
    /// A discard has left some dead letters in place, because the broker delivered them only after
    /// others were removed. The operator can't have seen them in a dry run.
    KeptNewlyVisible,
    /// A discard has left some dead letters in place, because the index didn't list them at the
    /// start. An earlier export may lack them.
    KeptUnindexed,
    /// The index lists dead letters that the broker didn't deliver.
    Missing,
    /// The broker didn't answer the request for the depth.
    NotCounted,
    /// Dead letters may wait behind a leased message with the same ordering key.
    Blocked,
    /// The broker counts more messages than it has delivered, and no ordering key explains that.
    /// Another reader has probably leased them.
    Leased,
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::DiskFull => "the disk of host.state is too full to list them all",
            Self::TooMany { has_removed_some: true } => {
                "they are too many for this host's memory; repeat the command for the rest"
            }
            Self::TooMany { has_removed_some: false } => {
                "they are too many for this host's memory; give the host more, or select some by their ids"
            }
            Self::KeptNewlyVisible => {
                "some were hidden behind the discarded ones, and were kept; --save discards those too"
            }
            Self::KeptUnindexed => {
                "some were new to this host, and were kept, because an export may lack them; use --save, or repeat the command"
            }
            Self::Missing => {
                "it did not deliver some that this host knows; repeat the command if another reader holds them, or else redrive or discard them with --missing"
            }
            Self::NotCounted => "its broker did not report their number; repeat the command",
            Self::Blocked => {
                "it delivers only the first of each ordering key until that is removed"
            }
            Self::Leased => {
                "another host or program has leased or just removed some; repeat the command"
            }
        })
    }
}

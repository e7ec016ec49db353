//! How a redrive or a discard ends for one dead letter.
//!
//! A job redrives or discards the dead letters that a user has selected. A redrive calls the
//! handler, or publishes to the source. A discard deletes the dead letter.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What a job did with a dead letter (D-7).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DeadLetterResult {
    /// The handler acknowledged the message, and the dead letter was removed.
    Handled,
    /// The source confirmed the message, and the dead letter was removed.
    Published,
    /// The dead letter was removed.
    Discarded,
    /// An earlier job had redriven or discarded the dead letter. This one removed it.
    Removed,
    /// A dry run selected the dead letter.
    Planned,
    /// The dead letter was redriven or discarded, but its removal failed or wasn't confirmed.
    NotRemoved,
    /// The dead letter wasn't in its destination.
    NotFound,
    /// The handler has handled another message with the same `deduplicate.key`, and wasn't called.
    /// The dead letter stays.
    Duplicate,
    /// The message may have been handled or published. The dead letter stays.
    Unknown,
    /// The dead letter stays in its destination.
    Failed,
}

impl DeadLetterResult {
    /// The name in the API, metrics and logs.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Handled => "handled",
            Self::Published => "published",
            Self::Discarded => "discarded",
            Self::Removed => "removed",
            Self::Planned => "planned",
            Self::NotRemoved => "not-removed",
            Self::NotFound => "not-found",
            Self::Duplicate => "duplicate",
            Self::Unknown => "unknown",
            Self::Failed => "failed",
        }
    }

    /// Whether the job did everything that it should for the dead letter.
    #[must_use]
    pub fn is_success(self) -> bool {
        matches!(
            self,
            Self::Handled | Self::Published | Self::Discarded | Self::Removed | Self::Planned
        )
    }
}

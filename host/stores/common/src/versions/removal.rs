//! Deactivates the version of a handler that has left the configuration, so that a later handler
//! with the same name doesn't run it. Nothing is deleted, so a rollback can undo a mistake.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Digest, History};

/// The record that a handler was in no living host's configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HandlerRemoval {
    /// The version that was active.
    pub digest: Digest,
    /// Whether a host that ran the handler has loaded a configuration without it. Otherwise the
    /// handler's hosts may only be down, and the version is activated again when one of them returns.
    pub is_certain: bool,
}

impl History {
    /// Deactivates the active version, and ends a canary. Returns whether anything has changed.
    pub fn record_removal(&mut self, is_certain: bool) -> bool {
        if !self.desired.needs_removal(is_certain) {
            return false;
        }

        let earlier = self.desired.removal.take().map(|removal| removal.digest);
        let digest = self.desired.active.take().or(earlier);
        self.desired.removal = digest.map(|digest| HandlerRemoval { digest, is_certain });
        self.desired.canary = None;
        self.start_revision();
        true
    }

    /// Activates the version again if its removal wasn't certain. Returns whether it did.
    pub fn undo_uncertain_removal(&mut self) -> bool {
        let Some(removal) = self.desired.removal.take_if(|it| !it.is_certain) else { return false };
        self.desired.active = Some(removal.digest);
        self.start_revision();
        true
    }
}

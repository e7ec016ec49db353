//! Checks whether a dead letter really belongs to the tenant that its metadata names (D-3).
//!
//! The metadata is in the message's headers. If several tenants share a destination, and a broker
//! moves messages there unchanged, a sender can forge those headers.

use pumphouse_contract::TextError;
use pumphouse_store::dead_letters::{DeadLetter, Entry, Filter};
use tokio::sync::OnceCell;

use crate::catalog::DestinationInfo;
use crate::context::{Context, NO_ROOM};

const UNKNOWN_OWNER: &str = "it may belong to another tenant; if not, select it by its id";

/// Checks the dead letters of one destination.
pub(crate) struct OwnerCheck<'a> {
    context: &'a Context,
    destination: &'a DestinationInfo,
    /// Whether a broker's own dead-letter policy moves messages to the destination. The broker is
    /// asked only once.
    is_native: OnceCell<bool>,
}

impl<'a> OwnerCheck<'a> {
    pub(crate) fn new(context: &'a Context, destination: &'a DestinationInfo) -> Self {
        Self { context, destination, is_native: OnceCell::new() }
    }

    /// Whether the message may belong to another tenant than its metadata says.
    pub(crate) async fn may_be_of_other_tenant(&self, letter: &DeadLetter) -> bool {
        if !self.destination.has_several_tenants || letter.is_own {
            return false;
        }

        let ask_broker = || self.context.catalog.is_native(&self.destination.name);
        letter.entry.subscription.is_none()
            || letter.claims_to_be_moved()
            || *self.is_native.get_or_init(ask_broker).await
    }

    /// Fails if the filter selects the dead letter by its subscription, handler or group, and the
    /// message's sender may have forged that metadata. Selecting by id is always allowed.
    pub(crate) async fn check_selection(
        &self,
        filter: &Filter,
        entry: &Entry,
    ) -> Result<(), TextError> {
        // A group belongs to one handler, so it names an owner too.
        let owners = [&filter.subscription, &filter.handler, &filter.group];
        let is_by_owner = filter.ids.is_none() && owners.into_iter().any(Option::is_some);
        if !is_by_owner || entry.subscription.is_none() || !self.destination.has_several_tenants {
            return Ok(());
        }

        let letter = self.context.letter(&entry.id).await.map_err(TextError::new)?;
        if self.may_be_of_other_tenant(&letter.ok_or_else(|| TextError::new(NO_ROOM))?).await {
            return Err(TextError::new(UNKNOWN_OWNER));
        }
        Ok(())
    }
}

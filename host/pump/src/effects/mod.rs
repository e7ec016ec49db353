//! The *effects* of a call: its transaction in the handler's database, and the messages that it
//! publishes. They take place only if the handler acknowledges (P-1, T-1).
//!
//! This module tries each step once. The module `binding` adds deduplication and retries.
//! `pumphouse test` and `pumphouse invoke` use this module directly, so that they treat a handler
//! as a host does.

pub(crate) mod pending;
pub(crate) mod transaction;

use std::sync::Arc;

use pumphouse_contract::ports::{Batch, Effects, Outbox, ParentSpan};

use self::transaction::OpenTransaction;
use crate::outbox::CallOutbox;

/// The transaction and the outboxes of one call. Dropping it rolls back and publishes nothing.
#[derive(Default)]
pub struct CallEffects {
    /// `None` if the handler has no database.
    pub transaction: Option<Box<OpenTransaction>>,
    /// The outboxes that collect the handler's outgoing messages, one for each incoming message.
    /// Empty if the handler may not publish.
    pub outboxes: Vec<Arc<CallOutbox>>,
}

impl CallEffects {
    /// Gives each message the references that the sandbox uses during the call. `span` becomes the
    /// parent of the call's requests and statements.
    pub fn lend_to(&self, batch: &mut Batch, span: Option<&Arc<dyn ParentSpan>>) {
        for (position, invocation) in batch.iter_mut().enumerate() {
            invocation.effects = Effects {
                outbox: self.outboxes.get(position).map(|it| it.clone() as Arc<dyn Outbox>),
                transaction: self.transaction.as_deref().map(OpenTransaction::for_sandbox),
                span: span.cloned(),
            };
        }
    }
}

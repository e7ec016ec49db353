//! The *effects* of a call: its transaction in the handler's database, and the messages that it
//! publishes. They take place only if the handler acknowledges (P-1, T-1).
//!
//! This module tries each step once. A binding adds marks and retries. `pumphouse test` and
//! `pumphouse invoke` use it directly, so that they treat a handler as a host does.

pub(crate) mod pending;
pub(crate) mod transaction;

use std::sync::Arc;

use pumphouse_contract::ports::{Effects, Outbox, ParentSpan};

use self::transaction::OpenTransaction;
use crate::outbox::CallOutbox;

/// The transaction and the outbox of one call. Dropping it rolls back and publishes nothing.
#[derive(Default)]
pub struct CallEffects {
    /// `None` if the handler has no database.
    pub transaction: Option<OpenTransaction>,
    /// Collects the handler's messages. `None` if it may not publish.
    pub outbox: Option<Arc<CallOutbox>>,
}

impl CallEffects {
    /// The references that the sandbox uses during the call.
    #[must_use]
    pub fn for_sandbox(&self, span: Option<Arc<dyn ParentSpan>>) -> Effects {
        if let (Some(outbox), Some(span)) = (&self.outbox, &span) {
            outbox.set_trace(span.context());
        }

        Effects {
            outbox: self.outbox.clone().map(|outbox| outbox as Arc<dyn Outbox>),
            transaction: self.transaction.as_ref().map(OpenTransaction::for_sandbox),
            span,
        }
    }
}

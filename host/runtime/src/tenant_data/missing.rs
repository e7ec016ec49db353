//! Keeps a handler from running without the settings or the secrets that its tenant has set.
//! Without them, its calls would fail, and its messages would become dead letters.

use std::collections::BTreeSet;

use pumphouse_contract::store::StoreError;

const UNREAD: &str = "this host hasn't read the tenant's settings and secrets yet";
const LOST: &str = "the store has lost the tenant's settings or secrets; restore it, or pause the \
                    handler's subscriptions and set all values again";

/// The handlers that had settings or secrets when this host last ran, and whose values the store
/// hasn't delivered since the start.
pub(super) struct Missing {
    /// `None` stands for all handlers, because the host doesn't know which of them have values.
    handlers: Option<BTreeSet<String>>,
    has_store_answered: bool,
    /// Why the store hasn't answered.
    first_error: Option<StoreError>,
}

impl Missing {
    pub(super) fn new(last_known: Option<BTreeSet<String>>) -> Self {
        Self { handlers: last_known, has_store_answered: false, first_error: None }
    }

    pub(super) fn record_failure(&mut self, error: &StoreError) {
        self.first_error.get_or_insert_with(|| error.clone());
    }

    /// The store's error, if it has never answered.
    pub(super) fn first_read_error(&self) -> Option<&StoreError> {
        if self.has_store_answered { None } else { self.first_error.as_ref() }
    }

    /// Records an answer of the store. A handler stops waiting if the store has a row for it
    /// (`is_stored`). The other handlers keep waiting. They had values before, and no command
    /// deletes a handler's row, so the store must have lost it. Returns whether the answer has
    /// changed anything.
    pub(super) fn record_answer(&mut self, is_stored: impl Fn(&str) -> bool) -> bool {
        let is_first = !std::mem::replace(&mut self.has_store_answered, true);
        let handlers = self.handlers.get_or_insert_default();
        let count = handlers.len();
        handlers.retain(|handler| !is_stored(handler));

        if is_first {
            for handler in &*handlers {
                tracing::error!(handler, problem = LOST, "secret or setting not readable");
            }
        }
        is_first || handlers.len() != count
    }

    /// Why this handler must wait.
    pub(super) fn problem_of(&self, handler: &str) -> Option<String> {
        if self.handlers.as_ref().is_some_and(|handlers| !handlers.contains(handler)) {
            return None;
        }
        Some(match self.first_read_error() {
            Some(error) => format!("{UNREAD}: {error}"),
            None => LOST.to_owned(),
        })
    }

    pub(super) fn handlers(&self) -> impl Iterator<Item = &String> {
        self.handlers.iter().flatten()
    }
}

//! Counts the open receives of one subscription.
//!
//! An open receive is a request for messages that the source hasn't answered yet, such as a long
//! poll.

use tokio::sync::{Notify, watch};

#[derive(Default)]
pub(crate) struct Receives {
    open: watch::Sender<usize>,
    found_messages: Notify,
}

/// Counts a receive as open until it's dropped.
pub(crate) struct OpenReceive<'a>(&'a Receives);

impl Receives {
    pub(crate) fn open(&self) -> OpenReceive<'_> {
        self.open.send_modify(|open| *open += 1);
        OpenReceive(self)
    }

    pub(crate) fn count(&self) -> usize {
        *self.open.borrow()
    }

    /// Waits until no receive is open. Cancel-safe.
    pub(crate) async fn wait_until_all_end(&self) {
        let _ = self.open.subscribe().wait_for(|open| *open == 0).await;
    }

    /// Waits after an empty receive, until another receive finds messages. Returns immediately if
    /// no other receive is open. As a result, an idle source has only one open receive, which saves
    /// requests and makes a pause quick. Cancel-safe.
    pub(crate) async fn wait_until_needed(&self) {
        // Created before the check, so that a notification between the check and the wait isn't
        // lost.
        let found_messages = self.found_messages.notified();
        if self.count() > 0 {
            found_messages.await;
        }
    }

    pub(crate) fn notify_found_messages(&self) {
        self.found_messages.notify_waiters();
    }
}

impl Drop for OpenReceive<'_> {
    fn drop(&mut self) {
        self.0.open.send_modify(|open| *open -= 1);
    }
}

//! Counts the open receives of one subscription.
//!
//! An open receive is a request for messages that the source hasn't answered yet, such as a long
//! poll.

use tokio::sync::watch;

#[derive(Default)]
pub(crate) struct Receives {
    open: watch::Sender<usize>,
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
}

impl Drop for OpenReceive<'_> {
    fn drop(&mut self) {
        self.0.open.send_modify(|open| *open -= 1);
    }
}

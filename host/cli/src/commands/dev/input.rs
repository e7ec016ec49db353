//! What the user sends, with the keyboard or over HTTP.

use pumphouse_contract::Outgoing;
use tokio::sync::mpsc;

/// Gets the outcome of a message's first delivery, or why it wasn't sent.
pub(super) type Reply = mpsc::Sender<anyhow::Result<String>>;

pub(super) enum Input {
    Message(Box<Outgoing>, Reply),
    /// The message with this number, or the last one.
    Again(Option<u64>, Reply),
    OpenUi,
    End,
}

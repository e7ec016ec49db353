//! The messages and commands that the user gives to `dev`, with the keyboard or over HTTP.

use pumphouse_contract::Outgoing;
use tokio::sync::mpsc;

/// Gets the outcome of a message's first delivery, or why it wasn't sent.
pub(super) type Reply = mpsc::Sender<anyhow::Result<String>>;

pub(super) enum Input {
    Message(Box<Outgoing>, Reply),
    /// Sends an earlier message again: the one with this number, or else the last one.
    Again(Option<u64>, Reply),
    OpenUi,
    End,
}

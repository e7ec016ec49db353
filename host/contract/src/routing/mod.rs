//! Several handlers for one subscription (C-20).
//!
//! A binding's [`MessageCondition`] says which messages it gets. If several bindings get a message,
//! each has a [`BindingState`], and [`combine`] turns their states into one action for the broker:
//! remove the message, or release it.

mod condition;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use sha2::{Digest, Sha256};

pub use self::condition::{Field, MessageCondition, MessageFields};
use crate::Message;
use crate::host_headers::survives_redrive;
use crate::ports::Action;
use crate::store::StoreResult;

/// How long the store keeps a [`BindingState`] that nobody removes. No cloud broker keeps a message
/// for longer.
pub const STATE_TTL: Duration = Duration::from_hours(31 * 24);

/// What happens to a message that no binding wants (S-4).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Unmatched {
    /// It is rejected as `unacceptable`.
    #[default]
    Reject,
    /// It is acknowledged.
    Ack,
}

/// `TENANT/*`, which stands for a subscription's handlers as a whole: in its status, in its
/// metrics, and in the dead letters of messages that no handler got.
#[must_use]
pub fn all_handlers(tenant: &str) -> String {
    format!("{tenant}/*")
}

/// Whether a name comes from [`all_handlers`].
#[must_use]
pub fn is_all_handlers(name: &str) -> bool {
    name.ends_with("/*")
}

/// A binding's progress with one message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BindingState {
    /// The binding has acknowledged the message, or has rejected it and any dead letter is
    /// published.
    Done,
    /// The binding still has to handle the message, after this delay. Zero if it is due now.
    DueIn(Duration),
}

impl From<Action> for BindingState {
    /// Converts the action that one binding wants for the message into that binding's state.
    fn from(action: Action) -> Self {
        match action {
            Action::Remove => Self::Done,
            Action::Release(delay) => Self::DueIn(delay),
        }
    }
}

/// Returns the action for a message: remove it if all its bindings are done, and otherwise release
/// it until the first of them is due.
#[must_use]
pub fn combine(states: impl IntoIterator<Item = BindingState>) -> Action {
    let delays = states.into_iter().filter_map(|state| match state {
        BindingState::Done => None,
        BindingState::DueIn(delay) => Some(delay),
    });
    delays.min().map_or(Action::Remove, Action::Release)
}

/// Identifies a message of a subscription in all its deliveries.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MessageKey {
    /// `tenant/subscription`.
    pub scope: Arc<str>,
    /// A hash of the message's id and contents. The store saves it, so the way it is computed must
    /// never change.
    pub hash: [u8; 16],
}

impl MessageKey {
    /// `id` is the message's id at its source. An id alone may belong to several messages, because
    /// a sender can choose it on RocketMQ. So the hash also covers the body, the ordering key and
    /// the sender's headers.
    #[must_use]
    pub fn new(scope: Arc<str>, id: &str, message: &Message) -> Self {
        // Brokers may change the order of the headers.
        let mut headers =
            Vec::from_iter(message.headers.iter().filter(|it| survives_redrive(it.0)));
        headers.sort_by_key(|(name, _)| *name);

        let ordering_key = message.ordering_key.as_deref().unwrap_or_default();
        let headers = headers.iter().flat_map(|(name, value)| [name.as_bytes(), value.as_bytes()]);
        let mut digest = Sha256::new();
        for part in
            [id.as_bytes(), ordering_key.as_bytes(), &message.body].into_iter().chain(headers)
        {
            digest.update((part.len() as u64).to_le_bytes());
            digest.update(part);
        }
        Self { scope, hash: digest.finalize().first_chunk().copied().unwrap_or_default() }
    }
}

/// Remembers the states of a message's bindings between its deliveries.
///
/// Callers need no lock. A binding without a state counts as due, so a lost or late write can
/// repeat a call, but never skip one.
pub trait BindingStates: Send + Sync {
    /// The states that were saved for a message, by the handler's full name.
    fn load<'a>(&'a self, key: &'a MessageKey) -> StoreResult<'a, BTreeMap<String, BindingState>>;

    /// Saves a state for [`STATE_TTL`], and returns when it is on disk. Never replaces
    /// [`BindingState::Done`]. It is safe to repeat after an error.
    fn save<'a>(
        &'a self,
        key: &'a MessageKey,
        handler: &'a str,
        state: BindingState,
    ) -> StoreResult<'a, ()>;

    /// Removes the states of a message in the background. If that fails, they expire.
    fn forget(&self, key: MessageKey);

    /// The handlers that have a state for some message in this [scope](MessageKey::scope).
    fn handlers<'a>(&'a self, scope: &'a str) -> StoreResult<'a, Vec<String>>;
}

#[cfg(test)]
mod tests {
    use super::BindingState::{Done, DueIn};
    use super::*;

    const S: fn(u64) -> Duration = Duration::from_secs;

    #[test]
    fn a_message_returns_for_the_first_binding_that_is_due() {
        assert_eq!(combine([Done, Done]), Action::Remove);
        assert_eq!(combine([DueIn(S(10)), Done, DueIn(S(1))]), Action::Release(S(1)));
        assert_eq!(combine([Done, DueIn(S(0))]), Action::Release(S(0)));
    }

    #[test]
    fn a_key_depends_on_all_that_the_sender_wrote_and_on_nothing_else() {
        let key = |id, body: &'static str, headers: &[(&str, &str)]| {
            let headers = headers.iter().copied().collect();
            let message = Message { body: body.into(), headers, ..Message::default() };
            MessageKey::new("acme/orders".into(), id, &message)
        };
        let original = key("m-1", "a", &[("x", "1"), ("y", "2")]);

        assert_eq!(original, key("m-1", "a", &[("y", "2"), ("x", "1"), ("redriveCount", "1")]));
        assert_ne!(original, key("m-1", "b", &[("x", "1"), ("y", "2")]));
        assert_ne!(original, key("m-1", "a", &[("x", "1"), ("y", "3")]));
        assert_ne!(original, key("m-2", "a", &[("x", "1"), ("y", "2")]));
    }
}

//! Lets messages with the same key take turns.
//!
//! A subscription has lanes for ordering keys, to keep its messages in order. A handler with a
//! database also has lanes for deduplication keys, so that duplicates don't run together.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::{Delivery, Message, Mono};
use tokio::sync::oneshot;

/// An earlier message of the lane that the broker may deliver again, because its removal wasn't
/// confirmed. Later messages with its ordering key must not overtake it, so each message passes
/// this value to the next when its turn ends.
pub(crate) struct Unfinished {
    message: Arc<Message>,
    /// The later messages that were released to stay behind it, by id, and when.
    released: HashMap<String, Mono>,
}

impl Unfinished {
    pub(crate) fn new(message: Arc<Message>) -> Self {
        Self { message, released: HashMap::new() }
    }

    /// Whether a delivery must be released, so that it doesn't overtake the unfinished message.
    ///
    /// A redelivery of the unfinished message itself may run. So may a later message that was
    /// already released once and has come back. Its return proves that the unfinished message is
    /// gone, because the broker would otherwise have delivered that one first. Without this
    /// exception, the same messages could be released forever, because a busy lane would never
    /// forget the unfinished message.
    pub(crate) fn blocks(&self, delivery: &Delivery) -> bool {
        let id = &delivery.message.id;
        let has_returned = self.released.get(id).is_some_and(|at| *at <= delivery.lease.received);
        *id != self.message.id && !has_returned
    }

    pub(crate) fn record_release(&mut self, message: &Message, now: Mono) {
        self.released.insert(message.id.clone(), now);
    }
}

/// Wakes a message that waits for its turn.
type Next = oneshot::Sender<Option<Unfinished>>;

/// The lanes, by key. A lane is the queue of the messages with the same ordering key or
/// deduplication key.
///
/// A key is in the map while one of its messages has the turn. The queue has the messages that wait
/// behind that one.
#[derive(Default, Clone)]
pub(crate) struct Lanes(Arc<Mutex<HashMap<String, VecDeque<Next>>>>);

/// A message's place in a lane. Dropping it ends its turn, or gives up waiting.
pub(crate) struct Place {
    lanes: Lanes,
    key: String,
    /// `None` once it is this message's turn.
    turn: Option<oneshot::Receiver<Option<Unfinished>>>,
    /// The unfinished message that the previous turn has passed on. The owner of this place updates
    /// it, and the next turn gets it.
    pub(crate) unfinished: Option<Unfinished>,
}

impl Lanes {
    /// Takes the last place in a key's lane.
    pub(crate) fn enter(&self, key: &str) -> Place {
        let mut lanes = self.0.lock();
        let turn = if let Some(waiting) = lanes.get_mut(key) {
            let (sender, turn) = oneshot::channel();
            // A redrive of a dead letter polls: it enters the lane, and leaves again if it must
            // wait. Remove such an abandoned place, so that the lane doesn't grow.
            waiting.pop_back_if(|last| last.is_closed());
            waiting.push_back(sender);
            Some(turn)
        } else {
            lanes.insert(key.to_owned(), VecDeque::new());
            None
        };
        Place { lanes: self.clone(), key: key.to_owned(), turn, unfinished: None }
    }
}

impl Place {
    pub(crate) fn has_turn(&self) -> bool {
        self.turn.is_none()
    }

    /// Waits until the messages ahead have ended their turns. Cancel-safe.
    pub(crate) async fn wait_for_turn(&mut self) {
        if let Some(turn) = &mut self.turn {
            self.unfinished = turn.await.unwrap_or_default();
            self.turn = None;
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut lanes = self.lanes.0.lock();
        if let Some(mut turn) = self.turn.take() {
            // This place was still waiting, but the turn may have arrived since it last looked. If
            // so, pass the turn on. If not, the message ahead will skip this place.
            let Ok(unfinished) = turn.try_recv() else { return };
            self.unfinished = unfinished;
        }

        while let Some(next) = lanes.get_mut(&self.key).and_then(VecDeque::pop_front) {
            match next.send(self.unfinished.take()) {
                Ok(()) => return,
                Err(unfinished) => self.unfinished = unfinished,
            }
        }
        lanes.remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_message_that_gives_up_neither_blocks_its_lane_nor_lets_others_overtake() {
        let lanes = Lanes::default();
        let [mut first, second, third, mut last] = ["key"; 4].map(|key| lanes.enter(key));
        first.unfinished = Some(Unfinished::new(Arc::default()));

        for place in [second, first, third] {
            assert!(last.wait_for_turn().now_or_never().is_none());
            drop(place);
        }
        assert!(last.wait_for_turn().now_or_never().is_some());
        assert!(last.unfinished.is_some());

        drop(last);
        assert!(lanes.0.lock().is_empty());
    }
}

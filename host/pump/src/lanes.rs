//! Lets messages with the same key take turns. A *lane* is the queue of one key.
//!
//! A subscription has lanes for ordering keys. A binding with a database has lanes for
//! deduplication keys.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::{Delivery, Message, Mono};
use tokio::sync::oneshot;

/// An earlier message whose turn has ended without a confirmed removal, so the broker may deliver
/// it again. Each turn hands this value to the next. If the key is an ordering key, later messages
/// must not overtake that message.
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
    /// That message itself may run. So may one that has returned from such a release: the broker
    /// keeps the order, so the unfinished message is gone, or it would have come first. Otherwise,
    /// messages that return before their releases are confirmed would be released forever.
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

/// A key is in the map while a message has its turn.
#[derive(Default, Clone)]
pub(crate) struct Lanes(Arc<Mutex<HashMap<String, VecDeque<Next>>>>);

/// A message's place in a lane. Dropping it ends its turn, or gives up waiting.
pub(crate) struct Place {
    lanes: Lanes,
    key: String,
    /// `None` once it is this message's turn.
    turn: Option<oneshot::Receiver<Option<Unfinished>>>,
    /// What the previous turn has passed on, and what the next one will get.
    pub(crate) unfinished: Option<Unfinished>,
}

impl Lanes {
    /// Takes the last place in a key's lane.
    pub(crate) fn enter(&self, key: &str) -> Place {
        let mut lanes = self.0.lock();
        let turn = if let Some(waiting) = lanes.get_mut(key) {
            let (sender, turn) = oneshot::channel();
            // A redrive enters and gives up repeatedly, which must not make the lane longer.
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

    /// Cancel-safe.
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
            // The turn may have come unnoticed. If it hasn't, there is nothing to pass on.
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

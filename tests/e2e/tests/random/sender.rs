//! Makes the messages of a run of the random test, sends them, and remembers them for the checker.
//! A "good" message is one that no handler fails.

use jiff::Timestamp;
use rand::RngExt;
use rand::rngs::StdRng;

use crate::brokers::{Broker, Queue};
use crate::common::one_of;
use crate::features::{DedupKey, RetryLimit};
use crate::plan::Plan;
pub(crate) use crate::protocol::KEY_HEADER;
use crate::protocol::{Body, Failure, Until};

pub(crate) const MAX_BATCH: usize = 10;

const DUPLICATE_PROBABILITY: f64 = 0.12;
/// About this many messages of a run fail in a way that takes seconds.
const COSTLY_FAILURES: f64 = 1.5;

#[derive(Debug, Clone)]
pub(crate) struct Message {
    pub(crate) queue: Queue,
    pub(crate) body: Body,
    /// The number of the message that this one duplicates, or else its own.
    pub(crate) original: usize,
    /// The deduplication key, which is sent in [`KEY_HEADER`]. It equals `original`, unless the
    /// message reuses an earlier message's expired key.
    pub(crate) key: usize,
    pub(crate) ordering_key: Option<String>,
    /// Just before the request to the broker.
    pub(crate) sent_at: Timestamp,
    /// Without the broker's confirmation, the message may or may not arrive.
    pub(crate) is_confirmed: bool,
}

impl Message {
    pub(crate) fn text(&self) -> String {
        serde_json::to_string(&self.body).unwrap()
    }
}

pub(crate) struct Sender {
    plan: Plan,
    random: StdRng,
    /// All messages so far, indexed by their number.
    pub(crate) messages: Vec<Message>,
    /// The numbers of the orders that may get a duplicate.
    orders: Vec<usize>,
}

impl Sender {
    pub(crate) fn new(plan: Plan) -> Self {
        let random = plan.random_for("messages");
        Self { plan, random, messages: Vec::new(), orders: Vec::new() }
    }

    /// Sends up to ten random orders. Returns how many the broker has confirmed.
    pub(crate) fn send_orders(&mut self, broker: &dyn Broker, count: usize) -> usize {
        let first = self.messages.len();
        for _ in 0..count {
            let order = self.new_order();
            self.orders.push(order.body.number);
            self.messages.push(order);
        }
        self.send_from(first, broker)
    }

    /// Sends a message that succeeds after this time. Returns its number.
    pub(crate) fn send_good(&mut self, broker: &dyn Broker, queue: Queue, sleep_ms: u64) -> usize {
        let mut message = self.new_message(queue);
        message.body.sleep_ms = sleep_ms;
        self.send(message, broker)
    }

    /// Sends orders that all behave the same way. Without `failure`, they succeed. Otherwise
    /// `failure` names the handler in which they fail, how, and until when. Returns the numbers of
    /// the orders that the broker has confirmed.
    pub(crate) fn send_alike(
        &mut self,
        broker: &dyn Broker,
        count: usize,
        failure: Option<(&str, (Failure, Until))>,
    ) -> Vec<usize> {
        let mut confirmed = Vec::new();
        for sent in (0..count).step_by(MAX_BATCH) {
            let first = self.messages.len();
            for number in first..first + MAX_BATCH.min(count - sent) {
                let mut order = self.new_message(Queue::Orders);
                order.body.failures.extend(failure.map(|(handler, it)| (handler.to_owned(), it)));
                // Give each order a separate ordering key. With a shared key, their delays would
                // add up.
                if let Some(key) = &mut order.ordering_key {
                    *key = format!("alike-{number}");
                }
                self.messages.push(order);
            }
            confirmed.extend(first..first + self.send_from(first, broker));
        }
        confirmed
    }

    /// Records a good message and returns it, but doesn't send it. The caller sends it with
    /// `pumphouse publish`, and sets `is_confirmed`.
    pub(crate) fn add_unconfirmed(&mut self, queue: Queue) -> Message {
        let message = self.new_message(queue);
        self.messages.push(message.clone());
        message
    }

    pub(crate) fn send_duplicate(&mut self, broker: &dyn Broker, number: usize) {
        let Message { original, key, ordering_key, .. } = self.messages[number].clone();
        let message = Message { original, key, ordering_key, ..self.new_message(Queue::Orders) };
        self.send(message, broker);
    }

    /// Sends new orders with the deduplication keys of the latest good orders. Call it only after
    /// `deduplicate.ttl` has passed, so that the host must handle the new orders.
    pub(crate) fn reuse_keys(&mut self, broker: &dyn Broker) {
        // Empty `self.orders`, so that the earlier orders get no more duplicates. A duplicate would
        // have the same key as one of the new orders, and the host would skip one of the two.
        let earlier = Vec::from_iter(self.orders.drain(..).map(|number| &self.messages[number]));
        let is_good = |key: &usize| {
            earlier.iter().filter(|it| it.key == *key).all(|it| it.body.failures.is_empty())
        };
        let originals = earlier.iter().rev().filter(|it| it.original == it.body.number);
        let keys: Vec<usize> = originals.map(|it| it.key).filter(is_good).take(10).collect();

        for key in keys {
            let message = Message { key, ..self.new_message(Queue::Orders) };
            self.send(message, broker);
        }
    }

    fn send(&mut self, message: Message, broker: &dyn Broker) -> usize {
        let number = message.body.number;
        self.messages.push(message);
        self.send_from(number, broker);
        number
    }

    fn send_from(&mut self, first: usize, broker: &dyn Broker) -> usize {
        let messages = &mut self.messages[first..];
        let confirmed = broker.send(messages[0].queue, messages);
        for message in &mut messages[..confirmed] {
            message.is_confirmed = true;
        }
        confirmed
    }

    fn new_message(&mut self, queue: Queue) -> Message {
        let number = self.messages.len();
        let is_ordered = self.plan.features.is_ordered && queue == Queue::Orders;
        // In an ordered queue, a dead letter hides the later dead letters with the same ordering
        // key. The keys change every 100 messages, so that few dead letters share one.
        let ordering_key =
            is_ordered.then(|| format!("{}-{}", number / 100, self.random.random_range(0..20)));

        Message {
            queue,
            body: Body { number, ..Body::default() },
            original: number,
            key: number,
            ordering_key,
            sent_at: Timestamp::now(),
            is_confirmed: false,
        }
    }

    fn new_order(&mut self) -> Message {
        let mut order = self.new_message(Queue::Orders);
        order.body.sleep_ms = one_of(&mut self.random, &[0, 0, 0, 0, 0, 10, 30, 100]);
        // Orders 0 and 1 of each hundred take the same two locks in opposite order.
        order.body.may_deadlock = order.body.number % 100 < 2;

        if let Some(original) = self.choose_original() {
            (order.original, order.key) = (original, original);
            order.ordering_key = self.messages[original].ordering_key.clone();
        }

        // A duplicate fails independently of its original, as if its sender had corrected it.
        let handlers = self.plan.features.handlers;
        if let Some(failure) = self.choose_failure() {
            let first = one_of(&mut self.random, handlers);
            for handler in handlers {
                let is_possible = !matches!(failure.0, Failure::Commit | Failure::Connection)
                    || self.plan.features.handlers_with_database.contains(handler);
                if is_possible && (*handler == first || self.random.random_bool(0.3)) {
                    order.body.failures.insert(handler.to_string(), failure);
                }
            }
        }
        order
    }

    /// Sometimes returns the number of an order that the next one should duplicate. Most duplicates
    /// repeat a recent order, which a host is probably still handling.
    fn choose_original(&mut self) -> Option<usize> {
        if self.plan.features.key != DedupKey::Header
            || self.orders.is_empty()
            || !self.random.random_bool(DUPLICATE_PROBABILITY)
        {
            return None;
        }
        let max_distance = one_of(&mut self.random, &[2, 20, usize::MAX]);
        let candidates = &self.orders[self.orders.len().saturating_sub(max_distance)..];
        Some(self.messages[one_of(&mut self.random, candidates)].original)
    }

    fn choose_failure(&mut self) -> Option<(Failure, Until)> {
        use Failure::{Commit, Connection, Defer, Loop, Memory, Reject, Trap};

        let (plan, random) = (&self.plan, &mut self.random);
        let failure = if random.random_bool(COSTLY_FAILURES / plan.messages.max(100) as f64) {
            one_of(random, &[Loop, Connection])
        } else if random.random_bool(if plan.is_large() { 0.04 } else { 0.18 }) {
            one_of(random, &[Defer, Defer, Reject, Reject, Reject, Trap, Memory, Commit])
        } else {
            return None;
        };

        let count = Until::Count(random.random_range(1..=2));
        let until = match failure {
            Reject => one_of(random, &[Until::Redrive, Until::Redrive, Until::Never]),
            _ if plan.features.retry_limit == RetryLimit::None => count,
            _ => one_of(random, &[count, count, Until::Redrive, Until::Never]),
        };
        Some((failure, until))
    }
}

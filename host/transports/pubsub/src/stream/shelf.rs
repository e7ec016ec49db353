//! The messages that were pushed and aren't settled: which can be delivered, which must be released together, and
//! which leases must be extended.
//!
//! This module makes no calls. It returns the messages that must be released, and callers release them in that order.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use pumphouse_contract::Mono;

use super::lane::{Gap, Lane, Leaving, Out, Place, Pushed};

/// The delay of messages that the buffer has no room for. Without it, the service would push them again immediately.
pub(crate) const SURPLUS_AFTER: Duration = Duration::from_secs(10);

/// The maximum time that a message stays in the buffer.
pub(crate) const LONGEST_HELD: Duration = Duration::from_secs(3600);

/// How many idle keys to remember because some of their messages were released.
const REMEMBERED: usize = 10_000;

/// Messages to release: ack ids in the order of publication, grouped by delay.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Returns(pub(crate) Vec<(Duration, Vec<String>)>);

impl Returns {
    fn add(&mut self, delay: Duration, ack_id: String) {
        match self.0.iter_mut().find(|(of, _)| *of == delay) {
            Some((_, ids)) => ids.push(ack_id),
            None => self.0.push((delay, vec![ack_id])),
        }
    }
}

/// The result of a push.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Arrived {
    /// Messages that must be released.
    pub(crate) back: Returns,
    /// How many of them didn't fit into the buffer.
    pub(crate) surplus: usize,
    /// How many messages were redelivered while they are being handled.
    pub(crate) duplicates: usize,
}

/// What has to be done at a certain time.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Due {
    /// Buffered messages whose leases end soon.
    pub(crate) extend: Vec<String>,
    /// Buffered messages that waited for too long, or that lost an earlier message of their key.
    pub(crate) back: Returns,
    /// How many leases ended, of buffered and of delivered messages.
    pub(crate) lapsed: usize,
}

/// Whether a lease was extended, by ack id.
pub(crate) type Tried = HashMap<String, bool>;

/// An ordering key, or the id of a message that has no order.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Name {
    Key(String),
    Alone(String),
}

/// The result of releasing a message and the buffered ones of its key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Left {
    /// The message was released, or can't be settled any more.
    Gone,
    /// The release can be retried.
    Still,
}

/// Why a message won't be settled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lost {
    /// Its lease has ended, so the service may deliver it again.
    Free,
    /// A call for it failed. The service won't deliver it again before its lease ends.
    Leased,
}

#[derive(Debug)]
pub(crate) struct Shelf {
    bound: usize,
    ordered: bool,
    closed: bool,
    held: usize,
    lanes: HashMap<Name, Lane>,
    /// The lanes with a message to deliver, in the order in which they became ready.
    row: VecDeque<Name>,
    /// Delivered messages, by ack id.
    out: HashMap<String, Name>,
}

impl Shelf {
    pub(crate) fn new(bound: usize, ordered: bool) -> Self {
        Self {
            bound,
            ordered,
            closed: false,
            held: 0,
            lanes: HashMap::new(),
            row: VecDeque::new(),
            out: HashMap::new(),
        }
    }

    /// The number of buffered messages.
    pub(crate) fn held(&self) -> usize {
        self.held
    }

    fn name(&self, pushed: &Pushed) -> Name {
        match pushed.key() {
            key if self.ordered && !key.is_empty() => Name::Key(key.to_owned()),
            _ => Name::Alone(pushed.id().to_owned()),
        }
    }

    /// The messages must be in the order in which they arrived.
    pub(crate) fn push(&mut self, messages: Vec<Pushed>, now: Mono) -> Arrived {
        let mut arrived = Arrived::default();
        for pushed in messages {
            let name = self.name(&pushed);
            let mut lane = self.lanes.remove(&name).unwrap_or_default();
            self.admit(&mut lane, pushed, now, &mut arrived);
            self.keep(name, lane, now);
        }
        arrived
    }

    fn admit(&mut self, lane: &mut Lane, pushed: Pushed, now: Mono, arrived: &mut Arrived) {
        if self.closed {
            return arrived.back.add(Duration::ZERO, pushed.received.ack_id);
        }
        if lane.leaving.is_some() {
            return self.admit_meanwhile(lane, pushed, arrived);
        }
        self.settle_in(lane, pushed, now, arrived);
    }

    /// While a key's messages are being released, new ones have to wait, because their place depends on the result.
    fn admit_meanwhile(&mut self, lane: &mut Lane, pushed: Pushed, arrived: &mut Arrived) {
        let full = self.held >= self.bound;
        let Some(leaving) = &mut lane.leaving else { return };
        // No message may overtake one that was refused.
        if full || !leaving.refused.is_empty() {
            leaving.refused.push(pushed.id().to_owned());
            arrived.surplus += 1;
            arrived.back.add(SURPLUS_AFTER, pushed.received.ack_id);
        } else {
            leaving.meanwhile.push_back(pushed);
            self.held += 1;
        }
    }

    fn settle_in(&mut self, lane: &mut Lane, pushed: Pushed, now: Mono, arrived: &mut Arrived) {
        let handled = lane.out.as_ref().is_some_and(|out| out.id == pushed.id());
        arrived.duplicates += usize::from(handled);
        match lane.place(pushed.id(), now) {
            Place::Instead(at) => {
                if let Some(held) = lane.queue.get_mut(at) {
                    *held = pushed;
                }
            }
            Place::Away(delay) => arrived.back.add(delay, pushed.received.ack_id),
            Place::Front | Place::Back if self.held >= self.bound => {
                if self.ordered && !handled {
                    let back = now.plus(SURPLUS_AFTER);
                    lane.leave(pushed.id().to_owned(), [], back);
                }
                arrived.surplus += 1;
                arrived.back.add(SURPLUS_AFTER, pushed.received.ack_id);
            }
            Place::Front => {
                lane.queue.push_front(pushed);
                self.held += 1;
            }
            Place::Back => {
                lane.queue.push_back(pushed);
                self.held += 1;
            }
        }
    }

    /// Puts a lane back, and queues it if it has a message to deliver.
    fn keep(&mut self, name: Name, mut lane: Lane, now: Mono) {
        // Idle keys can be forgotten, because the service keeps their order too.
        let many = self.lanes.len() >= self.bound.saturating_add(REMEMBERED);
        if lane.is_over(now) || (many && lane.is_idle()) {
            return;
        }
        if lane.is_free() && !lane.listed {
            lane.listed = true;
            self.row.push_back(name.clone());
        }
        self.lanes.insert(name, lane);
    }

    /// Returns up to `max` messages to deliver, at most one per key.
    pub(crate) fn take(&mut self, max: usize, now: Mono) -> Vec<Pushed> {
        let mut taken = Vec::new();
        for _ in 0..self.row.len() {
            if taken.len() >= max {
                break;
            }
            let Some(name) = self.row.pop_front() else { break };
            let Some(lane) = self.lanes.get_mut(&name) else { continue };
            lane.listed = false;
            if !lane.is_free() {
                continue;
            }
            // `due` handles messages whose leases have ended.
            let Some(pushed) = lane.queue.pop_front_if(|first| first.until > now) else { continue };
            self.held -= 1;
            let ack_id = pushed.ack_id().to_owned();
            lane.out = Some(Out {
                id: pushed.id().to_owned(),
                ack_id: ack_id.clone(),
                until: pushed.until,
            });
            self.out.insert(ack_id, name);
            taken.push(pushed);
        }
        taken
    }

    /// Records the results of extensions that were requested at `from`. Failed ones aren't retried immediately.
    pub(crate) fn extended(&mut self, tried: &Tried, from: Mono, until: Mono) {
        for lane in self.lanes.values_mut() {
            for held in lane.queue.iter_mut() {
                match tried.get(held.ack_id()) {
                    Some(true) => (held.from, held.until) = (from, until),
                    Some(false) => held.from = from,
                    None => {}
                }
            }
            if let Some(out) = lane.out.as_mut()
                && tried.get(&out.ack_id) == Some(&true)
            {
                out.until = until;
            }
        }
    }

    /// Makes the next message of the key available.
    pub(crate) fn acknowledged(&mut self, ack_id: &str, now: Mono) {
        let Some((name, mut lane)) = self.handed_over(ack_id) else { return };
        lane.out = None;
        self.keep(name, lane, now);
    }

    /// Returns the buffered messages of the key for release. They come back no earlier than the message itself.
    pub(crate) fn lost(&mut self, ack_id: &str, lost: Lost, now: Mono) -> Returns {
        let mut back = Returns::default();
        let Some((name, mut lane)) = self.handed_over(ack_id) else { return back };
        self.lose(&mut lane, lost, now, &mut back);
        self.keep(name, lane, now);
        back
    }

    fn lose(&mut self, lane: &mut Lane, lost: Lost, now: Mono, back: &mut Returns) {
        let Some(out) = lane.out.take() else { return };
        self.out.remove(&out.ack_id);
        // The message was already pushed again, and is next.
        if lane.queue.front().is_some_and(|first| first.id() == out.id) {
            return;
        }
        let from = match lost {
            Lost::Free => now,
            Lost::Leased => out.until.max(now),
        };
        let cut = self.cut(lane, 0, from);
        if self.ordered {
            let gone = cut.iter().map(|held| held.id().to_owned());
            lane.leave(out.id, gone, from);
        }
        for held in cut {
            back.add(from.since(now), held.received.ack_id);
        }
    }

    /// Begins to release a message. Returns the buffered messages of its key, which must be released in the same
    /// request and in this order. [`Shelf::released`] must follow.
    pub(crate) fn releasing(&mut self, ack_id: &str, delay: Duration) -> Vec<String> {
        let lane = self.out.get(ack_id).and_then(|name| self.lanes.get_mut(name));
        let Some(lane) = lane.filter(|lane| lane.leaving.is_none()) else { return Vec::new() };
        let followers = std::mem::take(&mut lane.queue);
        let ids = followers.iter().map(|held| held.ack_id().to_owned()).collect();
        let (meanwhile, refused) = (VecDeque::new(), Vec::new());
        lane.leaving = Some(Leaving { delay, followers, meanwhile, refused });
        ids
    }

    /// Ends what [`Shelf::releasing`] began, and finds a place for the messages that arrived in the meantime.
    pub(crate) fn released(&mut self, ack_id: &str, left: Left, now: Mono) -> Arrived {
        let mut arrived = Arrived::default();
        let Some(name) = self.out.get(ack_id).cloned() else { return arrived };
        let Some(mut lane) = self.lanes.remove(&name) else { return arrived };
        if let Some(leaving) = lane.leaving.take() {
            self.held -= leaving.meanwhile.len();
            match left {
                Left::Gone => self.leave(&mut lane, leaving.delay, &leaving.followers, now),
                Left::Still => lane.queue = leaving.followers,
            }
            for pushed in leaving.meanwhile {
                self.admit(&mut lane, pushed, now, &mut arrived);
            }
            if self.ordered && !leaving.refused.is_empty() {
                let back = now.plus(SURPLUS_AFTER);
                let first = leaving.refused.first().cloned().unwrap_or_default();
                let gap = lane.gap.get_or_insert_with(|| Gap::new(first, [], back));
                gap.also(leaving.refused);
            }
        }
        if self.closed {
            for held in self.cut(&mut lane, 0, now) {
                arrived.back.add(Duration::ZERO, held.received.ack_id);
            }
        }
        self.keep(name, lane, now);
        arrived
    }

    fn leave(&mut self, lane: &mut Lane, delay: Duration, gone: &VecDeque<Pushed>, now: Mono) {
        self.held -= gone.len();
        let Some(out) = lane.out.take() else { return };
        self.out.remove(&out.ack_id);
        if self.ordered {
            let gone = gone.iter().map(|held| held.id().to_owned());
            lane.leave(out.id, gone, now.plus(delay));
        }
    }

    /// Returns what has to be done now. Buffered messages are extended when less than `need` remains of their leases.
    pub(crate) fn due(&mut self, now: Mono, need: Duration) -> Due {
        let mut due = Due::default();
        for (name, mut lane) in std::mem::take(&mut self.lanes) {
            if lane.leaving.is_none() {
                self.look_after(&mut lane, now, need, &mut due);
            }
            self.keep(name, lane, now);
        }
        due
    }

    fn look_after(&mut self, lane: &mut Lane, now: Mono, need: Duration, due: &mut Due) {
        if lane.out.as_ref().is_some_and(|out| out.until <= now) {
            due.lapsed += 1;
            self.lose(lane, Lost::Free, now, &mut due.back);
        }
        let ended = |held: &Pushed| held.until <= now || held.at.plus(LONGEST_HELD) <= now;
        if let Some(at) = lane.queue.iter().position(ended) {
            for held in self.cut(lane, at, now) {
                match held.until > now {
                    true => due.back.add(Duration::ZERO, held.received.ack_id),
                    false => due.lapsed += 1,
                }
            }
        }
        let ends_soon = lane.queue.iter().filter(|held| held.is_due(now, need));
        due.extend.extend(ends_soon.map(|held| held.ack_id().to_owned()));
    }

    /// Returns all buffered messages for release, in order. Later messages are returned immediately.
    pub(crate) fn close(&mut self, now: Mono) -> Returns {
        self.closed = true;
        self.row.clear();
        let mut back = Returns::default();
        for (name, mut lane) in std::mem::take(&mut self.lanes) {
            lane.listed = false;
            for held in self.cut(&mut lane, 0, now) {
                back.add(Duration::ZERO, held.received.ack_id);
            }
            self.keep(name, lane, now);
        }
        back
    }

    fn cut(&mut self, lane: &mut Lane, from: usize, back: Mono) -> Vec<Pushed> {
        let cut = lane.cut(from, back);
        self.held -= cut.len();
        if !self.ordered {
            lane.gap = None;
        }
        cut
    }

    fn handed_over(&mut self, ack_id: &str) -> Option<(Name, Lane)> {
        let name = self.out.remove(ack_id)?;
        let lane = self.lanes.remove(&name)?;
        Some((name, lane))
    }
}

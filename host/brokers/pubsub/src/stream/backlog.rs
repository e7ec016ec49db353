//! Decides which of a stream's buffered messages can be delivered to a handler, which must be
//! released together, and which leases must be extended.
//!
//! This module makes no calls. It returns the messages that must be released, and callers release
//! them in that order.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use prost::Message as _;
use pumphouse_contract::Mono;
use pumphouse_contract::message_memory::MessageHolder;

use super::lane::{Gap, InFlight, Lane, PendingRelease, Position, PushedMessage};

/// The delay with which messages are released if they don't fit into the buffer. Without it, the
/// service would push them again immediately.
pub(crate) const OVERFLOW_DELAY: Duration = Duration::from_secs(10);

/// The maximum time that a message stays in the buffer.
pub(crate) const MAX_BUFFER_TIME: Duration = Duration::from_secs(3600);

/// How many lanes without messages may be kept. Such a lane only remembers which released messages
/// of its key must return first.
const MAX_IDLE_LANES: usize = 10_000;

/// A stream gets at most an eighth of the memory for messages.
const STREAM_MEMORY_DIVISOR: usize = 8;

/// Messages to release: ack ids in the order of publication, grouped by delay.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Releases(pub(crate) Vec<(Duration, Vec<String>)>);

impl Releases {
    fn add(&mut self, delay: Duration, ack_id: String) {
        match self.0.iter_mut().find(|(other, _)| *other == delay) {
            Some((_, ids)) => ids.push(ack_id),
            None => self.0.push((delay, vec![ack_id])),
        }
    }
}

/// The result of a push.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct PushResult {
    /// Messages that must be released.
    pub(crate) releases: Releases,
    /// How many of them didn't fit into the buffer.
    pub(crate) overflow: usize,
    /// How many messages were redelivered while they are being handled.
    pub(crate) duplicates: usize,
}

/// The result of checking all leases.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct LeaseCheck {
    /// Buffered messages whose leases end soon.
    pub(crate) extend: Vec<String>,
    /// Buffered messages to release. Either they have waited for too long, or an earlier message of
    /// their key has waited for too long or lost its lease.
    pub(crate) releases: Releases,
    /// How many leases ended, of buffered and of delivered messages.
    pub(crate) expired: usize,
}

/// Whether a lease was extended, by ack id.
pub(crate) type Extensions = HashMap<String, bool>;

/// An ordering key, or the id of a message that has no order.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum LaneId {
    Key(String),
    Unordered(String),
}

/// The result of releasing a message and the buffered ones of its key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReleaseOutcome {
    /// The message was released, or the release has failed permanently.
    Done,
    /// The release can be retried.
    Retry,
}

/// The state of a delivered message's lease, at the time when the host gives up on acknowledging or
/// releasing that message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LeaseState {
    /// Its lease has ended, so the service may deliver it again.
    Expired,
    /// Its ack or extension has failed. The service won't deliver it again before its lease ends.
    Active,
}

/// The buffer of a stream: the messages that Pub/Sub has pushed, and that the host hasn't yet
/// acknowledged or released.
#[derive(Debug)]
pub(crate) struct Backlog {
    capacity: usize,
    memory: Arc<MessageHolder>,
    /// How many bytes the service may push. The buffer always accepts that many, because releasing
    /// a message that doesn't fit uses up one of its deliveries.
    stream_limit: usize,
    is_ordered: bool,
    is_closed: bool,
    len: usize,
    lanes: HashMap<LaneId, Lane>,
    /// The lanes with a message to deliver, in the order in which they became ready.
    ready: VecDeque<LaneId>,
    /// Delivered messages, by ack id.
    in_flight: HashMap<String, LaneId>,
}

impl Backlog {
    pub(crate) fn new(capacity: usize, is_ordered: bool, memory: MessageHolder) -> Self {
        Self {
            capacity,
            memory: Arc::new(memory),
            stream_limit: 0,
            is_ordered,
            is_closed: false,
            len: 0,
            lanes: HashMap::new(),
            ready: VecDeque::new(),
            in_flight: HashMap::new(),
        }
    }

    /// The number of buffered messages.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Chooses and returns the limit in bytes for a new stream. The limit can't change while the
    /// stream is open, so it can't follow the free memory. Instead, the host's memory for messages
    /// is divided equally among its current users. A stream gets at most an eighth, which leaves
    /// room for streams that open later.
    pub(crate) fn choose_stream_limit(&mut self) -> usize {
        let memory = self.memory.memory();
        self.stream_limit = memory.equal_part().min(memory.capacity() / STREAM_MEMORY_DIVISOR);
        self.stream_limit
    }

    /// The limit in bytes of the last stream.
    pub(crate) fn stream_limit(&self) -> usize {
        self.stream_limit
    }

    /// How many more messages a stream with this limit would get now, if none were deferred.
    pub(crate) fn room(&self, max_outstanding: usize) -> usize {
        if self.len > 0 && self.memory.held() >= self.stream_limit {
            return 0;
        }
        let room = max_outstanding.saturating_sub(self.len + self.in_flight.len());
        room.min(self.capacity.saturating_sub(self.len))
    }

    /// Whether a new message doesn't fit into the buffer. The caller must already have added the
    /// message's size to `self.memory`. Only a server that ignores the stream's limits causes an
    /// overflow, as Google's emulator does.
    fn overflows(&self, pushed: &PushedMessage) -> bool {
        let others = self.memory.held().saturating_sub(pushed.received.encoded_len());
        let max_bytes = self.memory.limit().max(self.stream_limit);
        self.len >= self.capacity || (self.len > 0 && others > max_bytes)
    }

    fn lane_id(&self, pushed: &PushedMessage) -> LaneId {
        match pushed.key() {
            key if self.is_ordered && !key.is_empty() => LaneId::Key(key.to_owned()),
            _ => LaneId::Unordered(pushed.id().to_owned()),
        }
    }

    /// Adds pushed messages to the buffer. They must be in the order in which they arrived.
    pub(crate) fn push(&mut self, messages: Vec<PushedMessage>, now: Mono) -> PushResult {
        let mut result = PushResult::default();
        for mut pushed in messages {
            pushed.counted = Some(self.memory.count(pushed.received.encoded_len()));
            let lane_id = self.lane_id(&pushed);
            let mut lane = self.lanes.remove(&lane_id).unwrap_or_default();
            self.admit(&mut lane, pushed, now, &mut result);
            self.store_lane(lane_id, lane, now);
        }
        result
    }

    fn admit(
        &mut self,
        lane: &mut Lane,
        pushed: PushedMessage,
        now: Mono,
        result: &mut PushResult,
    ) {
        if self.is_closed {
            return result.releases.add(Duration::ZERO, pushed.received.ack_id);
        }
        let Some(pending) = &mut lane.pending_release else {
            return self.insert(lane, pushed, now, result);
        };
        // Earlier messages of this key are being released. Whether the new message can stay depends
        // on whether that succeeds, so it waits for the result. But if one new message was released
        // because the buffer was full, all later ones must be released too, or they would overtake
        // it.
        if self.overflows(&pushed) || !pending.overflowed.is_empty() {
            pending.overflowed.push(pushed.id().to_owned());
            result.overflow += 1;
            result.releases.add(OVERFLOW_DELAY, pushed.received.ack_id);
        } else {
            pending.new_arrivals.push_back(pushed);
            self.len += 1;
        }
    }

    fn insert(
        &mut self,
        lane: &mut Lane,
        pushed: PushedMessage,
        now: Mono,
        result: &mut PushResult,
    ) {
        let is_in_flight =
            lane.in_flight.as_ref().is_some_and(|in_flight| in_flight.id == pushed.id());
        result.duplicates += usize::from(is_in_flight);
        match lane.position_for(pushed.id(), now) {
            Position::Replace(index) => {
                if let Some(buffered) = lane.queue.get_mut(index) {
                    *buffered = pushed;
                }
            }
            Position::Release(delay) => result.releases.add(delay, pushed.received.ack_id),
            Position::Front | Position::Back if self.overflows(&pushed) => {
                if self.is_ordered && !is_in_flight {
                    let expected_at = now.plus(OVERFLOW_DELAY);
                    lane.open_gap(pushed.id().to_owned(), [], expected_at);
                }
                result.overflow += 1;
                result.releases.add(OVERFLOW_DELAY, pushed.received.ack_id);
            }
            Position::Front => {
                lane.queue.push_front(pushed);
                self.len += 1;
            }
            Position::Back => {
                lane.queue.push_back(pushed);
                self.len += 1;
            }
        }
    }

    /// Puts a lane back into `lanes`, and adds it to `ready` if it has a message to deliver. Drops
    /// the lane if it is no longer needed.
    fn store_lane(&mut self, lane_id: LaneId, mut lane: Lane, now: Mono) {
        // Forgetting an idle lane is safe enough, because the service keeps the key's order too.
        let has_too_many_lanes = self.lanes.len() >= self.capacity.saturating_add(MAX_IDLE_LANES);
        if lane.is_expired(now) || (has_too_many_lanes && lane.is_idle()) {
            return;
        }
        if lane.is_ready() && !lane.is_queued {
            lane.is_queued = true;
            self.ready.push_back(lane_id.clone());
        }
        self.lanes.insert(lane_id, lane);
    }

    /// Returns up to `max` messages to deliver, at most one per key.
    pub(crate) fn take(&mut self, max: usize, now: Mono) -> Vec<PushedMessage> {
        let mut taken = Vec::new();
        for _ in 0..self.ready.len() {
            if taken.len() >= max {
                break;
            }
            let Some(lane_id) = self.ready.pop_front() else { break };
            let Some(lane) = self.lanes.get_mut(&lane_id) else { continue };
            lane.is_queued = false;
            if !lane.is_ready() {
                continue;
            }
            // `check_leases` handles messages whose leases have ended.
            let Some(pushed) = lane.queue.pop_front_if(|first| first.lease_end > now) else {
                continue;
            };
            self.len -= 1;
            let ack_id = pushed.ack_id().to_owned();
            lane.in_flight = Some(InFlight {
                id: pushed.id().to_owned(),
                ack_id: ack_id.clone(),
                lease_end: pushed.lease_end,
            });
            self.in_flight.insert(ack_id, lane_id);
            taken.push(pushed);
        }
        taken
    }

    /// Records which leases were extended. A failed extension only resets `lease_start`, which
    /// keeps `check_leases` from retrying it immediately.
    pub(crate) fn record_extensions(
        &mut self,
        extensions: &Extensions,
        requested_at: Mono,
        lease_end: Mono,
    ) {
        for lane in self.lanes.values_mut() {
            for buffered in lane.queue.iter_mut() {
                match extensions.get(buffered.ack_id()) {
                    Some(true) => {
                        (buffered.lease_start, buffered.lease_end) = (requested_at, lease_end)
                    }
                    Some(false) => buffered.lease_start = requested_at,
                    None => {}
                }
            }
            if let Some(in_flight) = lane.in_flight.as_mut()
                && extensions.get(&in_flight.ack_id) == Some(&true)
            {
                in_flight.lease_end = lease_end;
            }
        }
    }

    /// Records an ack, which makes the next message of the key available.
    pub(crate) fn acknowledge(&mut self, ack_id: &str, now: Mono) {
        let Some((lane_id, mut lane)) = self.remove_in_flight(ack_id) else { return };
        lane.in_flight = None;
        self.store_lane(lane_id, lane, now);
    }

    /// Gives up a delivered message that won't be acknowledged or released. Returns the buffered
    /// messages of its key, to be released with a delay that keeps them from returning before that
    /// message.
    pub(crate) fn abandon(&mut self, ack_id: &str, lease: LeaseState, now: Mono) -> Releases {
        let mut releases = Releases::default();
        let Some((lane_id, mut lane)) = self.remove_in_flight(ack_id) else { return releases };
        self.abandon_lane(&mut lane, lease, now, &mut releases);
        self.store_lane(lane_id, lane, now);
        releases
    }

    fn abandon_lane(
        &mut self,
        lane: &mut Lane,
        lease: LeaseState,
        now: Mono,
        releases: &mut Releases,
    ) {
        let Some(in_flight) = lane.in_flight.take() else { return };
        self.in_flight.remove(&in_flight.ack_id);
        // If the service has already pushed the message again, it is next in the lane, and nothing
        // needs to be released.
        if lane.queue.front().is_some_and(|first| first.id() == in_flight.id) {
            return;
        }
        let expected_at = match lease {
            LeaseState::Expired => now,
            LeaseState::Active => in_flight.lease_end.max(now),
        };
        let removed = self.split_off(lane, 0, expected_at);
        if self.is_ordered {
            let released = removed.iter().map(|buffered| buffered.id().to_owned());
            lane.open_gap(in_flight.id, released, expected_at);
        }
        for buffered in removed {
            releases.add(expected_at.since(now), buffered.received.ack_id);
        }
    }

    /// Begins to release a message. Returns the ack ids of its key's buffered messages, which must
    /// be released in the same request and in this order. [`Backlog::finish_release`] must follow.
    pub(crate) fn begin_release(&mut self, ack_id: &str, delay: Duration) -> Vec<String> {
        let lane = self.in_flight.get(ack_id).and_then(|lane_id| self.lanes.get_mut(lane_id));
        let Some(lane) = lane.filter(|lane| lane.pending_release.is_none()) else {
            return Vec::new();
        };
        let followers = std::mem::take(&mut lane.queue);
        let ids = followers.iter().map(|buffered| buffered.ack_id().to_owned()).collect();
        let (new_arrivals, overflowed) = (VecDeque::new(), Vec::new());
        lane.pending_release = Some(PendingRelease { delay, followers, new_arrivals, overflowed });
        ids
    }

    /// Records the result of a release, and admits the messages that arrived in the meantime.
    pub(crate) fn finish_release(
        &mut self,
        ack_id: &str,
        outcome: ReleaseOutcome,
        now: Mono,
    ) -> PushResult {
        let mut result = PushResult::default();
        let Some(lane_id) = self.in_flight.get(ack_id).cloned() else { return result };
        let Some(mut lane) = self.lanes.remove(&lane_id) else { return result };
        if let Some(pending) = lane.pending_release.take() {
            self.len -= pending.new_arrivals.len();
            match outcome {
                ReleaseOutcome::Done => {
                    self.mark_released(&mut lane, pending.delay, &pending.followers, now)
                }
                ReleaseOutcome::Retry => lane.queue = pending.followers,
            }
            for pushed in pending.new_arrivals {
                self.admit(&mut lane, pushed, now, &mut result);
            }
            if self.is_ordered && !pending.overflowed.is_empty() {
                let expected_at = now.plus(OVERFLOW_DELAY);
                let first = pending.overflowed.first().cloned().unwrap_or_default();
                let gap = lane.gap.get_or_insert_with(|| Gap::new(first, [], expected_at));
                gap.extend(pending.overflowed);
            }
        }
        if self.is_closed {
            for buffered in self.split_off(&mut lane, 0, now) {
                result.releases.add(Duration::ZERO, buffered.received.ack_id);
            }
        }
        self.store_lane(lane_id, lane, now);
        result
    }

    fn mark_released(
        &mut self,
        lane: &mut Lane,
        delay: Duration,
        released: &VecDeque<PushedMessage>,
        now: Mono,
    ) {
        self.len -= released.len();
        let Some(in_flight) = lane.in_flight.take() else { return };
        self.in_flight.remove(&in_flight.ack_id);
        if self.is_ordered {
            let released = released.iter().map(|buffered| buffered.id().to_owned());
            lane.open_gap(in_flight.id, released, now.plus(delay));
        }
    }

    /// Gives up the messages whose leases have ended, and finds the buffered messages whose leases
    /// end in less than `min_remaining`.
    pub(crate) fn check_leases(&mut self, now: Mono, min_remaining: Duration) -> LeaseCheck {
        let mut check = LeaseCheck::default();
        for (lane_id, mut lane) in std::mem::take(&mut self.lanes) {
            if lane.pending_release.is_none() {
                self.check_lane(&mut lane, now, min_remaining, &mut check);
            }
            self.store_lane(lane_id, lane, now);
        }
        check
    }

    fn check_lane(
        &mut self,
        lane: &mut Lane,
        now: Mono,
        min_remaining: Duration,
        check: &mut LeaseCheck,
    ) {
        if lane.in_flight.as_ref().is_some_and(|in_flight| in_flight.lease_end <= now) {
            check.expired += 1;
            self.abandon_lane(lane, LeaseState::Expired, now, &mut check.releases);
        }
        let has_expired = |buffered: &PushedMessage| {
            buffered.lease_end <= now || buffered.received_at.plus(MAX_BUFFER_TIME) <= now
        };
        if let Some(index) = lane.queue.iter().position(has_expired) {
            for buffered in self.split_off(lane, index, now) {
                match buffered.lease_end > now {
                    true => check.releases.add(Duration::ZERO, buffered.received.ack_id),
                    false => check.expired += 1,
                }
            }
        }
        let ends_soon =
            lane.queue.iter().filter(|buffered| buffered.needs_extension(now, min_remaining));
        check.extend.extend(ends_soon.map(|buffered| buffered.ack_id().to_owned()));
    }

    /// Returns all buffered messages for release, in order. From now on, `push` returns every new
    /// message for release too.
    pub(crate) fn close(&mut self, now: Mono) -> Releases {
        self.is_closed = true;
        self.ready.clear();
        let mut releases = Releases::default();
        for (lane_id, mut lane) in std::mem::take(&mut self.lanes) {
            lane.is_queued = false;
            for buffered in self.split_off(&mut lane, 0, now) {
                releases.add(Duration::ZERO, buffered.received.ack_id);
            }
            self.store_lane(lane_id, lane, now);
        }
        releases
    }

    /// Accepts messages again after [`Backlog::close`].
    pub(crate) fn reopen(&mut self) {
        self.is_closed = false;
    }

    fn split_off(
        &mut self,
        lane: &mut Lane,
        start: usize,
        expected_at: Mono,
    ) -> Vec<PushedMessage> {
        let removed = lane.split_off(start, expected_at);
        self.len -= removed.len();
        if !self.is_ordered {
            lane.gap = None;
        }
        removed
    }

    fn remove_in_flight(&mut self, ack_id: &str) -> Option<(LaneId, Lane)> {
        let lane_id = self.in_flight.remove(ack_id)?;
        let lane = self.lanes.remove(&lane_id)?;
        Some((lane_id, lane))
    }
}

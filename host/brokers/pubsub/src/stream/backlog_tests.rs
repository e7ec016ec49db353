//! Tests the buffer of a stream. `push` adds messages as Pub/Sub sends them, and `take` hands them
//! to the host. Messages are named by their ack ids: `a1` is the first delivery of message `a`, and
//! `a2` the second. Times are in seconds.

use std::time::Duration;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{PubsubMessage, ReceivedMessage};
use proptest::prelude::*;
use pumphouse_contract::Mono;

use super::backlog::{Backlog, Extensions, LeaseState, MAX_BUFFER_TIME, ReleaseOutcome, Releases};
use super::lane::PushedMessage;
use pumphouse_contract::message_memory::MessageMemory;

const S: fn(u64) -> Duration = Duration::from_secs;
const LEASE: u64 = 40;
const MIN_REMAINING: Duration = Duration::from_secs(15);

fn at(seconds: u64) -> Mono {
    Mono(S(seconds))
}

/// A pushed message. An empty key means no order.
fn message(key: &str, ack_id: &str, now: u64) -> PushedMessage {
    let message = PubsubMessage {
        message_id: ack_id.split_at(1).0.to_owned(),
        ordering_key: key.to_owned(),
        ..PubsubMessage::default()
    };
    let received =
        ReceivedMessage { ack_id: ack_id.to_owned(), message: Some(message), delivery_attempt: 0 };
    PushedMessage {
        received,
        received_at: at(now),
        lease_start: at(now),
        lease_end: at(now + LEASE),
        counted: None,
    }
}

#[test]
fn large_messages_overflow_at_the_limit_of_the_memory() {
    let memory = MessageMemory::with_capacity(5_000);
    // The buffer may use half of the 5,000 bytes. It accepts messages until it is above that limit,
    // so three of the five fit.
    let mut backlog = Backlog::new(10, false, memory.add_holder());
    let mut messages = Vec::from(["a1", "b1", "c1", "d1", "e1"].map(|id| message("", id, 0)));
    for pushed in &mut messages {
        pushed.received.message.as_mut().unwrap().data = vec![0; 1_000].into();
    }

    assert_eq!(backlog.push(messages, at(0)).overflow, 2);
    assert_eq!(backlog.take(10, at(0)).len(), 3);
    assert_eq!(memory.used(), 0);
}

fn push(backlog: &mut Backlog, key: &str, ack_ids: &[&str], now: u64) -> Releases {
    let messages = ack_ids.iter().map(|ack_id| message(key, ack_id, now)).collect();
    backlog.push(messages, at(now)).releases
}

fn take(backlog: &mut Backlog, now: u64) -> Vec<String> {
    backlog.take(100, at(now)).iter().map(|message| message.ack_id().to_owned()).collect()
}

fn releases(delay: u64, ack_ids: &[&str]) -> Releases {
    Releases(vec![(S(delay), ack_ids.iter().map(|&id| id.to_owned()).collect())])
}

fn all_extended(ack_ids: Vec<String>) -> Extensions {
    ack_ids.into_iter().map(|id| (id, true)).collect()
}

fn ordered() -> Backlog {
    Backlog::new(10, true, Default::default())
}

#[test]
fn unordered_messages_are_delivered_together_in_arrival_order() {
    let mut backlog = Backlog::new(10, false, Default::default());
    push(&mut backlog, "k", &["a1", "b1", "c1"], 0);
    assert_eq!(take(&mut backlog, 0), ["a1", "b1", "c1"]);
}

#[test]
fn an_acknowledgement_unblocks_the_next_message_of_its_key() {
    let mut backlog = ordered();
    push(&mut backlog, "k", &["a1", "b1"], 0);
    push(&mut backlog, "l", &["x1"], 0);
    assert_eq!(take(&mut backlog, 0), ["a1", "x1"]);
    assert_eq!(take(&mut backlog, 0), Vec::<String>::new());
    backlog.acknowledge("a1", at(1));
    assert_eq!(take(&mut backlog, 1), ["b1"]);
    assert_eq!(backlog.len(), 0);
}

#[test]
fn a_redelivery_replaces_the_buffered_message() {
    let mut backlog = ordered();
    push(&mut backlog, "k", &["a1", "b1", "c1"], 0);
    assert_eq!(take(&mut backlog, 0), ["a1"]);
    push(&mut backlog, "k", &["b2", "c2"], 5);
    assert_eq!(backlog.len(), 2);
    backlog.acknowledge("a1", at(6));
    assert_eq!(take(&mut backlog, 6), ["b2"]);
}

#[test]
fn messages_that_arrive_during_a_release_wait_for_its_result() {
    // Each case has the release's result, the messages that arrive before that result, the ones
    // that must then be released too, and the one that is delivered next.
    let cases: [(ReleaseOutcome, &[&str], Releases, &[&str]); 4] = [
        // The released message returns before the release is confirmed.
        (ReleaseOutcome::Done, &["a2", "b2"], Releases::default(), &["a2"]),
        // The service sent `c1` before it received the release. The message must come after the
        // released ones, so it is released too.
        (ReleaseOutcome::Done, &["c1"], releases(7, &["c1"]), &[]),
        (ReleaseOutcome::Done, &["c1", "a2", "b2", "c2"], releases(7, &["c1"]), &["a2"]),
        // The release must be retried, so all wait.
        (ReleaseOutcome::Retry, &["a2", "b2", "c1"], Releases::default(), &[]),
    ];
    for (outcome, new_arrivals, released, next) in cases {
        let mut backlog = ordered();
        push(&mut backlog, "k", &["a1", "b1"], 0);
        assert_eq!(take(&mut backlog, 0), ["a1"]);
        assert_eq!(backlog.begin_release("a1", S(7)), ["b1"]);
        assert_eq!(push(&mut backlog, "k", new_arrivals, 1), Releases::default());
        assert_eq!(take(&mut backlog, 1), Vec::<String>::new(), "{outcome:?} {new_arrivals:?}");
        let result = backlog.finish_release("a1", outcome, at(1));
        assert_eq!(result.releases, released, "{outcome:?} {new_arrivals:?}");
        assert_eq!(take(&mut backlog, 1), next, "{outcome:?} {new_arrivals:?}");
    }
}

#[test]
fn a_retried_release_includes_new_arrivals() {
    let mut backlog = ordered();
    push(&mut backlog, "k", &["a1", "b1"], 0);
    take(&mut backlog, 0);
    backlog.begin_release("a1", S(0));
    push(&mut backlog, "k", &["a2", "b2", "c1"], 0);
    assert_eq!(backlog.finish_release("a1", ReleaseOutcome::Retry, at(0)).duplicates, 1);
    assert_eq!(backlog.len(), 3);
    assert_eq!(backlog.begin_release("a1", S(0)), ["a2", "b2", "c1"]);
    backlog.finish_release("a1", ReleaseOutcome::Done, at(0));
    assert_eq!(backlog.len(), 0);
}

/// The subscription's dead-letter policy may have moved `a` to another topic, so that only `b`
/// returns.
#[test]
fn a_released_message_that_never_returns_does_not_block_its_key() {
    let mut backlog = ordered();
    push(&mut backlog, "k", &["a1", "b1"], 0);
    take(&mut backlog, 0);
    backlog.begin_release("a1", S(0));
    backlog.finish_release("a1", ReleaseOutcome::Done, at(0));
    assert_eq!(push(&mut backlog, "k", &["b2"], 0), Releases::default());
    assert_eq!(take(&mut backlog, 0), ["b2"]);
}

/// A new message must not come between two that were released together (S-6).
#[test]
fn a_new_message_waits_for_all_released_ones() {
    let mut backlog = ordered();
    push(&mut backlog, "k", &["a1", "b1"], 0);
    take(&mut backlog, 0);
    backlog.begin_release("a1", S(0));
    backlog.finish_release("a1", ReleaseOutcome::Done, at(0));
    assert_eq!(push(&mut backlog, "k", &["a2"], 0), Releases::default());
    assert_eq!(push(&mut backlog, "k", &["d1"], 0), releases(1, &["d1"]));
    for next in [["a2"], ["b2"], ["d2"]] {
        push(&mut backlog, "k", &next, 1);
        assert_eq!(take(&mut backlog, 1), next);
        backlog.acknowledge(next[0], at(1));
    }
}

#[test]
fn an_expired_lease_releases_the_rest_of_its_key() {
    let mut backlog = ordered();
    push(&mut backlog, "k", &["a1", "b1", "c1"], 0);
    take(&mut backlog, 0);
    assert_eq!(backlog.abandon("a1", LeaseState::Expired, at(1)), releases(0, &["b1", "c1"]));
    assert_eq!(push(&mut backlog, "k", &["d1"], 1), releases(1, &["d1"]));
    push(&mut backlog, "k", &["a2", "b2"], 2);
    assert_eq!(take(&mut backlog, 2), ["a2"]);
}

/// The host could neither acknowledge nor release `a`, so the service delivers it again only when
/// its lease ends, after 40 s.
#[test]
fn an_unsettled_message_blocks_its_key_until_its_lease_ends() {
    let mut backlog = ordered();
    push(&mut backlog, "k", &["a1", "b1"], 0);
    take(&mut backlog, 0);
    assert_eq!(backlog.abandon("a1", LeaseState::Active, at(10)), releases(30, &["b1"]));
    assert_eq!(push(&mut backlog, "k", &["c1"], 11), releases(29, &["c1"]));
    assert_eq!(
        push(&mut backlog, "k", &["b2"], 39),
        releases(1, &["b2"]),
        "the first message is still leased"
    );
    push(&mut backlog, "k", &["a2", "b3", "c2"], 40);
    assert_eq!(take(&mut backlog, 40), ["a2"]);
}

#[test]
fn a_lease_that_ends_without_a_settlement_frees_its_key() {
    let mut backlog = ordered();
    push(&mut backlog, "k", &["a1", "b1"], 0);
    take(&mut backlog, 0);
    let check = backlog.check_leases(at(26), MIN_REMAINING);
    assert_eq!(check.extend, ["b1"], "only buffered messages are extended");
    backlog.record_extensions(&all_extended(check.extend), at(26), at(66));
    assert_eq!(backlog.check_leases(at(26), MIN_REMAINING).extend, Vec::<String>::new());
    let check = backlog.check_leases(at(40), MIN_REMAINING);
    assert_eq!((check.releases, check.expired), (releases(0, &["b1"]), 1));
    push(&mut backlog, "k", &["a2", "b2"], 41);
    assert_eq!(take(&mut backlog, 41), ["a2"]);
}

#[test]
fn nothing_is_buffered_for_more_than_an_hour() {
    let mut backlog = ordered();
    push(&mut backlog, "k", &["a1", "b1", "c1"], 0);
    for now in (0..MAX_BUFFER_TIME.as_secs()).step_by(20) {
        let check = backlog.check_leases(at(now), S(21));
        assert_eq!(check.releases, Releases::default(), "after {now} s");
        backlog.record_extensions(&all_extended(check.extend), at(now), at(now + LEASE));
    }
    assert_eq!(
        backlog.check_leases(at(3600), MIN_REMAINING).releases,
        releases(0, &["a1", "b1", "c1"])
    );
    assert_eq!(backlog.len(), 0);
}

#[test]
fn a_short_lease_is_not_extended_constantly() {
    let mut backlog = ordered();
    push(&mut backlog, "k", &["a1"], 0);
    // The lease of 40 s never has the 99 s left that the check asks for. It is still extended only
    // after a quarter of it has passed.
    assert_eq!(backlog.check_leases(at(9), S(99)).extend, Vec::<String>::new());
    assert_eq!(backlog.check_leases(at(10), S(99)).extend, ["a1"]);
    // A failed extension isn't retried immediately.
    backlog.record_extensions(&Extensions::from([("a1".to_owned(), false)]), at(10), at(50));
    assert_eq!(backlog.check_leases(at(17), S(99)).extend, Vec::<String>::new());
    assert_eq!(backlog.check_leases(at(18), S(99)).extend, ["a1"]);
    assert_eq!(backlog.check_leases(at(40), S(99)).expired, 1);
}

#[test]
fn overflow_is_released_and_keeps_its_order() {
    let mut backlog = Backlog::new(2, true, Default::default());
    assert_eq!(push(&mut backlog, "k", &["a1", "b1", "c1", "d1"], 0), releases(10, &["c1", "d1"]));
    assert_eq!(take(&mut backlog, 0), ["a1"]);
    backlog.acknowledge("a1", at(0));
    assert_eq!(take(&mut backlog, 0), ["b1"]);
    // There is room again, but `c` must come first.
    assert_eq!(push(&mut backlog, "k", &["e1"], 4), releases(6, &["e1"]));
    backlog.acknowledge("b1", at(4));
    push(&mut backlog, "k", &["c2", "d2", "e2"], 10);
    assert_eq!(take(&mut backlog, 10), ["c2"]);
}

#[test]
fn a_closed_backlog_releases_all_messages() {
    let mut backlog = ordered();
    push(&mut backlog, "k", &["a1", "b1", "c1"], 0);
    take(&mut backlog, 0);
    assert_eq!(backlog.close(at(1)), releases(0, &["b1", "c1"]));
    assert_eq!(push(&mut backlog, "k", &["d1"], 1), releases(0, &["d1"]));
    assert_eq!((take(&mut backlog, 1), backlog.len()), (Vec::new(), 0));
    assert_eq!(backlog.begin_release("a1", S(0)), Vec::<String>::new());
}

/// A model of Pub/Sub with one ordering key. If it sends a message again, it also resends all later
/// ones.
struct Service {
    /// How often each message was sent, and its state.
    messages: Vec<(u64, Availability)>,
}

#[derive(Clone, Copy, PartialEq)]
enum Availability {
    AvailableAt(u64),
    Sent { until: u64 },
    Done,
}

impl Service {
    fn id(number: usize) -> char {
        char::from(b'a' + u8::try_from(number).unwrap())
    }

    fn number(&self, ack_id: &str) -> Option<usize> {
        let number = usize::from(ack_id.as_bytes()[0] - b'a');
        let current = format!("{}{}", Self::id(number), self.messages[number].0) == ack_id;
        (current && matches!(self.messages[number].1, Availability::Sent { .. })).then_some(number)
    }

    fn push(&mut self, max: usize, now: u64) -> Vec<PushedMessage> {
        let mut pushed = Vec::new();
        for number in 0..self.messages.len() {
            let (sent, state) = self.messages[number];
            let free = match state {
                Availability::AvailableAt(until) => until <= now,
                Availability::Sent { until } => until <= now,
                Availability::Done => continue,
            };
            if pushed.len() >= max
                || (sent > 0 && !free && matches!(state, Availability::AvailableAt(_)))
            {
                break;
            }
            if !free {
                continue;
            }
            self.messages[number] = (sent + 1, Availability::Sent { until: now + LEASE });
            let ack_id = format!("{}{}", Self::id(number), sent + 1);
            pushed.push(self::message("k", &ack_id, now));
            if sent > 0 {
                for later in
                    self.messages[number + 1..].iter_mut().filter(|it| it.1 != Availability::Done)
                {
                    later.1 = Availability::AvailableAt(now);
                }
            }
        }
        pushed
    }

    fn release(&mut self, delay: Duration, ack_ids: &[String], now: u64) {
        for number in ack_ids.iter().filter_map(|id| self.number(id)).collect::<Vec<_>>() {
            self.messages[number].1 = Availability::AvailableAt(now + delay.as_secs());
        }
    }

    fn release_all(&mut self, releases: Releases, now: u64) {
        for (delay, ids) in releases.0 {
            self.release(delay, &ids, now);
        }
    }

    fn extend(&mut self, extensions: &Extensions, now: u64) {
        for number in extensions.keys().filter_map(|id| self.number(id)).collect::<Vec<_>>() {
            self.messages[number].1 = Availability::Sent { until: now + LEASE };
        }
    }
}

#[derive(Debug, Clone)]
enum Step {
    Push(usize),
    Take,
    Acknowledge,
    LoseAcknowledgement,
    Release { delay: u64, new_arrivals: usize, fails: bool },
    Advance(u64),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let release = (0_u64..3, 0_usize..4, any::<bool>())
        .prop_map(|(delay, new_arrivals, fails)| Step::Release { delay, new_arrivals, fails });
    let step = prop_oneof![
        (1_usize..6).prop_map(Step::Push),
        Just(Step::Take),
        Just(Step::Acknowledge),
        Just(Step::LoseAcknowledgement),
        release,
        (1_u64..45).prop_map(Step::Advance),
    ];
    proptest::collection::vec(step, 0..60)
}

/// Connects the buffer with the model of the service, and acts as a host that handles one message
/// at a time.
struct Simulation {
    backlog: Backlog,
    service: Service,
    capacity: usize,
    now: u64,
    in_flight: Option<String>,
}

impl Simulation {
    fn new(capacity: usize) -> Self {
        let service = Service { messages: vec![(0, Availability::AvailableAt(0)); 8] };
        Self {
            backlog: Backlog::new(capacity, true, Default::default()),
            service,
            capacity,
            now: 0,
            in_flight: None,
        }
    }

    fn push(&mut self, max: usize) {
        let result = self.backlog.push(self.service.push(max, self.now), at(self.now));
        self.service.release_all(result.releases, self.now);
        assert!(self.backlog.len() <= self.capacity, "the bound is kept");
    }

    fn take(&mut self) {
        let taken = self.backlog.take(10, at(self.now));
        assert!(taken.len() <= 1, "one of a key at a time");
        let Some(message) = taken.first() else { return };
        let number = usize::from(message.id().as_bytes()[0] - b'a');
        for before in &self.service.messages[..number] {
            assert!(before.1 == Availability::Done, "{} overtook another", message.ack_id());
        }
        self.in_flight = Some(message.ack_id().to_owned());
    }

    fn acknowledge(&mut self) {
        let Some(ack_id) = self.in_flight.take() else { return };
        let Some(number) = self.service.number(&ack_id) else {
            // The service reports that the lease has ended.
            let releases = self.backlog.abandon(&ack_id, LeaseState::Expired, at(self.now));
            return self.service.release_all(releases, self.now);
        };
        self.service.messages[number].1 = Availability::Done;
        self.backlog.acknowledge(&ack_id, at(self.now));
    }

    fn release(&mut self, delay: u64, new_arrivals: usize, fails: bool) {
        let Some(ack_id) = self.in_flight.clone() else { return };
        let mut ids = vec![ack_id.clone()];
        ids.extend(self.backlog.begin_release(&ack_id, S(delay)));
        if !fails {
            self.service.release(S(delay), &ids, self.now);
        }
        if new_arrivals > 0 {
            self.push(new_arrivals);
        }
        let outcome = if fails { ReleaseOutcome::Retry } else { ReleaseOutcome::Done };
        let result = self.backlog.finish_release(&ack_id, outcome, at(self.now));
        self.service.release_all(result.releases, self.now);
        if !fails {
            self.in_flight = None;
        }
    }

    fn advance(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.now += 1;
            let check = self.backlog.check_leases(at(self.now), MIN_REMAINING);
            self.service.release_all(check.releases, self.now);
            let extend = all_extended(check.extend);
            self.service.extend(&extend, self.now);
            self.backlog.record_extensions(&extend, at(self.now), at(self.now + LEASE));
        }
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Push(max) => self.push(max),
            Step::Take => self.take(),
            Step::Acknowledge => self.acknowledge(),
            Step::LoseAcknowledgement => {
                let Some(ack_id) = self.in_flight.take() else { return };
                let releases = self.backlog.abandon(&ack_id, LeaseState::Active, at(self.now));
                self.service.release_all(releases, self.now);
            }
            Step::Release { delay, new_arrivals, fails } => {
                self.release(delay, new_arrivals, fails)
            }
            Step::Advance(seconds) => self.advance(seconds),
        }
    }
}

proptest! {
    /// Checks the order of a key (S-6).
    #[test]
    fn no_message_of_a_key_overtakes_another_and_none_is_lost(
        steps in steps(),
        capacity in 1_usize..9,
    ) {
        let mut simulation = Simulation::new(capacity);
        for step in steps {
            simulation.step(step);
        }
        for _ in 0..2_000 {
            simulation.push(10);
            simulation.take();
            simulation.acknowledge();
            simulation.advance(1);
        }
        let unacked = simulation.service.messages.iter().filter(|(_, state)| *state != Availability::Done).count();
        prop_assert_eq!(unacked, 0, "lost");
        prop_assert_eq!(simulation.backlog.len(), 0);
    }
}

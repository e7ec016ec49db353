//! Tests how a window delivers a partition's records, and how a new owner restores it from a
//! checkpoint.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use proptest::prelude::*;
use proptest::sample::Index;
use pumphouse_contract::Message;

use super::*;

const LEASE: u64 = 30_000;

fn at(millis: u64) -> Now {
    Now { mono: Mono(Duration::from_millis(millis)), wall: Timestamp(millis) }
}

fn record(offset: i64, key: Option<u32>) -> Record {
    let message = Message { ordering_key: key.map(|key| key.to_string()), ..Message::default() };
    Record { offset, message: Arc::new(message), undecodable: None }
}

fn window_with(keys: impl IntoIterator<Item = u32>) -> Window {
    let mut window = Window::new(Checkpoint::at(0), 0);
    for (offset, key) in (0..).zip(keys) {
        window.insert(record(offset, Some(key)), at(0));
    }
    window
}

fn take(window: &mut Window, max: usize, now: u64) -> Vec<DeliveryId> {
    window.take(max, at(now).mono, at(now + LEASE).mono).into_iter().map(|(id, _)| id).collect()
}

fn id(offset: i64, number: u32) -> DeliveryId {
    DeliveryId { offset, number }
}

#[test]
fn s_6_a_deferred_record_holds_up_only_its_key() {
    let mut window = window_with([1, 1, 2, 2]);
    assert_eq!(take(&mut window, 9, 0), [id(0, 1), id(2, 1)]);

    window.release(id(0, 1), at(500).mono);
    window.remove(id(2, 1));
    assert_eq!(take(&mut window, 9, 499), [id(3, 1)]);
    assert_eq!(window.next_available(), Some(at(500).mono));
    assert_eq!(take(&mut window, 9, 500), [id(0, 2)]);
}

/// A clock that advances by `step` microseconds at each reading, as if the thread were suspended.
struct SteppingClock {
    micros: AtomicU64,
    step: u64,
}

impl Clock for SteppingClock {
    fn wall(&self) -> Timestamp {
        Timestamp(self.mono().0.as_millis() as u64)
    }

    fn mono(&self) -> Mono {
        Mono(Duration::from_micros(self.micros.fetch_add(self.step, Ordering::Relaxed)))
    }
}

#[test]
fn a_takeover_never_shortens_a_delay() {
    let mut wrong = Vec::new();
    // All numbers are microseconds.
    for (name, due, saved_at, saving_step, restoring_step) in [
        ("a delay with a fraction of a millisecond", 4_001_800, 900, 0, 0),
        ("a commit late in a millisecond", 4_000_900, 900, 0, 0),
        ("a suspended old owner", 4_000_000, 0, 50_000, 0),
        ("a suspended new owner", 4_000_000, 0, 0, 50_000),
    ] {
        let (mut window, due) = (window_with([1]), Mono(Duration::from_micros(due)));
        take(&mut window, 1, 0);
        window.release(id(0, 1), due);
        let clock = SteppingClock { micros: AtomicU64::new(saved_at), step: saving_step };
        let commit = window.checkpoint(Now::for_saving(&clock)).to_commit(0);

        let clock = SteppingClock { micros: AtomicU64::new(1_000_000), step: restoring_step };
        let mut window = Window::new(Checkpoint::from_commit(&commit), 0);
        window.insert(record(0, Some(1)), Now::for_restoring(&clock));

        let restored = window.next_available().unwrap();
        if !(due..=due.plus(Duration::from_millis(101))).contains(&restored) {
            wrong.push((name, due, restored));
        }
    }
    assert_eq!(wrong, []);
}

#[test]
fn c_1_a_lease_that_ends_counts_and_its_delivery_settles_nothing() {
    let mut window = window_with([1]);
    take(&mut window, 1, 0);
    assert!(window.extend(id(0, 1), at(2 * LEASE).mono));
    assert_eq!(take(&mut window, 1, LEASE), []);
    assert!(!window.has_leases(at(2 * LEASE).mono));
    assert_eq!(take(&mut window, 1, 2 * LEASE), [id(0, 2)]);

    assert!(window.is_superseded(id(0, 1)) && !window.extend(id(0, 1), at(0).mono));
    window.remove(id(0, 1));
    assert_eq!(window.checkpoint(at(0)).offset(), 0);
}

#[test]
fn a_count_is_undone_once_and_the_old_receipt_settles_nothing() {
    let mut window = window_with([1]);
    for number in [1, 2] {
        assert_eq!(take(&mut window, 1, 0), [id(0, number)]);
        window.release(id(0, number), at(0).mono);
    }
    [1, 2, 2].into_iter().for_each(|number| window.undo_count(id(0, number)));
    assert_eq!(window.checkpoint(at(0)).heads[0].deliveries, 1);

    let again = take(&mut window, 1, 0)[0];
    assert_eq!(window.count_before(again), Count(1));
    assert!(window.is_superseded(id(0, 2)));
}

#[test]
fn too_many_deferred_keys_block_the_window_until_one_is_removed() {
    let mut window = window_with(0..=MAX_HEADS as u32);
    let taken = take(&mut window, 999, 0);
    assert_eq!(taken.len(), MAX_HEADS);
    assert!(!window.is_blocked(MAX_BYTES), "calls in progress are no problem");

    taken.iter().for_each(|id| window.release(*id, at(500).mono));
    assert!(take(&mut window, 999, 0).is_empty() && window.is_blocked(MAX_BYTES));

    window.remove(taken[0]);
    assert_eq!(take(&mut window, 999, 0), [id(MAX_HEADS as i64, 1)]);
}

#[test]
fn followers_fill_the_window_but_not_the_checkpoint() {
    let mut window = window_with([1; MAX_RECORDS]);
    let head = take(&mut window, 2, 0)[0];
    window.release(head, at(500).mono);

    assert!(window.is_blocked(MAX_BYTES) && !window.needs_records(MAX_BYTES, Duration::MAX));
    let checkpoint = window.checkpoint(at(0));
    assert_eq!((checkpoint.heads.len(), checkpoint.depth(0, 10_000)), (1, 10_000));

    window.remove(head);
    assert!(!window.needs_records(MAX_BYTES, Duration::ZERO));
    assert!(window.needs_records(MAX_BYTES, REFILL_INTERVAL));
}

#[test]
fn one_huge_head_does_not_fill_the_window() {
    let mut window = window_with([1, 2]);
    let max_bytes = record(0, Some(1)).size();
    assert!(window.is_full(max_bytes));

    let taken = take(&mut window, 2, 0);
    window.remove(taken[0]);
    assert!(!window.is_full(max_bytes));
}

#[test]
fn a_restore_skips_offsets_that_can_have_no_head_and_no_follower() {
    let mut window = window_with([1, 2, 1, 3, 4, 5]);
    take(&mut window, 9, 0);
    [1, 3, 5].into_iter().for_each(|offset| window.remove(id(offset, 1)));

    let mut window = Window::new(window.checkpoint(at(0)), 0);
    for (offset, key, position) in [(0, 1, 2), (2, 1, 4), (4, 4, 5), (5, 5, 6)] {
        window.insert(record(offset, Some(key)), at(0));
        assert_eq!(window.position(), position);
    }
    assert_eq!(take(&mut window, 9, 0), [id(0, 2), id(4, 2)]);
}

#[test]
fn a_restore_notices_records_that_the_previous_owner_did_not_see() {
    let mut window = window_with([1, 2, 3]);
    take(&mut window, 3, 0);
    [1, 2].into_iter().for_each(|offset| window.remove(id(offset, 1)));
    let mut window = Window::new(window.checkpoint(at(0)), 0);

    let last = record(2, Some(3));
    let changed = |change: fn(&mut Message)| {
        let mut record = last.clone();
        change(Arc::make_mut(&mut record.message));
        record
    };
    for (name, record, expected) in [
        ("the head", record(0, Some(1)), false),
        ("a head with another key", record(0, Some(9)), true),
        ("the last record", last.clone(), false),
        ("a last one with another id", changed(|it| it.id.push('x')), true),
        ("a last one with another key", changed(|it| it.ordering_key = None), true),
        ("a last one with another body", changed(|it| it.body = "x".into()), true),
        ("a new record", record(3, Some(3)), false),
    ] {
        assert_eq!(window.is_replacement(&record), expected, "{name}");
    }

    window.reach_end(2);
    assert!(window.is_replacement(&record(2, None)), "after an open transaction");
}

#[test]
fn a_record_at_the_offset_of_a_lost_transaction_marker_is_new() {
    let mut window = window_with([1]);
    take(&mut window, 1, 0);
    window.remove(id(0, 1));
    window.reach_end(2);

    let mut window = Window::new(window.checkpoint(at(0)), 0);
    (0..2).for_each(|offset| window.insert(record(offset, Some(1)), at(0)));
    assert_eq!(take(&mut window, 9, 0), [id(1, 1)]);
}

#[derive(Debug, Clone)]
enum Step {
    /// Appends a record with this key, after skipping this many offsets.
    Produce(Option<u32>, i64),
    Read(usize),
    Take(usize),
    /// A receive whose commit isn't confirmed. `is_stored` says whether Kafka stored it anyway.
    TakeInVain {
        is_stored: bool,
    },
    Remove(Index),
    Release(Index, u64),
    Commit,
    Wait(u64),
    /// Another host continues from the last commit.
    TakeOver,
    /// Kafka deletes a record, if a later one has its key.
    Compact(Index),
}

fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (prop::option::weighted(0.8, 0..4_u32), 0..2_i64)
            .prop_map(|(key, gap)| Step::Produce(key, gap)),
        4 => (1..6_usize).prop_map(Step::Read),
        4 => (1..4_usize).prop_map(Step::Take),
        1 => any::<bool>().prop_map(|is_stored| Step::TakeInVain { is_stored }),
        4 => any::<Index>().prop_map(Step::Remove),
        2 => (any::<Index>(), 0..2_000_u64).prop_map(|(index, delay)| Step::Release(index, delay)),
        2 => Just(Step::Commit),
        1 => (0..1_000_u64).prop_map(Step::Wait),
        1 => Just(Step::TakeOver),
        1 => any::<Index>().prop_map(Step::Compact),
    ]
}

/// The effect of the settlements so far: the removed offsets, and when each released one is due.
#[derive(Default, Clone)]
struct Settled {
    removed: BTreeSet<i64>,
    due: BTreeMap<i64, u64>,
}

/// A partition, its owner, and what its handlers have seen.
struct Model {
    log: BTreeMap<i64, Option<u32>>,
    window: Window,
    now: u64,
    in_progress: Vec<DeliveryId>,
    deliveries: BTreeMap<i64, u32>,
    settled: Settled,
    /// The last commit, and the settlements that it includes.
    stored: (Checkpoint, Settled),
}

impl Model {
    fn commit(&mut self) {
        let commit = self.window.checkpoint(at(self.now)).to_commit(0);
        self.stored = (Checkpoint::from_commit(&commit), self.settled.clone());
    }

    fn read(&mut self, max: usize) {
        let unread = Vec::from_iter(self.log.range(self.window.position()..));
        for (offset, key) in unread.iter().take(max) {
            let record = record(**offset, **key);
            assert!(!self.window.is_replacement(&record), "{record:?}");
            self.window.insert(record, at(self.now));
        }
        if unread.len() < max {
            self.window.reach_end(self.window.position());
        }
    }

    fn take(&mut self, max: usize) -> usize {
        let until = at(u64::MAX).mono;
        let taken = self.window.take(max, at(self.now).mono, until);
        self.commit();

        for (id, record) in &taken {
            let Settled { removed, due } = &self.settled;
            let key = record.message.ordering_key.as_ref().map(|key| key.parse().unwrap());
            let mut earlier =
                self.log.range(..id.offset).filter(|it| key.is_some() && *it.1 == key);

            assert!(earlier.all(|(offset, _)| removed.contains(offset)), "{id:?} overtakes");
            assert!(!removed.contains(&id.offset), "{id:?} was removed");
            assert!(!self.in_progress.iter().any(|other| other.offset == id.offset));
            assert!(due.get(&id.offset).is_none_or(|due| *due <= self.now), "{id:?} is early");
            let before = self.deliveries.insert(id.offset, id.number);
            assert!(before.is_none_or(|before| before < id.number), "{id:?} wasn't counted");
            self.in_progress.push(*id);
        }
        taken.len()
    }

    fn end_call(&mut self, index: Index) -> Option<DeliveryId> {
        let calls = self.in_progress.len();
        (calls > 0).then(|| self.in_progress.swap_remove(index.index(calls)))
    }

    fn remove(&mut self, id: DeliveryId) {
        self.window.remove(id);
        self.settled.removed.insert(id.offset);
    }

    fn apply(&mut self, step: Step) {
        match step {
            Step::Produce(key, gap) => {
                let end = self.log.keys().next_back().map_or(0, |last| last + 1);
                self.log.insert(end + gap, key);
            }
            Step::Read(max) => self.read(max),
            Step::Take(max) => _ = self.take(max),
            Step::TakeInVain { is_stored } => {
                let taken = take(&mut self.window, 2, self.now);
                if is_stored {
                    self.commit();
                }
                taken.into_iter().for_each(|id| self.window.put_back(id));
            }
            Step::Remove(index) => self.end_call(index).into_iter().for_each(|id| self.remove(id)),
            Step::Release(index, delay) => {
                let Some(id) = self.end_call(index) else { return };
                self.window.release(id, at(self.now + delay).mono);
                self.settled.due.insert(id.offset, self.now + delay);
            }
            Step::Commit => self.commit(),
            Step::Wait(millis) => self.now += millis,
            Step::TakeOver => {
                self.window = Window::new(self.stored.0.clone(), 0);
                self.settled = self.stored.1.clone();
                self.in_progress.clear();
            }
            Step::Compact(_) if self.log.is_empty() => {}
            Step::Compact(index) => {
                let (&offset, &key) = self.log.iter().nth(index.index(self.log.len())).unwrap();
                if key.is_some() && self.log.range(offset + 1..).any(|(_, later)| *later == key) {
                    self.log.remove(&offset);
                }
            }
        }
    }
}

proptest! {
    #[test]
    fn no_record_order_count_or_delay_is_lost_when_hosts_change(
        steps in prop::collection::vec(any_step(), 0..300),
    ) {
        let mut model = Model {
            log: BTreeMap::new(),
            window: Window::new(Checkpoint::at(0), 0),
            now: 0,
            in_progress: Vec::new(),
            deliveries: BTreeMap::new(),
            settled: Settled::default(),
            stored: (Checkpoint::at(0), Settled::default()),
        };
        steps.into_iter().for_each(|step| model.apply(step));

        model.now += 60_000;
        model.read(usize::MAX);
        model.now += 60_000;
        while model.take(5) > 0 || !model.in_progress.is_empty() {
            std::mem::take(&mut model.in_progress).into_iter().for_each(|id| model.remove(id));
        }

        prop_assert!(model.log.keys().all(|offset| model.settled.removed.contains(offset)));
        prop_assert_eq!((model.window.records, model.window.bytes), (0, 0));
        prop_assert!(model.window.followers.is_empty());
        let end = model.log.keys().next_back().map_or(0, |last| last + 1);
        prop_assert_eq!(model.window.checkpoint(at(0)).offset(), end);
    }
}

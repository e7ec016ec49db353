//! Keeps the [`Results`] of a binding's recent messages on this host. `verdict.rs` judges them.
//!
//! Only a confirmed acknowledgement is a success. A new version starts without any results, and so
//! does one whose settings or secrets have changed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::Timestamp;
use pumphouse_contract::health::{Results, Streak};
use pumphouse_contract::ports::Version;

use crate::verdict::{
    FORGET_AFTER_SECONDS, MIN_MESSAGES, REJECTION_SECONDS, SAMPLE_SIZE, is_in_window, join,
};

/// How many failed messages are remembered by id, so that their retries count only once. For
/// further messages, each failed retry counts.
const MAX_IDS: usize = 1024;
/// How long after the previous version's last message the next one is expected.
const EXPECT_MESSAGES_SECONDS: u64 = 15;
/// A time that is further behind the latest result means that the clock was set back.
const MAX_LATENESS_SECONDS: u64 = 5;

/// A call or a delivery that didn't get its message done.
pub(crate) struct Unfinished<'a> {
    pub(crate) message_id: &'a str,
    pub(crate) kind: UnfinishedKind,
    /// Whether later messages wait for this one.
    pub(crate) blocks_others: bool,
    pub(crate) is_first_delivery: bool,
    /// The time until the next try. `None` if the message was rejected.
    pub(crate) retry_in: Option<Duration>,
    pub(crate) cause: String,
}

/// Every kind counts towards a stall, but only `Failed` can make a binding failing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnfinishedKind {
    Failed,
    /// The handler has chosen a delay.
    Delayed,
    /// The handler has asked for a hold, and the message waits for its end.
    Held,
    /// The message went back to its source without an answer, as at a pause.
    Released,
}

#[derive(Debug, Default)]
pub(crate) struct RecentResults(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    version: String,
    values_hash: u64,
    /// When the previous version had its last result.
    previous_result_at: Option<u64>,
    /// The seconds that have results, oldest first.
    seconds: VecDeque<Second>,
    /// The second in which each failed message is counted. A later result of the same message takes
    /// the failure out of that second again.
    failed_at: BTreeMap<u32, u64>,
    /// When the failures are forgotten.
    expires_at: u64,
    /// When messages have succeeded in a retry.
    retried_at: BTreeMap<u32, u64>,
    waits: Option<Streak>,
    holds: Option<Streak>,
    /// The messages that have asked for `holds`.
    held: BTreeSet<u32>,
    cause: String,
}

/// The results of the messages in one second.
#[derive(Debug)]
struct Second {
    at: u64,
    succeeded: u64,
    failed: u64,
}

impl RecentResults {
    pub(crate) fn is_of_version(&self, version: &dyn Version) -> bool {
        self.0.lock().is_of_version(version)
    }

    /// Forgets everything if the results belong to another version.
    pub(crate) fn set_version(&self, version: &dyn Version) {
        let mut state = self.0.lock();
        if !state.is_of_version(version) {
            *state = State {
                version: version.digest().to_owned(),
                values_hash: version.values_hash(),
                previous_result_at: state.seconds.back().map(|it| it.at),
                ..State::default()
            };
        }
    }

    /// Call this if somebody has ended a hold early. The waits for its end are over then.
    pub(crate) fn forget_holds(&self) {
        let mut state = self.0.lock();
        if state.holds.is_some() {
            state.waits = None;
            state.end_holds();
        }
    }

    /// Whether the version probably gets messages soon, because the previous one just had some.
    pub(crate) fn expects_messages(&self, now: u64) -> bool {
        self.0.lock().previous_result_at.is_some_and(|at| now < at + EXPECT_MESSAGES_SECONDS)
    }

    pub(crate) fn clear(&self) {
        *self.0.lock() = State::default();
    }

    pub(crate) fn record_success(&self, message_id: &str, is_first_delivery: bool, now: Timestamp) {
        let mut state = self.0.lock();
        let at = state.second_of(now);
        state.waits = None;
        if !is_first_delivery || !state.failed_at.is_empty() || !state.held.is_empty() {
            let id = hash(message_id);
            state.uncount(id);
            if state.held.contains(&id) {
                state.end_holds();
            }
            if !is_first_delivery {
                insert_if_low(&mut state.retried_at, (id, at), 2 * SAMPLE_SIZE);
            }
        }
        state.count(Second { at, succeeded: 1, failed: 0 });
    }

    /// Ends the waits if another host has had a success since they began.
    pub(crate) fn record_success_elsewhere(&self, other: &Results) {
        let mut state = self.0.lock();
        if state.version == other.version {
            state.waits.take_if(|it| Some(it.since) < other.last_success());
        }
    }

    pub(crate) fn record_unfinished(&self, message: Unfinished<'_>, now: Timestamp) {
        let Unfinished { kind, is_first_delivery, retry_in, .. } = message;
        let mut state = self.0.lock();
        let (id, at) = (hash(message.message_id), state.second_of(now));
        state.forget_expired(at);

        let delay = match kind {
            // One delay may be intended. It becomes a stall if the handler keeps deferring.
            UnfinishedKind::Delayed if is_first_delivery => 0,
            _ => retry_in.unwrap_or_default().as_secs().min(u32::MAX.into()),
        };
        let wait = Streak {
            since: at,
            until: at + delay,
            only_message: (!message.blocks_others).then_some(id),
            has_rejection: retry_in.is_none(),
        };
        if retry_in.is_some() || !is_first_delivery {
            state.waits = Some(join(state.waits, wait));
        }

        match kind {
            UnfinishedKind::Failed => state.count_failure(id, wait),
            UnfinishedKind::Held => {
                state.holds = Some(join(state.holds, wait));
                if state.held.len() < MAX_IDS {
                    state.held.insert(id);
                }
            }
            // Don't let these replace the cause of a failure or a hold.
            UnfinishedKind::Delayed | UnfinishedKind::Released => {
                if !state.failed_at.is_empty() || state.holds.is_some() {
                    return;
                }
            }
        }
        state.cause = message.cause;
    }

    pub(crate) fn get(&self, handler: &str, now: Timestamp) -> Results {
        let mut state = self.0.lock();
        let now = state.second_of(now);
        state.forget_expired(now);
        state.drop_old_seconds(now);

        let successes = state.seconds.iter().filter(|it| it.succeeded > 0);
        let pair = |(id, at): (&u32, &u64)| (*id, *at);
        Results {
            handler: handler.to_owned(),
            version: state.version.clone(),
            successes: successes.map(|it| (it.at, it.succeeded)).collect(),
            failed: state.seconds.iter().map(|it| it.failed).sum(),
            failed_sample: state.failed_at.iter().take(SAMPLE_SIZE).map(pair).collect(),
            retried_sample: state.retried_at.iter().map(pair).collect(),
            waits: state.waits,
            holds: state.holds,
            cause: state.cause.clone(),
        }
    }
}

impl State {
    fn is_of_version(&self, version: &dyn Version) -> bool {
        self.version == version.digest() && self.values_hash == version.values_hash()
    }

    /// Callers read the clock before they get the lock, so a later result may have overtaken them.
    fn second_of(&self, time: Timestamp) -> u64 {
        let at = seconds(time);
        let latest = self.seconds.back().map(|it| it.at);
        latest.filter(|it| (at..=at + MAX_LATENESS_SECONDS).contains(it)).unwrap_or(at)
    }

    fn count(&mut self, result: Second) {
        match self.seconds.back_mut() {
            Some(last) if last.at == result.at => {
                last.succeeded += result.succeeded;
                last.failed += result.failed;
            }
            Some(_) | None => {
                // If the clock was set back, later seconds would never become old.
                self.seconds.retain(|second| second.at < result.at);
                self.drop_old_seconds(result.at);
                self.seconds.push_back(result);
            }
        }
    }

    fn count_failure(&mut self, id: u32, wait: Streak) {
        self.uncount(id);
        self.retried_at.remove(&id);
        self.count(Second { at: wait.since, succeeded: 0, failed: 1 });
        insert_if_low(&mut self.failed_at, (id, wait.since), MAX_IDS);

        let linger = if wait.has_rejection { REJECTION_SECONDS } else { FORGET_AFTER_SECONDS };
        self.expires_at = self.expires_at.max(wait.until + linger);
    }

    /// Removes a message's earlier failure from the counts.
    fn uncount(&mut self, id: u32) {
        if let Some(at) = self.failed_at.remove(&id)
            && let Some(second) = self.seconds.iter_mut().find(|it| it.at == at && it.failed > 0)
        {
            second.failed -= 1;
        }
    }

    fn drop_old_seconds(&mut self, now: u64) {
        let size = |second: &Second| second.succeeded + second.failed;
        self.seconds.retain(|second| size(second) > 0);

        let mut messages: u64 = self.seconds.iter().map(size).sum();
        while let Some(oldest) = self.seconds.front()
            && !is_in_window(oldest.at, now)
            && messages - size(oldest) >= MIN_MESSAGES
        {
            messages -= size(oldest);
            self.seconds.pop_front();
        }

        let kept = self.seconds.front().map_or(now, |it| it.at)..=now;
        self.failed_at.retain(|_, at| kept.contains(at));
        self.retried_at.retain(|_, at| kept.contains(at));
    }

    fn forget_expired(&mut self, now: u64) {
        if self.expires_at < now {
            self.seconds.iter_mut().for_each(|second| second.failed = 0);
            self.failed_at.clear();
        }
        // The waits may go on at another host, which needs to know when they began.
        self.waits.take_if(|it| it.until + REJECTION_SECONDS < now);
        if self.holds.is_some_and(|it| it.until + FORGET_AFTER_SECONDS < now) {
            self.end_holds();
        }
    }

    fn end_holds(&mut self) {
        self.holds = None;
        self.held.clear();
    }
}

pub(crate) fn seconds(time: Timestamp) -> u64 {
    time.0 / 1_000
}

/// The same on all hosts.
fn hash(message_id: &str) -> u32 {
    (BuildHasherDefault::<DefaultHasher>::default().hash_one(message_id) >> 32) as u32
}

/// Adds a message, and keeps only the `max` lowest ids.
fn insert_if_low(times: &mut BTreeMap<u32, u64>, (id, at): (u32, u64), max: usize) {
    times.insert(id, at);
    if times.len() > max {
        times.pop_last();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_result_keeps_the_later_ones_unless_the_clock_was_set_back() {
        for (late, expected) in [(99, vec![(100, 2)]), (40, vec![(40, 1)])] {
            let results = RecentResults::default();

            results.record_success("a", true, Timestamp(100_000));
            results.record_success("b", true, Timestamp(late * 1_000));

            let successes = results.get("handler", Timestamp(100_000)).successes;
            assert_eq!(Vec::from_iter(successes), expected);
        }
    }
}

//! Judges the health of a *binding*, one handler of a subscription, by the results of its recent
//! messages.
//!
//! - It is *failing* if most of them have failed. A message counts once, with its latest result, so
//!   the retries of a bad message don't outweigh good ones.
//! - It is *stalled* if messages have waited a minute for their retries, and none has succeeded
//!   meanwhile. This finds an outage even if few messages fail, as in a queue with one ordering
//!   key.
//!
//! Only an acknowledgement is a success. A rejection ends a message's retries too, but it doesn't
//! show that the handler works again. So if a stalled binding rejects a message, the binding counts
//! as failing from then on.

use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::Mono;
use pumphouse_contract::ports::Condition;

use super::streak::{FORGET_AFTER, Streak};

/// The recent messages are those of this period.
const WINDOW_SECONDS: u64 = 60;
/// If that period has fewer messages than this, older messages are added to reach this number.
const MIN_MESSAGES: u64 = 10;
/// A binding counts as failing only if at least this many recent messages have failed.
const MIN_FAILED: u64 = 5;
/// How many failed messages are remembered by id, so that their retries count only once. For
/// further messages, each failed retry counts.
const MAX_FAILED_IDS: usize = 1024;
/// How long failures are reported after the last rejection. They must expire eventually, because
/// the source may be empty by then, so that no success could end them.
const REPORT_REJECTIONS_FOR: Duration = Duration::from_hours(1);

/// A delivery that didn't end in a confirmed acknowledgement. If the handler has deferred the
/// message and has chosen the delay, that is deliberate, and isn't a failure.
pub(crate) struct Failure<'a> {
    pub(crate) message_id: &'a str,
    /// Whether later messages wait for this one, because of its ordering key.
    pub(crate) blocks_others: bool,
    /// Whether the message counts as failed. False if it only went back to its source without an
    /// answer, as at a pause. Such a message can't make the binding *failing*, but its wait still
    /// counts towards a stall.
    pub(crate) is_counted: bool,
    /// The time until the next delivery. `None` if the message was rejected.
    pub(crate) retry_in: Option<Duration>,
    pub(crate) cause: String,
}

#[derive(Debug, Default)]
pub(crate) struct RecentResults(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The seconds that have results, oldest first.
    seconds: VecDeque<Second>,
    failures: Option<Box<Failures>>,
    hasher: RandomState,
}

/// The results of the messages in one second.
#[derive(Debug)]
struct Second {
    /// In seconds of the monotonic clock.
    at: u64,
    succeeded: u64,
    failed: u64,
}

#[derive(Debug)]
struct Failures {
    /// The version that has failed.
    digest: String,
    expires_at: Mono,
    last_cause: String,
    /// Maps the hash of each failed message's id to the second in which its failure is counted. A
    /// later result of the same message takes the failure out of that second again.
    counted_at: HashMap<u64, u64>,
    /// The retries since the last success.
    streak: Option<Streak>,
    /// Set if all retries in `streak` belong to one message, and that message blocks no others. It
    /// is the hash of that message's id. A single bad message among good ones isn't a stall.
    only_message: Option<u64>,
    /// If a message was rejected during a stall, how long the stall had lasted. It is kept after
    /// the streak has expired, so that the binding doesn't look healthy just because its messages
    /// are gone.
    stall_before_rejection: Option<Duration>,
}

impl RecentResults {
    pub(crate) fn record_success(&self, message_id: &str, now: Mono) {
        let mut state = self.0.lock();
        if let Some(failures) = &mut state.failures {
            (failures.streak, failures.stall_before_rejection) = (None, None);
            let id = state.hasher.hash_one(message_id);
            state.uncount(id);
        }
        state.count(Second { at: now.0.as_secs(), succeeded: 1, failed: 0 });
    }

    /// `digest` is that of the handler's current version.
    pub(crate) fn record_failure(&self, failure: Failure<'_>, digest: &str, now: Mono) {
        let mut state = self.0.lock();
        state.forget_outdated(digest, now);

        let (id, at) = (state.hasher.hash_one(failure.message_id), now.0.as_secs());
        if failure.is_counted {
            state.uncount(id);
            state.count(Second { at, succeeded: 0, failed: 1 });
        }

        let stalled_for = state.stalled_for(now);
        let failures = state.failures.get_or_insert_with(|| Box::new(Failures::new(digest, now)));
        if failure.is_counted && failures.counted_at.len() < MAX_FAILED_IDS {
            failures.counted_at.insert(id, at);
        }
        failures.last_cause = failure.cause;

        let expires_at = if let Some(delay) = failure.retry_in {
            let earlier = failures.streak.filter(|streak| !streak.has_expired(now));
            let is_alone = earlier.is_none() || failures.only_message == Some(id);
            failures.only_message = (is_alone && !failure.blocks_others).then_some(id);
            failures.streak = Some(Streak::extend(earlier, now, now.plus(delay)));
            now.plus(delay).plus(FORGET_AFTER)
        } else {
            failures.stall_before_rejection = stalled_for;
            now.plus(REPORT_REJECTIONS_FOR)
        };
        failures.expires_at = failures.expires_at.max(expires_at);
    }

    /// Returns the binding's condition, and a text for the status. `None` if the binding is
    /// healthy. `digest` is that of the handler's current version.
    pub(crate) fn problem(&self, digest: &str, now: Mono) -> Option<(Condition, String)> {
        let mut state = self.0.lock();
        state.forget_outdated(digest, now);
        state.drop_old_seconds(now.0.as_secs());

        let Failures { last_cause: cause, stall_before_rejection, .. } =
            state.failures.as_deref()?;
        let (succeeded, failed) = state.totals();
        if failed >= MIN_FAILED && failed > succeeded {
            let all = succeeded + failed;
            let text = format!("{failed} of the last {all} messages failed; last cause: {cause}");
            return Some((Condition::Failing, text));
        }

        let seconds = state.stalled_for(now)?.as_secs();
        let text = format!("messages were retried for {seconds} s without a success");
        let has_rejected = stall_before_rejection.is_some();
        let condition = if has_rejected { Condition::Failing } else { Condition::Stalled };
        Some((condition, format!("{text}; last cause: {cause}")))
    }
}

impl State {
    fn count(&mut self, result: Second) {
        match self.seconds.back_mut() {
            Some(last) if last.at == result.at => {
                last.succeeded += result.succeeded;
                last.failed += result.failed;
            }
            Some(_) | None => {
                self.drop_old_seconds(result.at);
                self.seconds.push_back(result);
            }
        }
    }

    /// Removes a message's earlier failure from the counts.
    fn uncount(&mut self, id: u64) {
        if let Some(at) = self.failures.as_mut().and_then(|it| it.counted_at.remove(&id))
            && let Some(second) = self.seconds.iter_mut().find(|it| it.at == at && it.failed > 0)
        {
            second.failed -= 1;
        }
    }

    /// How many recent messages have succeeded, and how many have failed.
    fn totals(&self) -> (u64, u64) {
        let sum = |count: fn(&Second) -> u64| self.seconds.iter().map(count).sum();
        (sum(|it| it.succeeded), sum(|it| it.failed))
    }

    fn drop_old_seconds(&mut self, now: u64) {
        let size = |second: &Second| second.succeeded + second.failed;
        self.seconds.retain(|second| size(second) > 0);

        let mut messages: u64 = self.seconds.iter().map(size).sum();
        while let Some(oldest) = self.seconds.front()
            && oldest.at + WINDOW_SECONDS <= now
            && messages - size(oldest) >= MIN_MESSAGES
        {
            messages -= size(oldest);
            self.seconds.pop_front();
        }

        if let Some((failures, oldest)) = self.failures.as_mut().zip(self.seconds.front()) {
            failures.counted_at.retain(|_, at| *at >= oldest.at);
        }
    }

    /// Forgets the failures if they have expired, or belong to another version.
    fn forget_outdated(&mut self, digest: &str, now: Mono) {
        if self.failures.take_if(|it| it.digest != digest || it.expires_at < now).is_some() {
            self.seconds.iter_mut().for_each(|second| second.failed = 0);
        }
    }

    fn stalled_for(&self, now: Mono) -> Option<Duration> {
        let failures = self.failures.as_ref()?;
        let is_one_bad_message =
            failures.only_message.is_some() && self.seconds.iter().any(|it| it.succeeded > 0);

        let streak = if is_one_bad_message { None } else { failures.streak };
        streak.and_then(|streak| streak.stalled_for(now)).max(failures.stall_before_rejection)
    }
}

impl Failures {
    fn new(digest: &str, now: Mono) -> Self {
        Self {
            digest: digest.to_owned(),
            expires_at: now,
            last_cause: String::new(),
            counted_at: HashMap::new(),
            streak: None,
            only_message: None,
            stall_before_rejection: None,
        }
    }
}

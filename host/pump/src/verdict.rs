//! Judges whether a handler's messages get done, from the [`Results`] of all hosts.
//!
//! - The handler is *failing* if most recent messages have failed. A message counts once, with its
//!   latest result, so the retries of a bad message don't outweigh good ones.
//! - It is *stalled* if messages have waited for a minute, and none has succeeded meanwhile. This
//!   finds an outage even if few messages fail, as in a queue with one ordering key.

use std::collections::BTreeMap;

use pumphouse_contract::health::{Results, Streak};

/// The recent messages are those of this period.
const WINDOW_SECONDS: u64 = 60;
/// If that period has fewer messages than this, older messages are added to reach this number.
pub(crate) const MIN_MESSAGES: u64 = 10;
/// The number of failed messages that a host names to the others.
pub(crate) const SAMPLE_SIZE: usize = 32;
/// Forget a message if it hasn't come back this long after it was due.
pub(crate) const FORGET_AFTER_SECONDS: u64 = 60;
/// How long failures are reported after the last rejection. They must expire eventually, because
/// the source may be empty by then, so that no success could end them.
pub(crate) const REJECTION_SECONDS: u64 = 3_600;

/// A handler counts as failing only if at least this many recent messages have failed.
const MIN_FAILED: u64 = 5;
/// A minority of failed messages needs attention if it has this size and share, and is this recent.
const MIN_MINORITY: u64 = 3;
const MIN_MINORITY_PERCENT: u64 = 1;
const MINORITY_SECONDS: u64 = 300;
pub(crate) const STALLED_AFTER_SECONDS: u64 = 60;

/// Each text says what has happened, and its last cause.
pub(crate) enum Verdict {
    Failing(String),
    Stalled(String),
    /// Most messages get done, but too many don't.
    SomeFail(String),
    Done,
}

pub(crate) fn judge(hosts: &[&Results], now: u64) -> Verdict {
    let (succeeded, failed) = count_recent(hosts, now);
    let all = succeeded + failed;
    let share = format!("{failed} of the last {all} messages failed");
    let latest = hosts.iter().filter(|it| it.has_unfinished()).max_by_key(|it| last_failure(it));
    let Some(latest) = latest else { return Verdict::Done };
    let explain = |text: &str, host: &Results| format!("{text}; last cause: {}", host.cause);

    if failed >= MIN_FAILED && failed > succeeded {
        return Verdict::Failing(explain(&share, latest));
    }
    if let Some(host) = find_failing_host(hosts, now) {
        return Verdict::Failing(explain("all recent messages failed on one host", host));
    }

    if let Some(seconds) = stalled_for(hosts, now) {
        let text = format!("messages have waited for {seconds} s without a success");
        return Verdict::Stalled(explain(&text, latest));
    }
    // A hold stops all messages, so the few that succeed between two holds don't excuse it.
    if let Some((seconds, host)) = hosts.iter().find_map(|it| Some((length(it.holds?, now)?, it))) {
        let text = format!("messages have asked for holds for {seconds} s, and none got done");
        return Verdict::Stalled(explain(&text, host));
    }

    let is_recent = last_failure(latest).is_some_and(|at| at + MINORITY_SECONDS > now);
    if is_recent && failed >= MIN_MINORITY && failed * 100 >= all * MIN_MINORITY_PERCENT {
        return Verdict::SomeFail(explain(&share, latest));
    }
    Verdict::Done
}

/// Whether several messages have failed, or one has failed or waited in the last minute. A single
/// bad message must not keep a quiet subscription unready for longer.
pub(crate) fn has_tried(hosts: &[&Results], now: u64) -> bool {
    let last_try = |it: &&Results| last_failure(it).max(it.waits.map(|waits| waits.until));
    count_recent(hosts, now).1 > 1
        || hosts.iter().filter_map(last_try).any(|at| is_in_window(at, now))
}

/// Joins two series of waits. If the earlier one was over when the later began, only that remains.
pub(crate) fn join(earlier: Option<Streak>, later: Streak) -> Streak {
    let Some(earlier) = earlier.filter(|it| later.since <= end(*it)) else { return later };
    Streak {
        since: earlier.since,
        until: earlier.until.max(later.until),
        only_message: earlier.only_message.filter(|id| later.only_message == Some(*id)),
        has_rejection: earlier.has_rejection || later.has_rejection,
    }
}

pub(crate) fn is_in_window(at: u64, now: u64) -> bool {
    at + WINDOW_SECONDS > now
}

/// How many recent messages have succeeded, and how many have failed.
fn count_recent(hosts: &[&Results], now: u64) -> (u64, u64) {
    let mut seconds = BTreeMap::<u64, (f64, f64)>::new();
    for &(at, count) in hosts.iter().flat_map(|it| &it.successes) {
        seconds.entry(at).or_default().0 += count as f64;
    }
    for (at, count) in failed_messages(hosts) {
        seconds.entry(at).or_default().1 += count;
    }

    let (mut succeeded, mut failed) = (0.0, 0.0);
    for (at, second) in seconds.into_iter().rev() {
        // An old second may have a whole burst, of which only the missing messages count.
        let missing = MIN_MESSAGES as f64 - succeeded - failed;
        let share = if is_in_window(at, now) { 1.0 } else { missing / (second.0 + second.1) };
        if share <= 0.0 {
            break;
        }
        succeeded += second.0 * share.min(1.0);
        failed += second.1 * share.min(1.0);
    }
    (f64::round(succeeded) as u64, f64::round(failed) as u64)
}

/// The messages whose latest result on any host is a failure. Returns the time of each message in
/// the sample, and the number of messages that it stands for.
fn failed_messages(hosts: &[&Results]) -> Vec<(u64, f64)> {
    let mut failures = BTreeMap::<u32, Vec<u64>>::new();
    for &(id, at) in hosts.iter().flat_map(|it| &it.failed_sample) {
        failures.entry(id).or_default().push(at);
    }
    // Only for the lowest ids do we know the failures of all hosts.
    let sample = Vec::from_iter(failures.into_iter().take(SAMPLE_SIZE));
    let sampled: usize = sample.iter().map(|(_, times)| times.len()).sum();
    let weight = hosts.iter().map(|it| it.failed).sum::<u64>() as f64 / sampled as f64;

    let still_failed = sample.into_iter().filter_map(|(id, times)| {
        let at = times.into_iter().max()?;
        let mut retried = hosts.iter().flat_map(|it| &it.retried_sample);
        retried.all(|success| success.0 != id || success.1 < at).then_some((at, weight))
    });
    still_failed.collect()
}

/// A host that fails every message while another handles them, for example behind a firewall.
fn find_failing_host<'a>(hosts: &[&'a Results], now: u64) -> Option<&'a Results> {
    let succeeds = |it: &Results| it.last_success().is_some_and(|at| is_in_window(at, now));
    let failures =
        |it: &Results| it.failed_sample.iter().filter(|it| is_in_window(it.1, now)).count();
    let failing = hosts.iter().find(|it| !succeeds(it) && failures(it) as u64 >= MIN_FAILED);
    if hosts.iter().any(|it| succeeds(it)) { failing.copied() } else { None }
}

/// How long messages have waited on all hosts together since the last success, if that is too long.
fn stalled_for(hosts: &[&Results], now: u64) -> Option<u64> {
    let last_success = hosts.iter().filter_map(|it| it.last_success()).max();
    let streaks = hosts.iter().filter_map(|it| it.waits);
    let mut streaks = Vec::from_iter(streaks.filter(|it| Some(it.since) >= last_success));
    streaks.sort_by_key(|it| it.since);

    let streak = streaks.into_iter().reduce(|earlier, later| join(Some(earlier), later))?;
    let is_one_bad_message = streak.only_message.is_some() && last_success.is_some();
    if is_one_bad_message { None } else { length(streak, now) }
}

/// How long a streak has lasted, if it goes on and is a stall.
fn length(streak: Streak, now: u64) -> Option<u64> {
    let seconds = now.min(streak.until).saturating_sub(streak.since);
    (seconds >= STALLED_AFTER_SECONDS && now <= end(streak)).then_some(seconds)
}

/// When a streak is over, unless another wait follows. A rejection doesn't show that the handler
/// works again, so a stall outlasts the messages that it has killed.
fn end(streak: Streak) -> u64 {
    let is_stall = streak.until >= streak.since + STALLED_AFTER_SECONDS;
    let linger =
        if is_stall && streak.has_rejection { REJECTION_SECONDS } else { FORGET_AFTER_SECONDS };
    streak.until + linger
}

fn last_failure(host: &Results) -> Option<u64> {
    host.failed_sample.iter().map(|(_, at)| *at).max()
}

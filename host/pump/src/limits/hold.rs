//! *Holds*: a handler can ask its subscription to start no calls for a limited time, for example
//! because a service is overloaded. This file keeps the current hold, and notices if holds keep
//! following each other while no message is handled.

use std::time::Duration;

use pumphouse_contract::Mono;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::record::streak::Streak;

/// Whether a subscription is held.
#[derive(Default)]
pub(crate) struct Hold(watch::Sender<Option<Latest>>);

/// The latest hold. It may be over.
#[derive(Clone, Copy)]
struct Latest {
    until: Instant,
    /// The unbroken series of holds since the last handled message.
    streak: Streak,
    /// The subscription's total of handled messages when this hold was requested. If the total has
    /// changed since, the streak is over.
    handled: u64,
}

impl Hold {
    /// Starts a hold, or makes the current one longer. `handled` counts the subscription's handled
    /// messages.
    pub(crate) fn extend(&self, time: Duration, handled: u64, now: Mono) {
        let start = Instant::now();

        self.0.send_modify(|latest| {
            let until = latest.map_or(start, |latest| latest.until).max(start + time);
            let end = now.plus(until - start);

            let earlier = latest.and_then(|latest| latest.streak_at(handled));
            let streak = Streak::extend(earlier, now, end);
            *latest = Some(Latest { until, streak, handled });
        });
    }

    pub(crate) fn end(&self) {
        self.0.send_replace(None);
    }

    pub(crate) fn is_active(&self) -> bool {
        self.active_until().is_some()
    }

    /// Waits until no hold is active. Cancel-safe.
    pub(crate) async fn wait_until_over(&self) {
        let mut latest = self.0.subscribe();
        while let Some(until) = self.active_until() {
            let _ = timeout_at(until, latest.changed()).await;
        }
    }

    /// A text for the status, if holds have lasted a minute or more while no message was handled.
    pub(crate) fn problem(&self, handled: u64, now: Mono) -> Option<String> {
        let streak = (*self.0.borrow())?.streak_at(handled)?;

        let seconds = streak.stalled_for(now)?.as_secs();
        Some(format!(
            "the handler has held the subscription for {seconds} s without handling a message; `pumphouse resume` ends a hold"
        ))
    }

    fn active_until(&self) -> Option<Instant> {
        let until = (*self.0.borrow())?.until;
        (until > Instant::now()).then_some(until)
    }
}

impl Latest {
    /// The streak, unless a handled message has ended it.
    fn streak_at(self, handled: u64) -> Option<Streak> {
        (self.handled == handled).then_some(self.streak)
    }
}

//! The state of a subscription that outlasts a reload of the configuration.
//!
//! A reload retires the subscription's pump, and starts a new one. Until the old pump has finished
//! its messages, both pumps share this state.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use pumphouse_contract::health::Results;
use pumphouse_contract::outcome::Counts;

use crate::lanes::Lanes;
use crate::limits::concurrency::SharedFinder;
use crate::limits::hold::Hold;
use crate::limits::shared::SharedLimit;
use crate::progress::Progress;
use crate::record::activity::ActivityRecorder;
use crate::record::oldest::OldestUnfinished;
use crate::record::removals::Removals;

#[derive(Default)]
pub(crate) struct Carryover {
    /// Whether a handler has asked to start no calls for a while.
    pub(crate) hold: Hold,
    pub(crate) removals: Removals,
    pub(crate) finder: SharedFinder,
    /// What the other hosts have last reported.
    pub(crate) other_results: Mutex<Vec<Results>>,
    pub(crate) oldest_unfinished: OldestUnfinished,
    /// One queue of waiting messages for each ordering key.
    pub(crate) lanes: Lanes,
    /// The messages in progress of each retired pump. There can be several such pumps, because a
    /// long call can outlast several reloads.
    retired: Mutex<Vec<Weak<Progress>>>,
    /// The counts and errors of each handler. Handlers that a reload has removed stay, so that the
    /// totals never decrease.
    activities: Mutex<BTreeMap<Arc<str>, Arc<ActivityRecorder>>>,
    /// The limit on the concurrent calls of each handler. It is the lowest of the subscription's
    /// limit, the handler's own, and its database's `max_connections`.
    call_limits: Mutex<BTreeMap<Arc<str>, Arc<SharedLimit>>>,
}

impl Carryover {
    pub(crate) fn add_retired(&self, progress: &Arc<Progress>) {
        let mut retired = self.retired.lock();
        retired.retain(|earlier| earlier.strong_count() > 0);
        retired.push(Arc::downgrade(progress));
    }

    /// The number of messages that replaced pumps still have.
    pub(crate) fn retired_in_flight(&self) -> usize {
        self.retired.lock().iter().filter_map(Weak::upgrade).map(|it| it.in_flight()).sum()
    }

    pub(crate) fn activity_of(&self, handler: &Arc<str>) -> Arc<ActivityRecorder> {
        self.activities.lock().entry(handler.clone()).or_default().clone()
    }

    /// Sets the limit on this handler's concurrent calls to `max`, and returns it.
    pub(crate) fn call_limit_of(&self, handler: &Arc<str>, max: usize) -> Arc<SharedLimit> {
        let mut limits = self.call_limits.lock();
        let limit = limits.entry(handler.clone()).or_insert_with(|| SharedLimit::new(max).into());
        limit.set_max(max);
        limit.clone()
    }

    /// The outcomes of all handlers together.
    pub(crate) fn totals(&self) -> Counts {
        let mut totals = Counts::default();
        self.activities.lock().values().for_each(|activity| totals.add(&activity.counts()));
        totals
    }

    /// Returns each handler's outcomes since the last call of this function. Omits handlers that
    /// have none.
    pub(crate) fn take_counts(&self) -> Vec<(Arc<str>, Counts)> {
        let activities = self.activities.lock();
        let all = activities.iter().map(|(handler, it)| (handler.clone(), it.take_counts()));
        all.filter(|(_, counts)| counts.total() > 0).collect()
    }
}

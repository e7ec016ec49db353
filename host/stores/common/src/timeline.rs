//! The last hour of all hosts, minute by minute, for charts.
//!
//! Minutes are numbered from 1970, by the store's clock. A *series* is a named sequence of rows,
//! one for each minute. The depth of a source includes its messages in progress.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use pumphouse_contract::Timestamp;
use pumphouse_contract::outcome::Counts;
use pumphouse_contract::store::StoreResult;

/// The number of minutes in a chart. The store removes older ones.
pub const MINUTES: i64 = 60;

/// The most deployments that [`Timeline::deployments`] returns.
pub const MAX_DEPLOYMENTS: i64 = 5_000;

const MILLIS_PER_MINUTE: u64 = 60_000;

/// The minute that contains this time.
#[must_use]
pub fn minute_of(time: Timestamp) -> i64 {
    (time.0 / MILLIS_PER_MINUTE).cast_signed()
}

/// The time at which this minute begins.
#[must_use]
pub fn start_of(minute: i64) -> Timestamp {
    Timestamp(u64::try_from(minute).unwrap_or(0).saturating_mul(MILLIS_PER_MINUTE))
}

/// The outcomes in one minute, and the messages in the sources at its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Figures {
    /// The outcomes.
    pub counts: Counts,
    /// The messages in sources that all hosts read. `None` if none was measured.
    pub shared_depth: Option<u64>,
    /// The messages in embedded sources. Each host has its own.
    pub embedded_depth: Option<u64>,
    /// How many of those messages were in progress.
    pub in_flight: u64,
}

impl Figures {
    /// The messages in all sources. `None` if none was measured.
    #[must_use]
    pub fn depth(&self) -> Option<u64> {
        add_known(self.shared_depth, self.embedded_depth)
    }

    /// The messages that weren't in progress.
    #[must_use]
    pub fn waiting(&self) -> Option<u64> {
        self.depth().map(|depth| depth.saturating_sub(self.in_flight))
    }

    /// Adds the figures of another subscription of the same host.
    pub fn add_subscription(&mut self, other: &Self) {
        self.counts.add(&other.counts);
        self.shared_depth = add_known(self.shared_depth, other.shared_depth);
        self.embedded_depth = add_known(self.embedded_depth, other.embedded_depth);
        self.in_flight += other.in_flight;
    }

    /// Adds another host's figures for the same subscriptions. Both hosts have measured the same
    /// shared sources, so `shared_depth` becomes the maximum instead of the sum.
    pub fn add_host(&mut self, other: &Self) {
        self.add_subscription(&Self { shared_depth: None, ..*other });
        self.shared_depth = self.shared_depth.max(other.shared_depth);
    }
}

fn add_known(a: Option<u64>, b: Option<u64>) -> Option<u64> {
    a.into_iter().chain(b).reduce(u64::saturating_add)
}

/// One minute of one series.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MinuteRow {
    /// The minute.
    pub minute: i64,
    /// Names a subscription, or the total of several.
    pub series: String,
    /// The outcomes and the depths in that minute.
    pub figures: Figures,
}

/// The arguments of [`Timeline::sum`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SumQuery {
    /// The names of the series to return. No name may appear twice.
    pub series: Vec<String>,
    /// The minutes to return.
    pub minutes: RangeInclusive<i64>,
    /// The id of the host that asks.
    pub host: i64,
    /// The first minute whose rows the asking host has not yet seen confirmed by the store. The sum
    /// omits that host's rows from this minute on, and the host adds them from its memory. So they
    /// count exactly once, whether or not the store already has them.
    pub unconfirmed_from: i64,
}

/// A change of a handler's version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeploymentRow {
    /// The minute in which the first host reported it.
    pub minute: i64,
    /// The handler's full name.
    pub handler: String,
    /// The digest of the new version.
    pub digest: String,
}

/// Remembers the last [`MINUTES`] minutes.
pub trait Timeline: Send + Sync {
    /// Adds a host's rows, and removes expired ones. Returns the store's time, even if `rows` is
    /// empty. `host` is a random id that the host chooses at each start. Existing rows don't
    /// change, so the call is safe to repeat after an error.
    fn add(&self, host: i64, rows: Vec<MinuteRow>) -> StoreResult<'_, Timestamp>;

    /// Adds up the rows of all hosts like [`Figures::add_host`]. The result isn't sorted.
    fn sum(&self, query: SumQuery) -> StoreResult<'_, Vec<MinuteRow>>;

    /// Reports the versions that a host has begun to run, as digests by handler. If a digest
    /// differs from the last one that any host reported for the handler, the store records a
    /// deployment.
    fn report_versions(&self, digests: BTreeMap<String, String>) -> StoreResult<'_, ()>;

    /// The latest deployments of one tenant or of all, newest first.
    fn deployments(&self, tenant: Option<String>) -> StoreResult<'_, Vec<DeploymentRow>>;
}

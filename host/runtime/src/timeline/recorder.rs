//! Keeps the counts of the running minute, and the ended minutes that the store hasn't confirmed
//! yet.
//!
//! Each subscription has a series. Each tenant's total and the host's total have one too, so that a
//! request for a chart needn't add up the rows of all subscriptions.

use std::collections::{BTreeMap, BTreeSet};

use pumphouse_contract::Timestamp;
use pumphouse_contract::names::{ALL_TENANTS, tenant_of};
use pumphouse_contract::outcome::Counts;
use pumphouse_store::timeline::{Figures, MinuteRow, minute_of};
use tokio::time::Instant;

/// How many minutes are kept while the store fails.
const MAX_UNCONFIRMED: usize = 5;

/// The name of the series with the total of all tenants. A running host writes a row of this series
/// even for an idle minute, so that a chart can tell an idle minute from one in which no host ran.
pub(super) const ALL: &str = "";

/// The series of a tenant's total, or of all tenants.
pub(super) fn total_series(tenant: Option<&str>) -> String {
    tenant.map_or_else(|| ALL.to_owned(), |tenant| format!("{tenant}/"))
}

/// Identifies a subscription's series. The key includes the tenant: if a reload gives the
/// subscription's name to another tenant, the new tenant must not see the old tenant's rows.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SubscriptionKey {
    tenant: String,
    name: String,
}

impl SubscriptionKey {
    pub(super) fn new(handler: &str, name: &str) -> Self {
        Self { tenant: tenant_of(handler).to_owned(), name: name.to_owned() }
    }

    pub(super) fn series(&self) -> String {
        format!("{}/{}", self.tenant, self.name)
    }
}

/// The sources whose brokers report a depth. The depth is `None` if its measurement failed.
pub(super) type Sources = Vec<(SubscriptionKey, Figures)>;

/// The store's last reported time, plus the time that has passed on this host since.
struct StoreClock {
    time: Timestamp,
    received_at: Instant,
}

impl StoreClock {
    fn minute(&self) -> i64 {
        let elapsed = self.received_at.elapsed().as_millis().try_into().unwrap_or(u64::MAX);
        minute_of(Timestamp(self.time.0.saturating_add(elapsed)))
    }
}

/// What a host has in memory.
pub(super) struct Snapshot {
    pub(super) running_minute: i64,
    /// The first minute that the store hasn't confirmed.
    pub(super) unconfirmed_from: i64,
    /// The rows from `unconfirmed_from` on. Ended minutes omit idle series, but the running minute
    /// has them.
    pub(super) rows: Vec<MinuteRow>,
}

#[derive(Default)]
pub(super) struct Recorder {
    /// `None` until the store has answered.
    clock: Option<StoreClock>,
    running_minute: i64,
    counts: BTreeMap<SubscriptionKey, Counts>,
    /// The rows of each ended minute.
    unconfirmed: BTreeMap<i64, Vec<MinuteRow>>,
}

impl Recorder {
    pub(super) fn count(&mut self, key: SubscriptionKey, counts: &Counts) {
        self.counts.entry(key).or_default().add(counts);
    }

    pub(super) fn erase_tenant(&mut self, tenant: &str) {
        self.counts.retain(|key, _| key.tenant != tenant);
        for rows in self.unconfirmed.values_mut() {
            rows.retain(|row| tenant_of(&row.series) != tenant);
        }
    }

    pub(super) fn is_minute_over(&self) -> bool {
        self.next_minute().is_some()
    }

    /// The minute to start, if the running one is over. An answer of the store can set `clock` back
    /// a little, into the previous minute. The running minute then continues, because the rows of
    /// an ended minute can't change.
    fn next_minute(&self) -> Option<i64> {
        let minute = self.clock.as_ref()?.minute();
        (minute != self.running_minute && minute + 1 != self.running_minute).then_some(minute)
    }

    /// Does nothing unless the running minute is over.
    pub(super) fn start_next_minute(&mut self, sources: &Sources) {
        let Some(next) = self.next_minute() else { return };
        self.end_minute(sources);

        // If the store's clock was set back, the later minutes haven't happened yet.
        self.unconfirmed.retain(|minute, _| *minute < next);
        self.running_minute = next;
    }

    /// Ends the running minute early, because the host stops. The rows get no depths. If the host
    /// restarts within the minute, it writes more rows for that minute under a new id, and charts
    /// add up both sets. With depths in both, the messages in its embedded queues would count
    /// twice.
    pub(super) fn finish(&mut self) {
        if self.clock.is_some() && !self.counts.is_empty() {
            self.end_minute(&Sources::new());
        }
    }

    fn end_minute(&mut self, sources: &Sources) {
        let is_idle = |it: &Figures| it.counts.total() == 0 && it.depth() == Some(0);
        let mut rows = self.running_rows(sources, None);
        rows.retain(|row| row.series == ALL || !is_idle(&row.figures));
        self.counts.clear();

        self.unconfirmed.insert(self.running_minute, rows);
        if self.unconfirmed.len() > MAX_UNCONFIRMED {
            self.unconfirmed.pop_first();
        }
    }

    fn running_rows(&self, sources: &Sources, tenant: Option<&str>) -> Vec<MinuteRow> {
        let counts = self.counts.iter().filter(|(key, _)| tenant.is_none_or(|it| it == key.tenant));
        let counts = counts.map(|(key, &counts)| (key, Figures { counts, ..Figures::default() }));

        let mut by_series = BTreeMap::from([(ALL.to_owned(), Figures::default())]);
        for (key, figures) in counts.chain(sources.iter().map(|(key, figures)| (key, *figures))) {
            for series in [key.series(), total_series(Some(&key.tenant))] {
                by_series.entry(series).or_default().add_subscription(&figures);
            }
            // A message that a shared subscription has moved counts when its tenant handles it.
            let handled = if key.tenant == ALL_TENANTS { 0 } else { figures.counts.handled };
            let figures = Figures { counts: Counts { handled, ..figures.counts }, ..figures };
            by_series.entry(total_series(None)).or_default().add_subscription(&figures);
        }

        let minute = self.running_minute;
        by_series
            .into_iter()
            .map(|(series, figures)| MinuteRow { minute, series, figures })
            .collect()
    }

    /// `None` if no write is needed. The first write has no rows, and only asks the store for its
    /// time.
    pub(super) fn rows_to_write(&self) -> Option<Vec<MinuteRow>> {
        let is_needed = self.clock.is_none() || !self.unconfirmed.is_empty();
        is_needed.then(|| self.unconfirmed.values().flatten().cloned().collect())
    }

    /// Records that the store has these minutes, and has answered with its time.
    pub(super) fn confirm(&mut self, minutes: &BTreeSet<i64>, time: Timestamp) {
        self.unconfirmed.retain(|minute, _| !minutes.contains(minute));
        if self.clock.is_none() {
            self.running_minute = minute_of(time);
        }
        self.clock = Some(StoreClock { time, received_at: Instant::now() });
    }

    /// Drops the counts while the store's time is unknown. Otherwise a host that starts during an
    /// outage of the store would put the whole outage into one minute.
    pub(super) fn drop_undated_counts(&mut self) {
        if self.clock.is_none() {
            self.counts.clear();
        }
    }

    /// `None` until the store has answered. If a `tenant` is given, the other tenants are left out.
    pub(super) fn snapshot(&self, sources: &Sources, tenant: Option<&str>) -> Option<Snapshot> {
        self.clock.as_ref()?;
        let is_wanted = |row: &&MinuteRow| {
            row.series == ALL || tenant.is_none_or(|it| it == tenant_of(&row.series))
        };
        let ended = self.unconfirmed.values().flatten().filter(is_wanted).cloned();

        Some(Snapshot {
            running_minute: self.running_minute,
            unconfirmed_from: *self.unconfirmed.keys().next().unwrap_or(&self.running_minute),
            rows: ended.chain(self.running_rows(sources, tenant)).collect(),
        })
    }
}

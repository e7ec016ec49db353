//! Records what the subscriptions do, for the rates in the status and the charts of the last hour
//! (ADR 54). Messages never wait for the recording: the pumps only increment counters, which a
//! background task reads.
//!
//! The counts are kept by minute, and the current minute is the *running* one. `recorder.rs` has
//! the minutes that are still in memory, and `chart.rs` joins them with the minutes in the store.

mod chart;
mod rates;
mod recorder;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use parking_lot::Mutex;
use pumphouse_admin::{TimelineChart, TimelinePort};
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::{SubscriptionStatus, Subscriptions, Version};
use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::timeline::{Figures, Timeline};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use self::chart::Chart;
use self::rates::Rates;
use self::recorder::{Recorder, Sources, SubscriptionKey};
use crate::subscriptions::depths;
use crate::subscriptions::registry::Registry;
use crate::subscriptions::subscription::SubscriptionState;

/// How often the counters and versions are read.
const INTERVAL: Duration = Duration::from_secs(1);
/// The delay after a failed write.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// How long a stopping host tries to write its last minute.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// This host's part of the last hour.
pub(crate) struct HostTimeline {
    store: Arc<dyn Timeline>,
    /// A random id for this host's rows in the store. It is new at each start.
    host: i64,
    recorder: Mutex<Recorder>,
    rates: Mutex<Rates>,
}

impl HostTimeline {
    pub(crate) fn new(store: Arc<dyn Timeline>) -> Self {
        Self { store, host: rand::random(), recorder: Mutex::default(), rates: Mutex::default() }
    }

    /// Adds the new outcomes of all of a subscription's handlers to its running minute.
    pub(crate) fn collect(&self, subscription: &SubscriptionState) {
        for (handler, counts) in subscription.take_counts() {
            let key = SubscriptionKey::new(&handler, subscription.name());
            self.recorder.lock().count(key, &counts);
            self.rates.lock().count(subscription.name(), counts.total());
        }
    }

    /// Drops a tenant's figures that aren't in the store yet.
    pub(crate) fn erase_tenant(&self, tenant: &str) {
        self.recorder.lock().erase_tenant(tenant);
    }

    /// A subscription's outcomes per second.
    pub(crate) fn rate(&self, subscription: &str) -> f64 {
        self.rates.lock().per_second(subscription)
    }

    /// Collects the new outcomes of `tenant` or of all, and ends the running minute if it is over.
    fn sample(&self, registry: &Registry, tenant: Option<&str>) {
        // Unlock the recorder before reading the registry. A reload locks the registry first and
        // then the recorder, so holding both here could deadlock.
        let is_over = self.recorder.lock().is_minute_over();
        let subscriptions = registry.with_retired_of(if is_over { None } else { tenant });
        subscriptions.iter().for_each(|subscription| self.collect(subscription));

        if is_over {
            let sources = read_sources(registry, None);
            self.recorder.lock().start_next_minute(&sources);
        }
    }

    /// Writes the minutes that have ended. The store answers with its time, which sets the
    /// recorder's clock.
    async fn write_minutes(&self) -> Result<(), StoreError> {
        let Some(rows) = self.recorder.lock().rows_to_write() else { return Ok(()) };
        let written = rows.iter().map(|row| row.minute).collect();

        let result = self.store.add(self.host, rows).await;
        let mut recorder = self.recorder.lock();
        match result {
            Ok(now) => recorder.confirm(&written, now),
            Err(_) => recorder.drop_undated_counts(),
        }
        result.map(drop)
    }

    /// Tells the store which version each handler runs, so that charts can show deployments.
    /// `reported` has the digests that this host has already sent.
    async fn write_versions(
        &self,
        registry: &Registry,
        reported: &mut BTreeMap<String, String>,
    ) -> Result<(), StoreError> {
        let all = registry.all_active();
        reported.retain(|name, _| registry.active_of(tenant_of(name)).handlers.contains_key(name));
        let changes =
            all.iter().flat_map(|active| &active.handlers).filter_map(|(name, handler)| {
                let version = handler.loaded.current()?;
                let is_known = reported.get(name).is_some_and(|digest| digest == version.digest());
                (!is_known).then(|| (name.clone(), version.digest().to_owned()))
            });
        let changes: BTreeMap<_, _> = changes.collect();

        if !changes.is_empty() {
            self.store.report_versions(changes.clone()).await?;
            reported.extend(changes);
        }
        Ok(())
    }

    async fn keep_writing(&self, registry: &Registry) {
        let mut reported = BTreeMap::new();
        loop {
            let minutes = self.write_minutes().await;
            match minutes.and(self.write_versions(registry, &mut reported).await) {
                Ok(()) => sleep(INTERVAL).await,
                Err(error) => {
                    tracing::debug!(%error, "activity not stored");
                    sleep(RETRY_INTERVAL).await;
                }
            }
        }
    }
}

/// Runs until `stop` is cancelled, and then writes the running minute.
pub(crate) async fn run(
    timeline: Arc<HostTimeline>,
    registry: Arc<Registry>,
    stop: CancellationToken,
) {
    let sampling = async {
        loop {
            sleep(INTERVAL).await;
            timeline.sample(&registry, None);
            timeline.rates.lock().drop_old();
        }
    };
    stop.run_until_cancelled(join(sampling, timeline.keep_writing(&registry))).await;

    timeline.sample(&registry, None);
    timeline.recorder.lock().finish();
    let _ = timeout(STOP_TIMEOUT, timeline.write_minutes()).await;
}

/// The last known depth of each source whose broker reports one. Only those of `tenant`, if given.
fn read_sources(registry: &Registry, tenant: Option<&str>) -> Sources {
    let (active, depths) = (registry.active_for(tenant), registry.last_depths(tenant));
    let statuses = tenant.map_or_else(|| registry.list(), |tenant| registry.list_of(tenant));
    let in_flight: BTreeMap<_, _> =
        statuses.into_iter().map(|it| (it.name, it.in_flight as u64)).collect();

    let subscriptions = active.iter().flat_map(|active| &active.config.subscriptions);
    let subscriptions = subscriptions.filter(|it| tenant.is_none_or(|name| it.tenant == name));
    let sources = subscriptions.filter_map(|subscription| {
        let (name, source) = (&subscription.name, &subscription.source);
        let depth = depths.get(name).copied();
        let in_flight = in_flight.get(name).copied().min(depth).unwrap_or(0);

        let figures = if source.endpoint.connection.is_embedded() {
            Figures { embedded_depth: depth, in_flight, ..Figures::default() }
        } else if depths::is_measured_by_request(source) {
            Figures { shared_depth: depth, in_flight, ..Figures::default() }
        } else {
            return None;
        };
        Some((SubscriptionKey::new(&subscription.handler_name(), name), figures))
    });
    sources.collect()
}

/// Answers the admin API.
pub(crate) struct TimelineApi {
    pub(crate) timeline: Arc<HostTimeline>,
    pub(crate) registry: Arc<Registry>,
}

impl TimelineApi {
    /// A chart with the minutes that this host has in memory, for `tenant` or for all.
    async fn start_chart(&self, tenant: Option<&str>) -> Result<Chart, StoreError> {
        loop {
            self.timeline.sample(&self.registry, tenant);
            let sources = read_sources(&self.registry, tenant);
            if let Some(memory) = self.timeline.recorder.lock().snapshot(&sources, tenant) {
                return Ok(Chart::new(memory));
            }

            // The host has just started, and doesn't know the store's time yet. The answer to this
            // write has the time, so the next round gets a snapshot.
            self.timeline.write_minutes().await?;
        }
    }
}

impl TimelinePort for TimelineApi {
    fn last_depths(&self, tenant: Option<&str>) -> BTreeMap<String, u64> {
        self.registry.last_depths(tenant)
    }

    fn chart<'a>(
        &'a self,
        tenant: Option<&'a str>,
        subscriptions: Vec<SubscriptionStatus>,
    ) -> StoreResult<'a, TimelineChart> {
        Box::pin(async move {
            let HostTimeline { store, host, .. } = &*self.timeline;
            let mut chart = self.start_chart(tenant).await?;

            chart.add_rows(store.sum(chart.query(*host, tenant, &subscriptions)).await?);
            let deployments = store.deployments(tenant.map(str::to_owned)).await?;
            Ok(chart.draw(tenant, &subscriptions, &deployments))
        })
    }
}

//! Turns the rows in the store and in memory into series of 60 minutes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use pumphouse_admin::{DeploymentMark, TimelineChart, TimelineSeries};
use pumphouse_contract::names::short_digest;
use pumphouse_contract::ports::SubscriptionStatus;
use pumphouse_store::timeline::{DeploymentRow, Figures, MINUTES, MinuteRow, SumQuery, start_of};

use super::recorder::{ALL, Snapshot, SubscriptionKey, total_series};

pub(super) struct Chart {
    minutes: RangeInclusive<i64>,
    unconfirmed_from: i64,
    /// By series and minute.
    figures: BTreeMap<String, BTreeMap<i64, Figures>>,
}

impl Chart {
    pub(super) fn new(Snapshot { running_minute, unconfirmed_from, rows }: Snapshot) -> Self {
        let minutes = running_minute - (MINUTES - 1)..=running_minute;
        let mut chart = Self { minutes, unconfirmed_from, figures: BTreeMap::new() };
        chart.add_rows(rows);
        chart
    }

    /// Selects the rows that [`Self::draw`] needs from the store.
    pub(super) fn query(
        &self,
        host: i64,
        tenant: Option<&str>,
        subscriptions: &[SubscriptionStatus],
    ) -> SumQuery {
        let mut series = BTreeSet::from([total_series(None), total_series(tenant)]);
        series.extend(subscriptions.iter().map(series_of));

        SumQuery {
            series: series.into_iter().collect(),
            minutes: self.minutes.clone(),
            host,
            unconfirmed_from: self.unconfirmed_from,
        }
    }

    pub(super) fn add_rows(&mut self, rows: Vec<MinuteRow>) {
        for MinuteRow { minute, series, figures } in rows {
            self.figures.entry(series).or_default().entry(minute).or_default().add_host(&figures);
        }
    }

    /// `deployments` are those of the tenant, newest first.
    pub(super) fn draw(
        &self,
        tenant: Option<&str>,
        subscriptions: &[SubscriptionStatus],
        deployments: &[DeploymentRow],
    ) -> TimelineChart {
        let subscriptions = subscriptions.iter().map(|status| {
            let has_handler = |name: &str| status.bindings.iter().any(|it| it.handler == name);
            let deployments = deployments.iter().filter(|change| has_handler(&change.handler));
            (status.name.clone(), self.series(&series_of(status), deployments))
        });

        TimelineChart {
            start: start_of(*self.minutes.start()),
            total: self.series(&total_series(tenant), deployments.iter()),
            subscriptions: subscriptions.collect(),
        }
    }

    fn series<'a>(
        &self,
        name: &str,
        deployments: impl DoubleEndedIterator<Item = &'a DeploymentRow>,
    ) -> TimelineSeries {
        let deployments = deployments.rev().filter_map(|change| self.mark(change)).collect();
        let mut series = TimelineSeries { deployments, ..TimelineSeries::default() };

        for minute in self.minutes.clone() {
            let counts = self.get(name, minute).map(|it| it.counts).unwrap_or_default();
            series.handled.push(counts.handled);
            series.deferred.push(counts.deferred);
            series.failed.push(counts.failed);
            series.rejected.push(counts.rejected);
            series.waiting.push(self.waiting(name, minute));
        }
        series
    }

    /// The number of messages that waited in the source at the end of a minute.
    ///
    /// A missing row can mean that the source was empty, that its broker reports no depth, or that
    /// no host ran. So a missing row counts as 0 only if the last two can be ruled out: the source
    /// reports a depth now, and some host measured some source in that minute.
    fn waiting(&self, series: &str, minute: i64) -> Option<u64> {
        if let Some(figures) = self.get(series, minute) {
            return figures.waiting();
        }

        let has_depth =
            |series, minute| self.get(series, minute).and_then(Figures::depth).is_some();
        (has_depth(series, *self.minutes.end()) && has_depth(ALL, minute)).then_some(0)
    }

    /// Places a deployment in the chart. The store's clock may reach the next minute a moment
    /// before this host does, so a deployment after the chart's end goes into the last minute.
    fn mark(&self, change: &DeploymentRow) -> Option<DeploymentMark> {
        let index = change.minute.min(*self.minutes.end()) - self.minutes.start();
        Some(DeploymentMark {
            minute: index.try_into().ok()?,
            handler: change.handler.clone(),
            version: short_digest(&change.digest).to_owned(),
        })
    }

    fn get(&self, series: &str, minute: i64) -> Option<&Figures> {
        self.figures.get(series)?.get(&minute)
    }
}

fn series_of(status: &SubscriptionStatus) -> String {
    SubscriptionKey::new(&status.handler, &status.name).series()
}

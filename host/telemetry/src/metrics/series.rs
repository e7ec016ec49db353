//! Creates counters in advance, and histograms at their first value. After that, recording an event
//! needs no lock.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;

use super::histogram::{Buckets, Histogram, LATENCY};
use super::scrape::{Labels, Scrape};

type HistogramFamily = Family<Labels, Histogram, &'static Buckets>;

/// The counters and histograms of all subscriptions with their help texts, by metric name.
#[derive(Debug, Default)]
pub(super) struct Families {
    counters: Mutex<BTreeMap<String, (String, Family<Labels, Counter>)>>,
    histograms: Mutex<BTreeMap<String, (String, HistogramFamily)>>,
}

impl Families {
    pub(super) fn add_to(&self, scrape: &mut Scrape) {
        for (name, (help, family)) in &*self.histograms.lock() {
            scrape.add(name, help, family.clone());
        }
        for (name, (help, family)) in &*self.counters.lock() {
            scrape.add(name, help, family.clone());
        }
    }

    fn counter(&self, name: &str, help: &str) -> Family<Labels, Counter> {
        let create = || (help.to_owned(), Family::default());
        self.counters.lock().entry(name.to_owned()).or_insert_with(create).1.clone()
    }

    fn histogram(&self, name: &str, help: &str, buckets: &'static Buckets) -> HistogramFamily {
        let create = || (help.to_owned(), Family::new_with_constructor(buckets));
        self.histograms.lock().entry(name.to_owned()).or_insert_with(create).1.clone()
    }
}

/// Creates series with a common set of labels. Registers each metric on first use.
pub(super) struct Scope<'a> {
    families: &'a Families,
    labels: Labels,
}

impl<'a> Scope<'a> {
    pub(super) fn new(families: &'a Families) -> Self {
        Self { families, labels: Labels::new() }
    }

    /// Returns a scope with additional labels.
    pub(super) fn with<'v>(
        &self,
        labels: impl IntoIterator<Item = (&'static str, &'v str)>,
    ) -> Self {
        let added = labels.into_iter().map(|(name, value)| (name, value.to_owned()));
        Self { families: self.families, labels: self.labels.iter().cloned().chain(added).collect() }
    }

    pub(super) fn counter(&self, name: &str, help: &str) -> Counter {
        self.families.counter(name, help).get_or_create_owned(&self.labels)
    }

    /// Creates a counter for each combination of values for `labels`. An empty value omits its
    /// label.
    pub(super) fn counter_vec<const N: usize>(
        &self,
        name: &str,
        help: &str,
        labels: [&'static str; N],
        combinations: impl IntoIterator<Item = [&'static str; N]>,
    ) -> CounterVec<N> {
        let counters = combinations.into_iter().map(|values| {
            let labels = labels.into_iter().zip(values).filter(|(_, value)| !value.is_empty());
            (values, self.with(labels).counter(name, help))
        });
        CounterVec(counters.collect())
    }

    pub(super) fn histogram(
        &self,
        name: &str,
        help: &str,
        buckets: &'static Buckets,
    ) -> LazyHistogram {
        let family = self.families.histogram(name, help, buckets);
        LazyHistogram { family, labels: self.labels.clone(), series: OnceLock::new() }
    }

    pub(super) fn timer(&self, name: &str, help: &str, error_types: &[&'static str]) -> Timer {
        Timer {
            success: self.histogram(name, help, &LATENCY),
            errors: error_types.iter().map(|error_type| (*error_type, OnceLock::new())).collect(),
        }
    }
}

/// Counters of one metric that differ in the values of `N` labels.
pub(super) struct CounterVec<const N: usize>(Vec<([&'static str; N], Counter)>);

impl<const N: usize> CounterVec<N> {
    /// Does nothing if no counter was created for these values.
    pub(super) fn inc(&self, values: [&str; N]) {
        if let Some((_, counter)) = self.0.iter().find(|(known, _)| *known == values) {
            counter.inc();
        }
    }
}

/// Appears in the metrics with its first value. Each has about 18 series, and an idle subscription
/// would have hundreds that are zero.
pub(super) struct LazyHistogram {
    series: OnceLock<Histogram>,
    family: HistogramFamily,
    labels: Labels,
}

impl LazyHistogram {
    pub(super) fn observe(&self, value: u64) {
        self.get().observe(value);
    }

    pub(super) fn observe_duration(&self, took: Duration) {
        self.get().observe_duration(took);
    }

    fn get(&self) -> &Histogram {
        self.series.get_or_init(|| self.family.get_or_create_owned(&self.labels))
    }
}

/// Records the duration of an operation, with a separate histogram for each type of error.
pub(super) struct Timer {
    success: LazyHistogram,
    /// Created on first use, because few subscriptions need them.
    errors: Vec<(&'static str, OnceLock<Histogram>)>,
}

impl Timer {
    pub(super) fn observe(&self, took: Duration, error_type: Option<&str>) {
        let Some(error_type) = error_type else { return self.success.observe_duration(took) };
        let create = || {
            let mut labels = self.success.labels.clone();
            labels.push(("error_type", error_type.to_owned()));
            self.success.family.get_or_create_owned(&labels)
        };
        if let Some((_, histogram)) = self.errors.iter().find(|(known, _)| *known == error_type) {
            histogram.get_or_init(create).observe_duration(took);
        }
    }
}

//! A histogram without locks. The one in `prometheus_client` has a lock, which all threads of a
//! subscription would take several times for each message.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use prometheus_client::encoding::{EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::family::MetricConstructor;
use prometheus_client::metrics::{MetricType, TypedMetric};

/// The buckets of a histogram.
#[derive(Debug)]
pub(super) struct Buckets {
    /// The inclusive upper bounds in the metric's unit, in ascending order.
    bounds: &'static [f64],
    /// Converts recorded integers to the metric's unit, such as nanoseconds to seconds.
    divisor: f64,
}

const KIB: f64 = 1024.0;
const MIB: f64 = 1024.0 * KIB;

/// For calls and requests, from fast handlers to long polls.
pub(super) static LATENCY: Buckets = Buckets {
    bounds: &[
        0.0001, 0.0005, 0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0, 10.0, 30.0, 60.0,
    ],
    divisor: 1e9,
};

/// For steps within a call.
pub(super) static SHORT_LATENCY: Buckets = Buckets {
    bounds: &[
        10e-6, 25e-6, 50e-6, 100e-6, 250e-6, 500e-6, 0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1.0, 10.0,
    ],
    divisor: 1e9,
};

/// For the memory of handlers.
pub(super) static MEMORY: Buckets = Buckets {
    bounds: &[
        64.0 * KIB,
        256.0 * KIB,
        MIB,
        2.0 * MIB,
        4.0 * MIB,
        16.0 * MIB,
        64.0 * MIB,
        256.0 * MIB,
        1024.0 * MIB,
    ],
    divisor: 1.0,
};

/// For numbers of earlier deliveries.
pub(super) static COUNTS: Buckets =
    Buckets { bounds: &[0.0, 1.0, 2.0, 3.0, 4.0, 5.0, 10.0, 20.0, 50.0, 100.0], divisor: 1.0 };

/// For numbers of messages in a call.
pub(super) static BATCH_SIZES: Buckets = Buckets {
    bounds: &[1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0, 200.0, 500.0, 1000.0],
    divisor: 1.0,
};

/// Clones record to the same histogram.
#[derive(Debug, Clone)]
pub(super) struct Histogram(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    buckets: &'static Buckets,
    /// One for each bound, and one for larger values.
    counts: Box<[AtomicU64]>,
    sum: AtomicU64,
}

impl MetricConstructor<Histogram> for &'static Buckets {
    fn new_metric(&self) -> Histogram {
        let counts = (0..=self.bounds.len()).map(|_| AtomicU64::new(0)).collect();
        Histogram(Arc::new(Inner { buckets: self, counts, sum: AtomicU64::new(0) }))
    }
}

impl Histogram {
    pub(super) fn observe(&self, value: u64) {
        let Inner { buckets, counts, sum } = &*self.0;
        let scaled = value as f64 / buckets.divisor;
        if let Some(count) = counts.get(buckets.bounds.partition_point(|bound| *bound < scaled)) {
            count.fetch_add(1, Ordering::Relaxed);
        }
        sum.fetch_add(value, Ordering::Relaxed);
    }

    pub(super) fn observe_duration(&self, took: Duration) {
        self.observe(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX));
    }
}

impl EncodeMetric for Histogram {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> std::fmt::Result {
        let Inner { buckets, counts, sum } = &*self.0;
        let bounds = buckets.bounds.iter().copied().chain([f64::INFINITY]);
        let counts = counts.iter().map(|count| count.load(Ordering::Relaxed));
        let counts: Vec<(f64, u64)> = bounds.zip(counts).collect();
        let total = counts.iter().map(|(_, count)| count).sum();
        let sum = sum.load(Ordering::Relaxed) as f64 / buckets.divisor;
        encoder.encode_histogram::<NoLabelSet>(sum, total, &counts, None)
    }

    fn metric_type(&self) -> MetricType {
        Self::TYPE
    }
}

impl TypedMetric for Histogram {
    const TYPE: MetricType = MetricType::Histogram;
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;
    use prometheus_client::registry::Registry;

    use super::*;

    fn encoded(histogram: &Histogram) -> String {
        let mut registry = Registry::default();
        registry.register("x", "X", histogram.clone());
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        text
    }

    #[test]
    fn upper_bounds_are_inclusive() {
        let histogram = (&COUNTS).new_metric();
        for count in [0, 0, 1, 6, 100, 101, 4_000_000_000] {
            histogram.observe(count);
        }
        let text = encoded(&histogram);
        for line in [
            "x_sum 4000000208.0",
            "x_count 7",
            r#"x_bucket{le="0.0"} 2"#,
            r#"x_bucket{le="1.0"} 3"#,
            r#"x_bucket{le="5.0"} 3"#,
            r#"x_bucket{le="10.0"} 4"#,
            r#"x_bucket{le="100.0"} 5"#,
            r#"x_bucket{le="+Inf"} 7"#,
        ] {
            assert!(text.lines().any(|l| l == line), "{line} in\n{text}");
        }
    }

    #[test]
    fn durations_are_shown_in_seconds() {
        let histogram = (&LATENCY).new_metric();
        histogram.observe_duration(Duration::from_millis(1500));
        histogram.observe_duration(Duration::MAX);
        let text = encoded(&histogram);
        assert!(text.contains(r#"x_bucket{le="0.001"} 0"#), "{text}");
        assert!(text.contains(r#"x_bucket{le="5.0"} 1"#), "{text}");
        assert!(text.contains(r#"x_bucket{le="+Inf"} 2"#), "{text}");
    }

    #[test]
    fn bounds_ascend() {
        for buckets in [&LATENCY, &SHORT_LATENCY, &MEMORY, &COUNTS, &BATCH_SIZES] {
            assert!(buckets.bounds.is_sorted(), "{buckets:?}");
        }
    }
}

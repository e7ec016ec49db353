//! Compares `docs/reference/metrics.md` with the metrics of a host.

use std::collections::BTreeSet;

use crate::scrape::encode_all_metrics;

const REFERENCE: &str = include_str!("../../../../docs/reference/metrics.md");

/// The metric that a `TYPE` line declares, with the suffix that such lines omit.
fn declared_name(line: &str) -> Option<String> {
    Some(match line.strip_prefix("# TYPE ")?.split_once(' ')? {
        (name, "counter") => format!("{name}_total"),
        (name, "info") => format!("{name}_info"),
        (name, _) => name.to_owned(),
    })
}

#[test]
fn the_reference_lists_exactly_the_metrics_that_exist() {
    let existing: BTreeSet<_> = encode_all_metrics().lines().filter_map(declared_name).collect();
    let is_metric = |text: &&str| text.starts_with("pumphouse_") || text.starts_with("messaging_");
    let listed: BTreeSet<_> = REFERENCE.split('`').filter(is_metric).map(str::to_owned).collect();
    let (missing, unknown) = (&existing - &listed, &listed - &existing);
    assert!(existing == listed, "docs/reference/metrics.md: add {missing:?}, remove {unknown:?}");
}

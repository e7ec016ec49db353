//! Compares `docs/reference/metrics.md` with the metrics of a host.

use std::collections::BTreeSet;

use crate::scrape::encode_all_metrics;

const REFERENCE: &str = include_str!("../../../../docs/reference/metrics.md");

#[test]
fn the_reference_lists_exactly_the_metrics_that_exist() {
    let scrape = encode_all_metrics();
    let existing: BTreeSet<_> =
        scrape.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next()).collect();
    let is_metric = |text: &&str| text.starts_with("pumphouse_") || text.starts_with("messaging_");
    let listed: BTreeSet<_> = REFERENCE.split('`').filter(is_metric).collect();
    let (missing, unknown) = (&existing - &listed, &listed - &existing);
    assert!(existing == listed, "docs/reference/metrics.md: add {missing:?}, remove {unknown:?}");
}

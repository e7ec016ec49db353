//! Tests the tenants' daily usage.

use pumphouse_contract::metering::Metered;
use pumphouse_store::Store;
use pumphouse_store::usage::{MAX_PER_DAY, UsageBatch, UsageQuery, UsageRow};

use crate::common::Hosts;

on_every_store![
    the_hosts_add_up_and_a_repeated_batch_counts_once,
    a_sum_has_only_the_selected_days_and_tenants,
    a_late_batch_of_an_erased_tenant_does_not_count_for_its_successor,
    no_claim_makes_a_sum_overflow,
];

/// Each field has another multiple of `calls`.
pub(crate) fn used(calls: u64) -> Metered {
    Metered::from_array([1, 2, 3, 4, 5].map(|factor| calls.saturating_mul(factor)))
}

pub(crate) fn row(tenant: &str, day: &str, calls: u64) -> UsageRow {
    UsageRow { tenant: tenant.into(), tenant_id: 0, day: day.parse().unwrap(), used: used(calls) }
}

pub(crate) async fn add(store: &Store, writer: i64, number: i64, rows: &[UsageRow]) {
    store.usage.add(UsageBatch { writer, number, rows: rows.to_vec() }).await.unwrap();
}

pub(crate) fn january() -> UsageQuery {
    let days = "2027-01-01".parse().unwrap().."2027-02-01".parse().unwrap();
    UsageQuery { tenants: None, days, after: String::new(), limit: 10 }
}

pub(crate) async fn in_january(store: &Store) -> Vec<(String, Metered)> {
    store.usage.sum(january()).await.unwrap()
}

async fn the_hosts_add_up_and_a_repeated_batch_counts_once(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let rows = [row("acme", "2027-01-05", 1)];

    tokio::join!(add(a, 1, 1, &rows), add(b, 1, 1, &rows), add(b, 2, 1, &rows));
    add(a, 1, 2, &rows).await;
    add(a, 1, 1, &rows).await;

    assert_eq!(in_january(b).await, [("acme".to_owned(), used(3))]);
}

async fn a_sum_has_only_the_selected_days_and_tenants(hosts: Hosts) {
    let days = ["2026-12-31", "2027-01-01", "2027-01-31", "2027-02-01"];
    let rows = ["b", "a-z", "C", "a"].map(|tenant| days.map(|day| row(tenant, day, 1)));
    add(&hosts.a, 1, 1, rows.as_flattened()).await;

    for (query, expected) in [
        (january(), &["C", "a", "a-z", "b"][..]),
        (UsageQuery { after: "C".into(), limit: 2, ..january() }, &["a", "a-z"]),
        (UsageQuery { tenants: Some(vec!["b".into(), "c".into()]), ..january() }, &["b"]),
        (UsageQuery { tenants: Some(Vec::new()), ..january() }, &[]),
    ] {
        let expected = Vec::from_iter(expected.iter().map(|name| (name.to_string(), used(2))));
        assert_eq!(hosts.b.usage.sum(query).await.unwrap(), expected);
    }
}

async fn a_late_batch_of_an_erased_tenant_does_not_count_for_its_successor(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let old = [row("acme", "2027-01-05", 1), row("acme2", "2027-01-05", 1)];
    add(a, 1, 1, &old).await;

    for had_usage in [true, false] {
        assert_eq!(b.usage.erase_tenant("acme".into()).await, Ok(had_usage));
        add(a, 1, 2, &old).await;
    }
    let tenant_id = a.tenants.list().await.unwrap().remove("acme").unwrap().id;
    add(a, 1, 3, &[UsageRow { tenant_id, ..row("acme", "2027-01-05", 7) }]).await;

    assert_eq!(in_january(b).await, [("acme".to_owned(), used(7)), ("acme2".to_owned(), used(2))]);
}

async fn no_claim_makes_a_sum_overflow(hosts: Hosts) {
    for number in 1..=2 {
        let rows = ["2027-01-05", "2027-01-06"].map(|day| row("acme", day, u64::MAX));
        add(&hosts.a, 1, number, &rows).await;
    }

    let two_days = Metered::from_array([2 * MAX_PER_DAY.unsigned_abs(); 5]);
    assert_eq!(in_january(&hosts.b).await, [("acme".to_owned(), two_days)]);
}

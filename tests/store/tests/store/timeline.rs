//! Tests the timeline, in which the stores add up the figures of all hosts for each minute of the
//! last hour.

use std::collections::BTreeMap;

use futures_util::future::join;
use pumphouse_contract::outcome::Counts;
use pumphouse_store::Store;
use pumphouse_store::timeline::{Figures, MinuteRow, SumQuery, minute_of};

use crate::common::Hosts;

on_every_store![
    hosts_add_up_but_a_shared_source_and_a_repeated_write_count_once,
    a_host_does_not_read_what_it_still_has_in_memory,
    rows_are_removed_after_an_hour,
    a_deployment_is_recorded_once_and_shown_only_to_its_tenant,
];

const ORDERS: &str = "acme/orders";

async fn current_minute(store: &Store) -> i64 {
    minute_of(store.timeline.add(0, Vec::new()).await.unwrap())
}

fn row(minute: i64, series: &str, figures: Figures) -> MinuteRow {
    MinuteRow { minute, series: series.to_owned(), figures }
}

fn handled(minute: i64, handled: u64) -> MinuteRow {
    let counts = Counts { handled, ..Counts::default() };
    row(minute, ORDERS, Figures { counts, ..Figures::default() })
}

/// Returns the rows of [`ORDERS`] in the last two hours, as host 1 reads them. They omit host 1's
/// own figures from the minute `unconfirmed_from` on, which it would add from its memory.
async fn sum(store: &Store, unconfirmed_from: i64) -> Vec<MinuteRow> {
    let now = current_minute(store).await;
    let series = vec![ORDERS.to_owned()];
    let query = SumQuery { series, minutes: now - 120..=now, host: 1, unconfirmed_from };

    let mut rows = store.timeline.sum(query).await.unwrap();
    rows.sort_by_key(|row| row.minute);
    rows
}

async fn hosts_add_up_but_a_shared_source_and_a_repeated_write_count_once(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let now = current_minute(a).await;
    let figures = |factor: u64, shared_depth| Figures {
        counts: Counts {
            handled: factor,
            deferred: 2 * factor,
            failed: 3 * factor,
            rejected: 4 * factor,
        },
        shared_depth: Some(shared_depth),
        embedded_depth: Some(5 * factor),
        in_flight: 6 * factor,
    };
    let (of_a, of_b, total) = (figures(1, 70), figures(10, 50), figures(11, 70));

    let rows = vec![handled(now - 1, 8), row(now, ORDERS, of_a), row(now, "beta/orders", of_a)];
    a.timeline.add(1, rows.clone()).await.unwrap();
    a.timeline.add(1, rows).await.unwrap();
    b.timeline.add(2, vec![row(now, ORDERS, of_b)]).await.unwrap();
    assert_eq!(sum(b, i64::MAX).await, [handled(now - 1, 8), row(now, ORDERS, total)]);

    let mut in_memory = of_a;
    in_memory.add_host(&of_b);
    assert_eq!(in_memory, total);
}

async fn a_host_does_not_read_what_it_still_has_in_memory(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let now = current_minute(a).await;
    a.timeline.add(1, vec![handled(now - 1, 1), handled(now, 2)]).await.unwrap();
    b.timeline.add(2, vec![handled(now, 40)]).await.unwrap();

    assert_eq!(sum(a, now).await, [handled(now - 1, 1), handled(now, 40)]);
}

async fn rows_are_removed_after_an_hour(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let now = current_minute(a).await;
    a.timeline.add(1, vec![handled(now - 61, 1), handled(now - 58, 2)]).await.unwrap();
    b.timeline.add(2, vec![handled(now, 3)]).await.unwrap();

    assert_eq!(sum(a, i64::MAX).await, [handled(now - 58, 2), handled(now, 3)]);
}

async fn a_deployment_is_recorded_once_and_shown_only_to_its_tenant(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let before = current_minute(a).await;

    for digest in ["one", "two", "two", "one"] {
        let report = async |store: &Store| {
            let digests = [(ORDERS, digest), ("acme-2/mail", "same")];
            let digests = BTreeMap::from(digests.map(|(name, it)| (name.into(), it.into())));
            store.timeline.report_versions(digests).await.unwrap();
        };
        join(report(a), report(b)).await;
    }

    let minutes = before..=current_minute(a).await;
    let own = b.timeline.deployments(Some("acme".into())).await.unwrap();
    assert_eq!(Vec::from_iter(own.iter().map(|it| &it.digest)), ["one", "two", "one"]);
    assert!(own.iter().all(|it| it.handler == ORDERS && minutes.contains(&it.minute)), "{own:?}");
    assert_eq!(b.timeline.deployments(None).await.unwrap().len(), 4);
}

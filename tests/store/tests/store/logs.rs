//! Tests how the stores keep the last log lines of each handler.

use std::ops::RangeInclusive;

use futures_util::future::join3;
use pumphouse_store::Store;

use crate::common::{Hosts, eventually};

on_every_store![
    each_handler_keeps_its_last_thousand_lines,
    a_reader_misses_no_line_while_two_hosts_write,
];

pub(crate) async fn append(store: &Store, handlers: &[&str], lines: RangeInclusive<u64>) {
    let lines: Vec<String> = lines.map(|line| line.to_string()).collect();
    let batch = handlers.iter().map(|handler| (handler.to_string(), lines.clone()));
    store.logs.append(batch.collect()).await.unwrap();
}

/// Returns the lines after the line number `after`. Each is a pair of its line number and its text,
/// which in these tests is a number too.
pub(crate) async fn read(store: &Store, handler: &str, after: u64) -> Vec<(u64, u64)> {
    let lines = store.logs.read(handler.into(), after).await.unwrap();
    lines.iter().map(|line| (line.number, line.text.parse().unwrap())).collect()
}

fn numbered(lines: RangeInclusive<u64>) -> Vec<(u64, u64)> {
    lines.map(|line| (line, line)).collect()
}

async fn each_handler_keeps_its_last_thousand_lines(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    append(a, &["acme/busy", "beta/quiet"], 1..=3).await;
    append(b, &["acme/busy"], 4..=1_002).await;
    assert_eq!(read(a, "acme/busy", 0).await, numbered(3..=1_002));

    append(a, &["acme/busy"], 1_003..=2_500).await;
    assert_eq!(read(b, "acme/busy", 7).await, numbered(1_501..=2_500));
    assert_eq!(read(b, "acme/busy", 2_498).await, numbered(2_499..=2_500));
    assert_eq!(read(b, "acme/busy", 2_500).await, []);

    assert_eq!(read(b, "beta/quiet", u64::MAX).await, numbered(1..=3), "an unknown cursor");
    assert_eq!(read(b, "beta/silent", 0).await, []);
}

async fn a_reader_misses_no_line_while_two_hosts_write(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let write = async |store: &Store, first: u64| {
        for start in (first..first + 500).step_by(10) {
            append(store, &["acme/orders", "beta/orders"], start..=start + 9).await;
        }
    };

    let mut seen: Vec<(u64, u64)> = Vec::new();
    let follow = eventually("all lines are read", async || {
        let after = seen.last().map_or(0, |(number, _)| *number);
        seen.extend(read(a, "acme/orders", after).await);
        (seen.len() >= 1_000).then_some(())
    });
    join3(write(a, 1), write(b, 501), follow).await;

    let (numbers, texts): (Vec<u64>, Vec<u64>) = seen.into_iter().unzip();
    let (from_a, from_b): (Vec<u64>, Vec<u64>) = texts.into_iter().partition(|text| *text <= 500);
    assert_eq!(numbers, Vec::from_iter(1..=1_000));
    assert_eq!([from_a, from_b].concat(), numbers);
}

//! Cases for the order of messages with the same ordering key, including redeliveries (S-6).

use anyhow::{Context, Result, ensure};
use pumphouse_contract::ports::Ordering;

use super::{Case, Holds, NotApplicable, Verdict, ack, case, defer, defer_ms, steps};
use crate::backend::Role;
use crate::fixture::{Fixture, ensure_eq};
use crate::host::{Host, HostOptions};
use crate::recorder::Call;

pub(super) const CASES: &[Case] = &[
    case!(
        "S-6",
        "",
        keeps_order,
        "messages of a key stay in order, including redeliveries; on an unordered source, none waits",
        unless = "the source keeps no order"
    ),
    case!(
        "S-6",
        "other keys",
        other_keys_continue,
        "a deferred message blocks only its own key",
        unless = "the source keeps no order"
    ),
];

/// Long enough to handle another message meanwhile, even on a busy machine.
const DELAY_MS: u64 = 8_000;

/// Sends four messages for each of three keys. Half of them are deferred once or twice.
async fn keeps_order(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    let keys = ["a", "b", "c"];
    for number in 0..4 {
        for (index, key) in keys.iter().enumerate() {
            let command = match (number + index) % 4 {
                2 => steps([defer_ms(0), ack()]),
                3 => steps([defer(), defer(), ack()]),
                _ => ack(),
            };
            queues.send_keyed(key, &format!("{key}{number}"), command).await?;
        }
    }
    for tag in keys.iter().flat_map(|key| (0..4).map(move |number| format!("{key}{number}"))) {
        host.wait_for_ack(&tag).await?;
    }
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    if host.capabilities().ordering == Ordering::None {
        return unordered(&fixture).await;
    }
    for key in keys {
        check_order(&host, key)?;
    }
    Ok(Holds)
}

/// Checks that the calls of a key ran one after another and in the order of the messages.
pub(super) fn check_order(host: &Host, key: &str) -> Result<()> {
    let mut calls = host.calls.all();
    calls.retain(|call| call.tag.starts_with(key));
    let actual: Vec<&str> = calls.iter().map(|call| call.tag.as_str()).collect();
    ensure!(actual.is_sorted(), "a message of {key} overtook another: {actual:?}");
    let is_sequential = |(previous, next): (&Call, &Call)| {
        previous.ended.as_ref().is_some_and(|(ended, _)| *ended <= next.started)
    };
    ensure!(
        calls.iter().zip(calls.iter().skip(1)).all(is_sequential),
        "two of {key} ran concurrently: {actual:?}"
    );
    Ok(())
}

/// Checks that on an unordered source, a deferred message doesn't block others with the same key.
async fn unordered(fixture: &Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    queues.send_keyed("k", "head", steps([defer_ms(DELAY_MS), ack()])).await?;
    host.wait_for_calls("head", 1).await?;
    queues.send_keyed("k", "next", ack()).await?;
    host.wait_for_ack("next").await?;
    let check = ensure_eq("calls for the deferred message", host.calls.counts("head").len(), 1);
    host.check_count(&["next"], check)?;
    host.wait_for_ack("head").await?;
    host.stop().await?;
    Ok(NotApplicable)
}

async fn other_keys_continue(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    queues.send_keyed("a", "a0", steps([defer_ms(DELAY_MS), ack()])).await?;
    queues.send_keyed("a", "a1", ack()).await?;
    host.wait_for_calls("a0", 1).await?;
    queues.send_keyed("b", "b0", ack()).await?;
    for tag in ["b0", "a0", "a1"] {
        host.wait_for_ack(tag).await?;
    }
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    let started = |tag: &str| -> Result<_> {
        Ok(host.calls.for_tag(tag).last().context("not handled")?.started)
    };
    let ensure_overtook = |tag: &str| {
        let what = format!("whether {tag} overtook the deferred message");
        host.check_count(&["a0", tag], ensure_eq(&what, started(tag)? < started("a0")?, true))
    };
    ensure_overtook("b0")?;
    if host.capabilities().ordering == Ordering::None {
        ensure_overtook("a1")?;
        return Ok(NotApplicable);
    }
    check_order(&host, "a")?;
    Ok(Holds)
}

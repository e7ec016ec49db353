//! Cases for the limits that the real services have, and that the proxies add to their emulators.

use anyhow::{Result, ensure};
use pumphouse_contract::ports::Actor;

use super::publishing::{NEXT, publish, publisher, take_published};
use super::{Case, Holds, NotApplicable, Verdict, ack, case, reject};
use crate::backend::Role;
use crate::fixture::Fixture;
use crate::host::HostOptions;

pub(super) const CASES: &[Case] = &[
    case!(
        "S-1",
        "many subscriptions",
        many_subscriptions,
        "a subscription works next to more idle ones than a connection has room for",
        unless = "the service has no such limit"
    ),
    case!(
        "S-1",
        "quota",
        used_up_quota,
        "a used-up quota for administrative requests stops no message",
        unless = "the host makes no request that has such a quota"
    ),
];

async fn many_subscriptions(fixture: Fixture) -> Result<Verdict> {
    let limit = fixture.configuration().max_calls_per_connection;
    let queues = fixture.create_queues().await?;
    fixture.backend().create_queue(&queues.queue(Role::Missing)).await?;
    let idle_subscriptions = limit.unwrap_or_default() + 1;
    let options = HostOptions { idle_subscriptions, is_paused: true, ..HostOptions::default() };
    let host = queues.start_host(options).await?;

    // The tested subscription is the last that asks for messages.
    host.runtime.subscriptions().set_paused(&host.name, false, Actor::Operator).await?;
    queues.send("m", ack()).await?;

    host.wait_for_ack("m").await?;
    host.stop().await?;
    Ok(if limit.is_some() { Holds } else { NotApplicable })
}

async fn used_up_quota(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let has_quota = fixture.backend().use_up_quota();
    let host = queues.start_host(publisher()).await?;

    queues.send("published", publish("next", &ack())).await?;
    queues.send("rejected", reject("delivery-error")).await?;

    take_published(&queues, NEXT, 1).await?;
    queues.take_copy(Role::DeadLetter).await?;
    host.stop().await?;
    if !has_quota {
        return Ok(NotApplicable);
    }
    ensure!(fixture.backend().refused_by_quota() > 0, "the quota has refused no request");
    Ok(Holds)
}

//! The case for a tenant's monthly quota (C-21).

use std::time::Duration;

use anyhow::{Result, ensure};
use pumphouse_contract::metering::Metered;
use pumphouse_contract::ports::Actor;
use tokio::time::sleep;

use super::{Case, Holds, Verdict, ack, case, ensure_calls};
use crate::fixture::{Fixture, wait_until};
use crate::host::HostOptions;

pub(super) const CASES: &[Case] = &[case!(
    "C-21",
    "",
    used_up,
    "at a tenant's monthly limit, its messages wait at the broker, also after `resume`, and lose no delivery"
)];

async fn used_up(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    host.workers.sandbox.set_quota("test", Metered { calls: 1, ..Metered::UNLIMITED });

    queues.send("first", ack()).await?;
    host.wait_for_ack("first").await?;
    wait_until("the host stops receiving", || !host.source.is_receiving()).await?;
    // A source may need a moment to end its stream.
    sleep(Duration::from_secs(1)).await;

    host.runtime.subscriptions().set_paused(&host.name, false, Actor::Tenant).await?;
    queues.send("second", ack()).await?;
    sleep(Duration::from_secs(1)).await;
    ensure!(host.calls.counts("second").is_empty(), "the handler was called beyond its quota");

    host.workers.sandbox.set_quota("test", Metered::UNLIMITED);
    host.wait_for_ack("second").await?;
    ensure_calls(&host, "second", 1)?;
    host.stop().await?;
    Ok(Holds)
}

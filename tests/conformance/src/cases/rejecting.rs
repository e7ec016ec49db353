//! Cases for the destination that a rejected message goes to (C-10, C-12).

use anyhow::{Context, Result};
use pumphouse_contract::Delivery;
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::Source;
use tracing::Level;

use super::failing::COPY_FAILED;
use super::{Case, Holds, Verdict, case, metadata, reject};
use crate::backend::Role;
use crate::fixture::{Fixture, Queues, ensure_eq, wait_until};
use crate::host::{Host, HostOptions};
use crate::recorder::tag;

pub(super) const CASES: &[Case] = &[
    case!(
        "C-10",
        "routing",
        routing,
        "each reason leads to the right destination, for every combination of destinations"
    ),
    case!(
        "C-10",
        "no fallback",
        no_fallback,
        "if the destination for invalid messages fails, the host doesn't use the dead-letter destination instead"
    ),
    case!(
        "C-12",
        "",
        discarding,
        "with `dead_letter = \"discard\"`, the message is removed, and one warning names its id and the reason"
    ),
];

const REASONS: [(&str, &str); 3] =
    [("unacceptable", "Unacceptable"), ("delivery-error", "DeliveryError"), ("none", "None")];

pub(super) const REJECTED: &str = "message rejected";
const DISCARDED: &str = "rejected message discarded";
const LEFT_TO_BROKER: &str = "message rejected at its broker, which may discard it";

async fn routing(fixture: Fixture) -> Result<Verdict> {
    let (dead, invalid) = (Some(Role::DeadLetter), Some(Role::Invalid));
    // Runs one host at a time. Four concurrent hosts in each trial would leave the brokers too
    // little CPU on a machine with two cores.
    for (dead, invalid) in [(dead, invalid), (dead, None), (None, invalid), (None, None)] {
        check_routing(&fixture, dead, invalid).await?;
    }
    Ok(Holds)
}

/// Sends a message for each rejection reason, and checks where the copies arrive.
async fn check_routing(fixture: &Fixture, dead: Option<Role>, invalid: Option<Role>) -> Result<()> {
    let queues = fixture.create_queues().await?;
    let options =
        HostOptions { dead_letter: dead, invalid_message: invalid, ..HostOptions::budget(5) };
    let host = queues.start_host(options).await?;
    reject_each(&queues, &host).await?;
    let destination_of =
        |reason: &str| if reason == "unacceptable" { invalid.or(dead) } else { dead };
    for role in [Role::DeadLetter, Role::Invalid] {
        let mut expected: Vec<_> = REASONS
            .into_iter()
            .filter(|(reason, _)| destination_of(reason) == Some(role))
            .collect();
        expected.sort_unstable();
        let copies = queues.take_copies(role, expected.len()).await?;
        let mut actual: Vec<_> = copies
            .iter()
            .map(|copy| (tag(&copy.message.body), metadata(copy, names::REJECTION_REASON)))
            .collect();
        actual.sort_unstable();
        let actual: Vec<_> = actual.iter().map(|(tag, wire)| (tag.as_str(), *wire)).collect();
        ensure_eq(&format!("copies at {role:?} with {dead:?} and {invalid:?}"), actual, expected)?;
        for copy in &copies {
            check_log_line(&host, copy, &queues.queue(role))?;
        }
    }
    Ok(())
}

/// Checks that the host logged one line at info for a rejected message, with its destination,
/// delivery and reason.
fn check_log_line(host: &Host, copy: &Delivery, destination: &str) -> Result<()> {
    let id = metadata(copy, names::ORIGINAL_MESSAGE_ID);
    let mut lines = host.lines(Level::INFO, REJECTED);
    lines.retain(|line| line.field("message_id") == id);
    ensure_eq(&format!("lines about {id}"), lines.len(), 1)?;
    let line = lines.first().context("no line")?;
    ensure_eq("the destination", line.field("destination"), destination)?;
    host.check_count(
        &[&tag(&copy.message.body)],
        ensure_eq("the delivery", line.field("delivery"), "1"),
    )?;
    ensure_eq("a reason", line.has("reason"), true)
}

/// Sends a message for each rejection reason, and waits until the source is empty.
async fn reject_each(queues: &Queues, host: &Host) -> Result<()> {
    for (reason, _) in REASONS {
        queues.send(reason, reject(reason)).await?;
    }
    for (reason, _) in REASONS {
        host.wait_for_calls(reason, 1).await?;
    }
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await
}

async fn no_fallback(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    host.fail_publishes(Role::Invalid, 2);
    queues.send("m", reject("unacceptable")).await?;
    queues.wait_for_depth(Role::Invalid, 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_eq("errors", host.lines(Level::ERROR, COPY_FAILED).len(), 2)?;
    ensure_eq("copies at the dead-letter destination", queues.depth(Role::DeadLetter).await?, 0)?;
    Ok(Holds)
}

async fn discarding(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let options =
        HostOptions { dead_letter: None, invalid_message: None, ..HostOptions::default() };
    let host = queues.start_host(options).await?;
    reject_each(&queues, &host).await?;
    let warning = if host.source.routes_rejections() { LEFT_TO_BROKER } else { DISCARDED };
    wait_until("three warnings", || host.lines(Level::WARN, warning).len() >= 3).await?;
    let lines = host.lines(Level::WARN, warning);
    ensure_eq("warnings", lines.len(), 3)?;
    for (reason, _) in REASONS {
        let call = host.calls.for_tag(reason).into_iter().next().context("not handled")?;
        let warnings: Vec<_> =
            lines.iter().filter(|line| line.field("message_id") == call.message.id).collect();
        ensure_eq(&format!("warnings about {reason}"), warnings.len(), 1)?;
        ensure_eq("the reason", warnings.first().map(|line| line.field("reason")), Some(reason))?;
    }
    Ok(Holds)
}

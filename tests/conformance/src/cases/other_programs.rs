//! Checks that a message from a third-party client is unchanged after it was rejected and then
//! redriven to its source (D-10).

use anyhow::{Result, ensure};
use pumphouse_broker_common::attributes::PACKED;
use pumphouse_contract::DeadLetterResult::{Failed, Published};
use pumphouse_contract::copy::names;
use pumphouse_store::dead_letters::Via;

use super::{Case, Holds, NotApplicable, Verdict, case, defer, reject};
use crate::backend::Sample;
use crate::fixture::{Fixture, ensure_eq};
use crate::host::HostOptions;
use crate::operator::{Operator, job, via};
use crate::recorder::Script;

pub(super) const CASES: &[Case] = &[case!(
    "D-10",
    "",
    comes_back,
    "after a deferral, a rejection and a redrive through the source, another client reads what it sent",
    unless = "the broker has no other client, or the source expects an envelope"
)];

/// The headers that a redrive may add (D-2).
const ADDED: [&str; 6] = [
    names::REDRIVEN_FROM,
    names::FIRST_MESSAGE_ID,
    names::FIRST_PUBLISHED_AT,
    names::REDRIVE_COUNT,
    names::FIRST_REJECTION,
    PACKED,
];

async fn comes_back(fixture: Fixture) -> Result<Verdict> {
    let script: Script = |earlier| if earlier == 0 { defer() } else { reject("none") };
    let options = HostOptions { script: Some(script), ..HostOptions::default() };
    let mut operator = Operator::start_with(&fixture, options).await?;
    let sent = fixture.backend().send_samples(&operator.queues.names).await?;
    let count = sent.len();
    if count == 0 {
        return Ok(NotApplicable);
    }
    operator.host.wait_for_events("CopyPublished", count).await?;
    ensure!(operator.host.calls.len() >= 2 * count, "a message was rejected without a deferral");

    // Replaces the host with a paused one. The new host knows the messages only from their dead
    // letters, and leaves the redriven messages for the other client to read.
    operator.options.is_paused = true;
    operator.replace_host().await?;
    if !operator.can_publish() {
        operator.run(job(via(Via::Source), &[]), &vec![Failed; count]).await?;
        return Ok(NotApplicable);
    }
    operator.run(job(via(Via::Source), &[]), &vec![Published; count]).await?;
    operator.host.stop().await?;

    let mut read = fixture.backend().read_samples(&operator.queues.names, count).await?;
    for sample in &mut read {
        let added = sample.extract_if(.., |(name, _)| ADDED.contains(&name.as_str())).count();
        ensure!(added > 0, "the client read an original: {sample:?}");
    }
    ensure_same(&sorted(sent), &sorted(read))?;
    Ok(Holds)
}

/// Sorts the samples, and the parts of each, for comparison. Headers with the same name keep their
/// order.
fn sorted(mut samples: Vec<Sample>) -> Vec<Sample> {
    for sample in &mut samples {
        sample.sort_by(|first, other| first.0.cmp(&other.0));
    }
    samples.sort();
    samples
}

fn ensure_same(sent: &[Sample], read: &[Sample]) -> Result<()> {
    let only_in = |these: &[Sample], others: &[Sample]| {
        let (mut parts, others) = (these.concat(), others.concat());
        parts.retain(|part| !others.contains(part));
        parts
    };
    // Reports the differing parts first, because they are easier to read than the whole messages.
    let (lost, added) = (only_in(sent, read), only_in(read, sent));
    ensure!(lost.is_empty() && added.is_empty(), "lost {lost:?}, added {added:?}");
    ensure_eq("the messages", read, sent)
}

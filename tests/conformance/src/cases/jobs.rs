//! Cases for dead-letter jobs: how they refuse, stop and report (D-5 to D-9).

use std::sync::atomic::Ordering::SeqCst;

use anyhow::{Context, Result, ensure};
use pumphouse_contract::DeadLetterResult::{
    Discarded, Failed, Handled, NotRemoved, Planned, Removed,
};
use pumphouse_store::dead_letters::{JobRequest, Operation, Redrive, Via};
use serde_json::{Value, json};
use tracing::Level;

use super::{Case, Holds, NotApplicable, Verdict, ack, case};
use crate::backend::Role;
use crate::fixture::{Fixture, ensure_eq};
use crate::host::HostOptions;
use crate::operator::{Operator, job, via};

pub(super) const CASES: &[Case] = &[
    case!(
        "D-5",
        "",
        refusal,
        "a redrive through a shared source is refused, and so is an undecodable message without a corrected body"
    ),
    case!(
        "D-6",
        "",
        cancellation,
        "a job runs although nobody waits for it; after a cancellation, the entry in progress is finished, and no other begins"
    ),
    case!(
        "D-7",
        "not removed",
        not_removed,
        "a failed removal has its own result, and a repeat removes the entry without calling the handler"
    ),
    case!(
        "D-7",
        "blocked",
        blocked,
        "an entry behind another one with the same key is redriven, and removed together with that one",
        unless = "the source keeps no order"
    ),
    case!(
        "D-8",
        "",
        description,
        "entries and results have the fields in the API's description, and a dry run changes nothing"
    ),
    case!(
        "D-9",
        "",
        audit,
        "the log says who redrove or discarded which entry, without its body or error"
    ),
];

async fn refusal(fixture: Fixture) -> Result<Verdict> {
    let options = HostOptions { neighbour: Some(Role::Source), ..HostOptions::budget(1) };
    let operator = Operator::start_with(&fixture, options).await?;
    let entry = operator.poison("a", "a", ack()).await?;
    let status = operator.run(job(via(Via::Source), &[&entry]), &[Failed]).await?;
    ensure!(format!("{status:?}").contains("another subscription reads it too"), "{status:?}");
    ensure_eq("calls", operator.host.calls.len(), 1)?;

    if fixture.configuration().decodes_everything {
        operator.host.source.faults.undecodable.store(1, SeqCst);
    }
    operator.queues.send_undecodable("b").await?;
    operator.host.wait_for_events("CopyPublished", 2).await?;
    let calls = operator.host.calls.len();
    let undecodable = operator.entries().await?.pop().context("no entry")?;
    let status = operator.run(job(via(Via::Handler), &[&undecodable]), &[Failed]).await?;
    ensure!(format!("{status:?}").contains("--with-body"), "{status:?}");
    ensure_eq("calls", operator.host.calls.len(), calls)?;

    let corrected = Redrive { body: Some(r#"{"tag":"corrected"}"#.into()), ..Redrive::default() };
    operator.run(job(Operation::Redrive(corrected), &[&undecodable]), &[Handled]).await?;
    operator.host.wait_for_ack("corrected").await?;
    operator.wait_for_depth(1).await?;
    Ok(Holds)
}

async fn cancellation(fixture: Fixture) -> Result<Verdict> {
    let operator = Operator::start(&fixture).await?;
    for tag in ["a", "b"] {
        operator.poison(tag, tag, json!({ "do": "sleep", "ms": 4_000 })).await?;
    }

    // At one entry per second, the job begins them one by one, so it can be cancelled in between.
    let slow = Redrive { rate: 1.try_into().ok(), ..Redrive::default() };
    let id = operator.begin(job(Operation::Redrive(slow), &[])).await?;
    // The first two calls rejected the messages. The third is the first redrive.
    operator.host.wait_for_events("CallStarted", 3).await?;
    operator.dead_letters().cancel(&id).await?;

    let status = operator.finish(&id).await?;
    let results: Vec<_> = status.results.iter().map(|report| report.result).collect();
    ensure!(results == [Handled] && status.cancelled && !status.is_success(), "{status:?}");
    ensure_eq("calls", operator.host.calls.len(), 3)?;
    operator.wait_for_depth(1).await?;
    Ok(Holds)
}

async fn not_removed(fixture: Fixture) -> Result<Verdict> {
    let operator = Operator::start(&fixture).await?;
    let entry = operator.poison("a", "a", ack()).await?;
    let failing_removals = &operator.host.faults.readers.fail_acks;
    failing_removals.store(usize::MAX, SeqCst);
    let status = operator.run(job(via(Via::Handler), &[&entry]), &[NotRemoved]).await?;
    ensure!(!status.is_success() && format!("{status:?}").contains("discard it"), "{status:?}");
    operator.wait_for_depth(1).await?;

    failing_removals.store(0, SeqCst);
    let status = operator.run(job(via(Via::Handler), &[&entry]), &[Removed]).await?;
    ensure!(status.is_success(), "{status:?}");
    ensure_eq("calls", operator.host.calls.len(), 2)?;
    operator.wait_for_depth(0).await?;
    Ok(Holds)
}

async fn blocked(fixture: Fixture) -> Result<Verdict> {
    let operator = Operator::start(&fixture).await?;
    let first = operator.poison("k", "first", ack()).await?;
    let second = operator.poison("k", "second", ack()).await?;
    // On an ordered queue, `second` waits behind `first`, so its result is `not-removed`. Some
    // brokers deliver both together, and the result is then `handled`.
    let status =
        operator.finish(&operator.begin(job(via(Via::Handler), &[&second])).await?).await?;
    let results: Vec<_> = status.results.iter().map(|report| report.result).collect();
    ensure!(
        results == [Handled] || (operator.is_ordered() && results == [NotRemoved]),
        "{status:?}"
    );
    ensure_eq("waiting", operator.entries().await?, vec![first.clone()])?;
    operator.run(job(Operation::Discard, &[&first]), &[Discarded]).await?;
    operator.wait_for_depth(0).await?;
    ensure_eq(
        "calls",
        ["first", "second"].map(|tag| operator.host.calls.counts(tag).len()),
        [1, 2],
    )?;
    Ok(if operator.is_ordered() { Holds } else { NotApplicable })
}

async fn description(fixture: Fixture) -> Result<Verdict> {
    let api: Value = serde_json::from_str(include_str!("../../../../docs/openapi.json"))?;
    let operator = Operator::start(&fixture).await?;
    let entry = operator.poison("a", "a", ack()).await?;
    let dry_run = JobRequest { dry_run: true, ..job(via(Via::Handler), &[&entry]) };
    let status = operator.run(dry_run, &[Planned]).await?;
    let report = json!(status.results.first());
    for (name, value) in
        [("Entry", json!(entry)), ("JobStatus", json!(status)), ("DeadLetterReport", report)]
    {
        let described = api.pointer(&format!("/components/schemas/{name}/properties"));
        ensure_eq(name, keys(&value), keys(described.context("no schema")?))?;
    }
    ensure_eq(
        "after a dry run",
        (operator.entries().await?, operator.host.calls.len()),
        (vec![entry], 1),
    )?;
    operator.wait_for_depth(1).await?;
    Ok(Holds)
}

fn keys(object: &Value) -> std::collections::BTreeSet<&String> {
    object.as_object().into_iter().flat_map(|object| object.keys()).collect()
}

async fn audit(fixture: Fixture) -> Result<Verdict> {
    let operator = Operator::start(&fixture).await?;
    let mut expected = Vec::new();
    for (operation, result) in [(via(Via::Handler), Handled), (Operation::Discard, Discarded)] {
        let entry = operator.poison("k", &format!("private {result:?}"), ack()).await?;
        operator.run(job(operation, &[&entry]), &[result]).await?;
        expected
            .extend(["started", result.label()].map(|step| format!("alice {} {step}", entry.id)));
    }
    let lines = operator.host.lines(Level::INFO, "dead letter");
    ensure!(!format!("{lines:?}").contains("private"), "{lines:?}");
    let logged =
        lines.iter().map(|line| ["caller", "entry", "result"].map(|it| line.field(it)).join(" "));
    ensure_eq("audit log", logged.collect(), expected)?;
    operator.wait_for_depth(0).await?;
    Ok(Holds)
}

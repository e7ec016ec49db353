//! Cases for messages that kill the host (C-17). No host is really killed: a case prepares the
//! store as the crashes would have left it.

use std::sync::Arc;

use anyhow::{Result, bail, ensure};
use pumphouse_contract::copy::names;
use pumphouse_contract::store::{Change, CommitResult, Key, KeyStore, LockResult};
use pumphouse_sqlite::SqliteKeyStore;

use super::{Case, Holds, NotApplicable, Verdict, ack, case, defer, metadata};
use crate::backend::Role;
use crate::fixture::{Fixture, both, ensure_eq};
use crate::host::HostOptions;

pub(super) const CASES: &[Case] = &[
    case!(
        "C-17",
        "killed",
        killed,
        "if the host died during three calls, the message is dead-lettered without a fourth"
    ),
    case!(
        "C-17",
        "released",
        released,
        "a message reaches its handler, however often it was released without a call"
    ),
    case!("C-17", "copies", copies, "the limit of three crashes doesn't apply to rejected copies"),
    case!(
        "C-17",
        "undecodable",
        undecodable,
        "a message that can't be decoded is rejected as unacceptable at any count",
        unless = "the broker has no body encoding that could be invalid"
    ),
];

/// Returns a store that looks as if the host had been killed during this many calls for the message
/// with this key.
async fn state_after_crashes(key: &Key, calls: u32) -> Result<Arc<dyn KeyStore>> {
    let state = SqliteKeyStore::open(None)?;
    let LockResult::Granted(lease) = state.lock(key).await? else { bail!("no lease") };
    let result = state.commit(&lease, Change::UnfinishedCalls(calls)).await?;
    ensure_eq("the commit", result, CommitResult::Stored)?;
    Ok(Arc::new(state))
}

async fn killed(fixture: Fixture) -> Result<Verdict> {
    let run_after_crashes = async |calls: u32| {
        let queues = fixture.create_queues().await?;
        queues.send("m", ack()).await?;
        let id = queues.receive_and_release(Role::Source, 1).await?;
        let state = state_after_crashes(&queues.suspect_key(Role::Source, &id), calls).await?;
        let host =
            queues.start_host(HostOptions { state: Some(state), ..HostOptions::budget(1) }).await?;
        queues.wait_for_depth(Role::Source, 0).await?;
        host.stop().await?;
        anyhow::Ok((queues, host))
    };
    let ((queues, after_three), (_, after_two)) =
        both(run_after_crashes(3), run_after_crashes(2)).await?;
    ensure_eq("calls after three", after_three.calls.len(), 0)?;
    ensure_eq("calls after two", after_two.calls.len(), 1)?;
    let copy = queues.take_copy(Role::DeadLetter).await?;
    ensure_eq("the reason", metadata(&copy, names::REJECTION_REASON), "DeliveryError")?;
    let description = metadata(&copy, names::REJECTION_MESSAGE);
    ensure!(
        description.contains("the host was killed during 3 earlier calls"),
        "the text is {description:?}"
    );
    Ok(Holds)
}

async fn released(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    queues.send("m", ack()).await?;
    queues.receive_and_release(Role::Source, 6).await?;
    let host = queues.start_host(HostOptions::budget(1)).await?;
    host.wait_for_ack("m").await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_eq("calls", host.calls.len(), 1)?;
    Ok(Holds)
}

async fn copies(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::budget(1)).await?;
    queues.send("m", defer()).await?;
    queues.wait_for_depth(Role::DeadLetter, 1).await?;
    host.stop().await?;
    let id = queues.receive_and_release(Role::DeadLetter, 1).await?;
    let state = state_after_crashes(&queues.suspect_key(Role::DeadLetter, &id), 3).await?;
    let options = HostOptions {
        reads: Role::DeadLetter,
        dead_letter: Some(Role::Invalid),
        invalid_message: None,
        state: Some(state),
        ..HostOptions::budget(1)
    };
    let reader = queues.start_host(options).await?;
    queues.wait_for_depth(Role::Invalid, 1).await?;
    reader.stop().await?;
    ensure_eq("calls for the copy", reader.calls.len(), 1)?;
    host.check_count(&["m"], ensure_eq("the counts", reader.calls.counts("m"), vec![1]))?;
    Ok(Holds)
}

async fn undecodable(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    queues.send_undecodable("m").await?;
    queues.receive_and_release(Role::Source, 4).await?;
    let host = queues.start_host(HostOptions::budget(1)).await?;
    if fixture.configuration().decodes_everything {
        // The encoding header has no special meaning here, so the handler gets the body.
        queues.wait_for_depth(Role::Source, 0).await?;
        host.stop().await?;
        ensure_eq("calls", host.calls.len(), 1)?;
        return Ok(NotApplicable);
    }
    queues.wait_for_depth(Role::Invalid, 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_eq("calls", host.calls.len(), 0)?;
    let copy = queues.take_copy(Role::Invalid).await?;
    ensure_eq("the reason", metadata(&copy, names::REJECTION_REASON), "Unacceptable")?;
    let description = metadata(&copy, names::REJECTION_MESSAGE);
    ensure!(description.contains("could not be decoded"), "the text is {description:?}");
    Ok(Holds)
}

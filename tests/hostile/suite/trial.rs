//! Runs the trial of one attack, which a `Row` describes.
//!
//! A call is *starved* if it fails because the host ran short of processors, memory or connections.
//! That can happen on a busy machine, so the checks tolerate it.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use pumphouse_contract::batch::BatchSettings;
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::Handler;
use pumphouse_contract::{FaultKind, Outcome, Outgoing, Reason};
use pumphouse_sandbox::{HandlerSpec, LoadedHandler, Sandbox, SandboxSettings};

use crate::calls::Call;
use crate::effects;
use crate::generated;
use crate::harness::{Harness, replace};
use crate::neighbour;
use crate::row::{Answer, Component, Expected, Recovery, Row};
use crate::rows::credentials::HIDDEN;
use crate::subscription::{DEAD, INVALID, MAX_DELIVERIES, TestSubscription, wait_until};

/// Time that a call may take beyond its deadline on a busy machine.
const TOLERANCE: Duration = Duration::from_secs(1);

/// After an attack, a good message must succeed. We send up to this many, because their calls may
/// be starved.
const MAX_STARVED_CALLS: usize = 30;

pub(crate) async fn run(harness: &Harness, row: &Row) -> Result<()> {
    neighbour::check_during(&harness.neighbour, check_guest(harness, row)).await?;
    // The sandbox's own limits must stop every guest. If the host had to kill the tenant's worker
    // process instead, a limit has a gap.
    let tenant = harness.sandbox.tenants().into_iter().find(|it| it.name == row.tenant());
    let failure = tenant.and_then(|tenant| tenant.workers.last_failure);
    ensure!(failure.is_none(), "the tenant's worker failed: {failure:?}");

    match row.expected {
        Expected::Fault(_) | Expected::Harmless(..) => {
            neighbour::check_under_attack(harness, row).await
        }
        // These guests attack the host while they are loaded, or through their subscription.
        Expected::Refused(_)
        | Expected::AcceptedOrRefused
        | Expected::Recompiled
        | Expected::FailedBatch(_)
        | Expected::Contained(..) => Ok(()),
    }
}

async fn check_guest(harness: &Harness, row: &Row) -> Result<()> {
    match &row.expected {
        Expected::Fault(kind) => check_fault(harness, row, *kind).await,
        Expected::FailedBatch(kind) => check_failed_batch(harness, row, *kind).await,
        Expected::Refused(words) => check_refused(harness, row, words).await,
        Expected::Harmless(_, answer) => check_harmless(harness, row, *answer).await,
        Expected::AcceptedOrRefused => check_accepted_or_refused(harness, row).await,
        Expected::Recompiled => check_poisoned_cache().await,
        Expected::Contained(_, attack) => effects::check(harness, row, attack).await,
    }
}

fn good_message() -> Outgoing {
    Outgoing { body: "good".into(), ..Outgoing::default() }
}

async fn check_fault(harness: &Harness, row: &Row, kind: FaultKind) -> Result<()> {
    for component in (row.components)()? {
        let path = harness.file(&component)?;
        let handler = harness.load(row, &path).await?;
        let subscription = TestSubscription::start(handler.clone()).await?;
        let id = subscription.publish((row.message)()).await?;
        check_dead_lettered(&subscription, row, &id, kind).await?;
        if row.recovery == Recovery::Swap {
            swap(&handler, &path).await?;
        }
        check_next_succeeds(&subscription).await?;
        subscription.stop().await?;
    }
    Ok(())
}

/// Checks that the batch's call ends with the fault, and that each of its messages then succeeds in
/// a separate call, without having used up a delivery.
async fn check_failed_batch(harness: &Harness, row: &Row, kind: FaultKind) -> Result<()> {
    let batch = BatchSettings { size: 3, wait: Duration::from_secs(30) };
    for component in (row.components)()? {
        let handler = harness.load(row, &harness.file(&component)?).await?;
        let subscription =
            TestSubscription::start_with(handler, |it, _| it.settings.batch = Some(batch)).await?;
        let mut ids = Vec::new();
        for _ in 0..batch.size {
            ids.push(subscription.publish(good_message()).await?);
        }
        subscription.wait_until_empty().await?;

        for id in ids {
            let calls = subscription.calls.for_message(&id);
            let [shared, alone, ..] = &*calls else { bail!("unexpected calls: {calls:?}") };
            check_call(shared, row, kind)?;
            ensure!(alone.count == 0, "the batch has cost a delivery: {calls:?}");
        }
        ensure!(subscription.is_empty(DEAD), "a message was dead-lettered");
        subscription.stop().await?;
    }
    Ok(())
}

/// Checks that the message gets all its deliveries, that each call ends with the fault, and that
/// the dead letter names the fault.
async fn check_dead_lettered(
    subscription: &TestSubscription,
    row: &Row,
    id: &str,
    kind: FaultKind,
) -> Result<()> {
    subscription.wait_until_empty().await?;
    let calls = subscription.calls.for_message(id);
    let counts: Vec<u32> = calls.iter().map(|call| call.count).collect();

    // A starved call never rejects its message, so it can cause further deliveries.
    let is_starved =
        |call: &Call| call.result.as_ref().is_err_and(|fault| fault.kind == FaultKind::Starved);
    let last = calls.iter().find(|call| call.count + 1 >= MAX_DELIVERIES && !is_starved(call));
    let is_expected = last.is_some_and(|last| counts.iter().copied().eq(0..=last.count));
    ensure!(is_expected, "unexpected calls: {calls:?}");
    for call in &calls {
        check_call(call, row, kind)?;
    }
    let copy = subscription.find_copy(DEAD, id).await?.context("it was not dead-lettered")?;
    let reason = copy.headers.text(names::REJECTION_MESSAGE).unwrap_or_default();
    ensure!(reason.contains(&format!("failed ({kind}):")), "its copy says {reason:?}");
    Ok(())
}

fn check_call(call: &Call, row: &Row, kind: FaultKind) -> Result<()> {
    let Err(fault) = &call.result else { bail!("it answered: {call:?}") };
    ensure!(accepted_kinds(kind).contains(&fault.kind), "its fault is {fault:?}");
    ensure!(fault.detail.contains(row.detail), "its fault is {fault:?}");
    ensure!(!format!("{fault:?}").contains(HIDDEN), "its fault or log shows a secret: {fault:?}");
    ensure!(call.took < row.limits.deadline + TOLERANCE, "it took {:?}", call.took);
    ensure!(!fault.detail.contains("cannot enter component instance"), "{fault:?}");
    Ok(())
}

/// The faults to accept if `kind` is expected. On a busy machine, a guest may reach its deadline
/// before it ever runs, and its call then counts as starved.
fn accepted_kinds(kind: FaultKind) -> Vec<FaultKind> {
    match kind {
        FaultKind::Deadline | FaultKind::Cpu => vec![kind, FaultKind::Starved],
        _ => vec![kind],
    }
}

/// Checks that the handler acknowledges a new message at the first attempt. If that call is
/// starved, tries again with another message.
pub(crate) async fn check_next_succeeds(subscription: &TestSubscription) -> Result<()> {
    for _ in 0..MAX_STARVED_CALLS {
        let id = subscription.publish(good_message()).await?;
        let first_call = || subscription.calls.for_message(&id).into_iter().next();
        wait_until("the next message is called", || first_call().is_some()).await?;
        match first_call().context("a call")?.result {
            Ok(Outcome::Ack) => return Ok(()),
            Err(fault) if fault.kind == FaultKind::Starved => {}
            other => bail!("the next message ended as {other:?}"),
        }
    }
    bail!("the next {MAX_STARVED_CALLS} messages were starved")
}

/// Replaces the guest with the honest handler. Skips the host's trial start of the new version,
/// because on a busy machine that could exceed the row's short deadline.
async fn swap(handler: &LoadedHandler, path: &Path) -> Result<()> {
    replace(path, &generated::honest()?)?;
    Ok(handler.activate(handler.prepare_without_start(path).await?)?)
}

async fn check_harmless(harness: &Harness, row: &Row, answer: Answer) -> Result<()> {
    let component = (row.components)()?.pop().context("a component")?;
    let path = harness.file(&component)?;
    let handler = harness.load(row, &path).await?;
    let subscription = TestSubscription::start(handler.clone()).await?;
    let id = subscription.publish((row.message)()).await?;
    subscription.wait_until_empty().await?;
    let calls = subscription.calls.for_message(&id);
    let [call] = calls.as_slice() else { bail!("called {} times: {calls:?}", calls.len()) };
    match (answer, &call.result) {
        (Answer::Ack, Ok(Outcome::Ack)) => {}
        (Answer::AckAndFailedLastCall(text), Ok(Outcome::Ack)) => {
            let version = handler.version();
            swap(&handler, &path).await?;
            let is_listed = || version.failed_requests().iter().any(|it| it.detail.contains(text));
            let ended = wait_until("the last call ends", is_listed).await;
            ended.with_context(|| format!("the status lists {:?}", version.failed_requests()))?;
        }
        (Answer::Rejects(is_expected), Ok(Outcome::Reject(rejection))) => {
            ensure!(is_expected(&rejection.description), "it says {:?}", rejection.description);
            let queue = if rejection.reason == Reason::Unacceptable { INVALID } else { DEAD };
            ensure!(subscription.find_copy(queue, &id).await?.is_some(), "its copy is missing");
        }
        (_, other) => bail!("it ended as {other:?}"),
    }
    if row.recovery == Recovery::Swap {
        swap(&handler, &path).await?;
    }
    check_next_succeeds(&subscription).await?;
    subscription.stop().await
}

/// Checks that the host refuses the component, both for a new handler and as a replacement. After a
/// refused replacement, the running version must continue.
async fn check_refused(harness: &Harness, row: &Row, words: &[&str]) -> Result<()> {
    let components = (row.components)()?;
    for component in &components {
        let Err(error) = harness.load(row, &harness.file(component)?).await else {
            bail!("it was accepted")
        };
        let text = format!("{error:#}");
        ensure!(words.iter().all(|word| text.contains(word)), "unexpected error: {text}");
        ensure!(text.len() < 4_096, "the refusal is {} bytes long", text.len());
    }
    let path = harness.file(&Component::Generated(generated::honest()?))?;
    let handler = harness.load(row, &path).await?;
    let subscription = TestSubscription::start(handler.clone()).await?;
    replace(&path, &bytes_of(components.first().context("a component")?)?)?;
    ensure!(handler.prepare(&path).await.is_err(), "it was accepted as a replacement");
    check_next_succeeds(&subscription).await?;
    subscription.stop().await
}

fn bytes_of(component: &Component) -> Result<Vec<u8>> {
    match component {
        Component::Built(path) => Ok(std::fs::read(path)?),
        Component::Generated(bytes) => Ok(bytes.clone()),
    }
}

/// Checks a component that the host may either accept or refuse. If it is accepted, its calls must
/// end. Either way, an honest component must still load and run afterwards.
async fn check_accepted_or_refused(harness: &Harness, row: &Row) -> Result<()> {
    for component in (row.components)()? {
        let Ok(handler) = harness.load(row, &harness.file(&component)?).await else { continue };
        let subscription = TestSubscription::start(handler).await?;
        subscription.publish(good_message()).await?;
        subscription.wait_until_empty().await?;
        subscription.stop().await?;
    }
    let honest = harness.file(&Component::Generated(generated::salted(1)?))?;
    let subscription = TestSubscription::start(harness.load(row, &honest).await?).await?;
    check_next_succeeds(&subscription).await?;
    subscription.stop().await
}

/// The host must never run changed files from its cache. It detects them and compiles the component
/// again.
async fn check_poisoned_cache() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let (folder, component) = (dir.path().join("compiled"), dir.path().join("honest.wasm"));
    std::fs::write(&component, generated::honest()?)?;
    let start = || {
        let cache = Some(folder.clone());
        pumphouse_sandbox::start(SandboxSettings {
            cache,
            max_instances: 4,
            ..SandboxSettings::default()
        })
    };
    check_handler_runs(&start()?, &component).await?;
    for poison in [
        (|bytes| flip(bytes)) as fn(&mut Vec<u8>),
        |bytes| bytes.truncate(bytes.len() / 2),
        Vec::clear,
    ] {
        let files = files_of(&folder)?;
        ensure!(!files.is_empty(), "nothing was cached in {}", folder.display());
        for file in files {
            let mut bytes = std::fs::read(&file)?;
            poison(&mut bytes);
            replace(&file, &bytes)?;
        }
        check_handler_runs(&start()?, &component).await?;
    }
    Ok(())
}

fn flip(bytes: &mut [u8]) {
    let middle = bytes.len() / 2;
    if let Some(byte) = bytes.get_mut(middle) {
        *byte ^= 0xff;
    }
}

async fn check_handler_runs(sandbox: &Sandbox, component: &Path) -> Result<()> {
    let spec = HandlerSpec::new("acme/cached", component);
    let subscription = TestSubscription::start(sandbox.load(spec).await?).await?;
    check_next_succeeds(&subscription).await?;
    subscription.stop().await?;
    sandbox.shutdown();
    Ok(())
}

fn files_of(folder: &Path) -> Result<Vec<std::path::PathBuf>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() { files.extend(files_of(&path)?) } else { files.push(path) }
    }
    Ok(files)
}

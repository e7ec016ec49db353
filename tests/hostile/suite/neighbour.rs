//! Checks that a hostile guest doesn't starve the neighbour.
//!
//! No check compares times, because a busy machine would fail it. Instead, the guest attacks
//! without a deadline until the neighbour has handled its messages. If the neighbour had to wait
//! for the guest, it would never finish, and the test would time out.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use pumphouse_contract::Outcome;
use pumphouse_contract::ports::Handler;
use pumphouse_sandbox::{HandlerSpec, LoadedHandler, TenantLimits};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::generated;
use crate::harness::{GUEST_THREADS, Harness, spec};
use crate::measure::invocation;
use crate::row::{Component, Expected, Row, body};
use crate::rows::hostile;
use crate::subscription::{TestSubscription, WAIT_TIMEOUT, wait_until};

/// The number of concurrent calls of an attack. The sandbox runs four calls for each thread, so
/// this is one more than it has room for.
const ATTACK_CALLS: usize = 4 * GUEST_THREADS + 1;

/// A deadline that no attack reaches.
const NO_DEADLINE: Duration = Duration::from_secs(3_600);

/// Number of messages that the neighbour must handle during an attack, one after another.
const MESSAGES: usize = 5;

/// The pause between two messages during the rest of a trial.
const PAUSE: Duration = Duration::from_millis(100);

/// Runs a trial, and checks that the neighbour handles one message after another meanwhile.
pub(crate) async fn check_during(
    neighbour: &TestSubscription,
    trial: impl Future<Output = Result<()>>,
) -> Result<()> {
    let mut trial = std::pin::pin!(trial);
    loop {
        let mut message = std::pin::pin!(check_message(neighbour, WAIT_TIMEOUT));
        tokio::select! {
            result = &mut trial => return result.and(message.await),
            result = &mut message => result?,
        }
        if let Ok(result) = timeout(PAUSE, &mut trial).await {
            return result;
        }
    }
}

/// Checks that the neighbour handles messages while the row's guest runs as many calls as the
/// sandbox allows.
pub(crate) async fn check_under_attack(harness: &Harness, row: &Row) -> Result<()> {
    let attacker = load_attacker(harness, row, None).await?;
    attack(harness, row, &attacker, &harness.neighbour, WAIT_TIMEOUT).await
}

/// Tests that the check can fail. Here, the neighbour belongs to the attacker's tenant, whose
/// endless calls use up all of that tenant's instances. The check must report that it starves.
pub(crate) async fn check_that_starving_is_noticed(harness: &Harness) -> Result<()> {
    let row = hostile("starving", "", "loop", Expected::AcceptedOrRefused);
    let attacker = load_attacker(harness, &row, Some(ATTACK_CALLS)).await?;
    let path = harness.file(&Component::Generated(generated::honest()?))?;
    let victim = TestSubscription::start(harness.load(&row, &path).await?).await?;

    let Err(error) = attack(harness, &row, &attacker, &victim, Duration::from_secs(1)).await else {
        bail!("the starved neighbour was accepted")
    };
    ensure!(error.is::<Starved>(), "unexpected error: {error:#}");

    check_message(&victim, WAIT_TIMEOUT).await.context("after the attack")?;
    victim.stop().await
}

/// Loads the row's guest without a deadline. All its calls may compute concurrently.
async fn load_attacker(
    harness: &Harness,
    row: &Row,
    instances: Option<usize>,
) -> Result<Arc<LoadedHandler>> {
    let component = (row.components)()?.pop().context("a component")?;
    let tenant = row.tenant();
    let limits = TenantLimits { max_running: ATTACK_CALLS, instances, ..TenantLimits::default() };
    harness.sandbox.set_tenant(&tenant, limits);

    let name = format!("{tenant}/attacker");
    let mut spec = HandlerSpec { name, ..spec(row, &harness.file(&component)?) };
    spec.limits.deadline = NO_DEADLINE;
    Ok(harness.sandbox.load(spec).await?)
}

/// Calls the attacker again and again, until the neighbour has handled its messages.
async fn attack(
    harness: &Harness,
    row: &Row,
    attacker: &Arc<LoadedHandler>,
    neighbour: &TestSubscription,
    patience: Duration,
) -> Result<()> {
    let _only_attack = harness.attack.lock().await;
    let started = Arc::new(AtomicUsize::new(0));
    let mut callers = JoinSet::new();
    for _ in 0..ATTACK_CALLS {
        let (version, started) = (attacker.version(), started.clone());
        let invocation = invocation((row.message)());
        callers.spawn(async move {
            while let Ok(call) = version.ready().await {
                started.fetch_add(1, Ordering::Relaxed);
                call.run(invocation.clone()).await;
            }
        });
    }
    // If a TCP grant allows only a few connections, one call can hold them all, and the other calls
    // can't start. Then wait for only one call.
    let has_small_rule = attacker.max_calls().is_some_and(|max| max < ATTACK_CALLS);
    let calls = if has_small_rule { 1 } else { ATTACK_CALLS };
    wait_until("the attack begins", || started.load(Ordering::Relaxed) >= calls).await?;

    for _ in 0..MESSAGES {
        check_message(neighbour, patience).await?;
    }
    ensure!(callers.try_join_next().is_none(), "the attack ended early");
    Ok(())
}

/// Checks that the neighbour acknowledges a new message with its first call.
async fn check_message(neighbour: &TestSubscription, patience: Duration) -> Result<()> {
    let id = neighbour.publish(body("good")).await?;
    let first_call = async {
        loop {
            match neighbour.calls.for_message(&id).into_iter().next() {
                Some(call) => return call,
                None => sleep(Duration::from_millis(5)).await,
            }
        }
    };
    let call = timeout(patience, first_call).await.ok().context(Starved)?;
    ensure!(call.result == Ok(Outcome::Ack), "the neighbour's call ended as {call:?}");
    Ok(())
}

#[derive(Debug)]
struct Starved;

impl std::fmt::Display for Starved {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("the neighbour is starved: its message was not handled")
    }
}

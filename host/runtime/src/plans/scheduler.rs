//! Decides which tenants on plans are awake: leases those that have due messages, for as long as the
//! host has room, and puts idle ones to sleep.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Timestamp;
use pumphouse_contract::store::StoreError;
use pumphouse_store::signups::Signup;
use tokio::time::{Instant, sleep, timeout};

use super::Plans;
use super::awake::{Awake, Stop, circumstances};
use crate::error::run_blocking;

/// The host may have one awake tenant for this much of its memory. A small handler's process takes
/// a third of it.
const BYTES_PER_TENANT: u64 = 16 << 20;
const MIN_AWAKE: usize = 4;
const MAX_AWAKE: usize = 1_024;
/// How many tenants are loaded concurrently. More would delay the calls of the others.
const MAX_LOADING: usize = 8;

const IDLE_TIME: Duration = Duration::from_secs(30);
/// Replaces `IDLE_TIME` while the host is short of room.
const SHORT_IDLE_TIME: Duration = Duration::from_millis(100);
/// A busy tenant stays awake for this long before it must make room.
const MIN_TURN: Duration = Duration::from_secs(10);

/// A host that dies keeps its tenants waiting for this long.
const LEASE: Duration = Duration::from_secs(10);
/// How often the awake tenants' rows are read, and their leases renewed.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);
/// How often the host looks for due messages that it hasn't moved itself: those of other hosts, and
/// retries.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const BUSY_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Lets the requests for leases of many messages share one round.
const MIN_LEASE_INTERVAL: Duration = Duration::from_millis(5);
const ERASURE_OVERLAP_MILLIS: u64 = 5_000;

/// Never returns. Sends no request to the store while the file has no plans.
pub(crate) async fn run(plans: Arc<Plans>) {
    let room = usize::try_from(pumphouse_sandbox::host_memory() / BYTES_PER_TENANT);
    let room = room.unwrap_or(MAX_AWAKE).clamp(MIN_AWAKE, MAX_AWAKE);
    tokio::join!(lease(&plans, room), follow(&plans, room), poll(&plans), erase_code(&plans));
}

/// Wakes the tenants that have waited longest.
async fn lease(plans: &Arc<Plans>, room: usize) {
    let (signups, registry) = (&plans.services.store.signups, &plans.services.registry);
    let mut unblocked_for = None;
    while !registry.closing.is_cancelled() {
        let (free, file) = (make_room(plans, room), registry.active());
        let mut shared = file.config.shared_subscriptions();
        let is_running = shared.any(|(subscription, _)| !registry.is_paused(&subscription.name));

        let circumstances = circumstances(&plans.services);
        if !is_running {
            unblocked_for = None;
        } else if unblocked_for.as_ref() != Some(&circumstances) {
            // After a failure, the next round tries again.
            unblocked_for =
                signups.unblock(circumstances.clone()).await.ok().and(Some(circumstances));
        }

        let mut interval = if free == 0 { BUSY_POLL_INTERVAL } else { POLL_INTERVAL };
        if free > 0 && is_running {
            let names = file.config.plans.keys().cloned().collect();
            // `follow` reports a failing store.
            let leased = signups.lease(plans.host, names, free, LEASE).await.unwrap_or_default();
            if leased.len() == free {
                interval = Duration::ZERO;
            }
            leased.into_iter().for_each(|signup| start_leased(plans, signup));
        }

        sleep(MIN_LEASE_INTERVAL).await;
        let _ = timeout(interval, plans.has_work.notified()).await;
    }
}

/// If this host can't run the tenant after all, the lease runs out.
fn start_leased(plans: &Arc<Plans>, signup: Signup) {
    plans.load(signup.clone(), |tenant| {
        tenant.follow(signup);
        tenant.set_leased(true);
    });
}

/// Puts idle tenants to sleep if the host is nearly full. Returns how many it may lease now.
fn make_room(plans: &Plans, room: usize) -> usize {
    let (all, services) = (plans.all(), &plans.services);
    let awake = Vec::from_iter(all.iter().filter(|tenant| !tenant.is_stopping()));

    let excess = awake.len().saturating_sub(room - room / 4);
    if excess > 0 {
        let mut idle = Vec::from_iter(awake.iter().map(|it| (it.idle_time(services), *it)));
        idle.retain(|(time, _)| *time >= SHORT_IDLE_TIME);
        idle.sort_by_cached_key(|(time, it)| (it.has_state(services), std::cmp::Reverse(*time)));
        idle.into_iter().take(excess).for_each(|(_, tenant)| plans.stop(tenant, Stop::Unneeded));
    }

    let loading = awake.iter().filter(|tenant| tenant.is_loading()).count();
    let used = all.len() + services.sandbox.released_tenants();
    room.saturating_sub(used).min(MAX_LOADING.saturating_sub(loading))
}

/// Keeps the awake tenants up to date, and puts them to sleep.
async fn follow(plans: &Plans, room: usize) {
    let mut has_failed = false;
    loop {
        sleep(FOLLOW_INTERVAL).await;
        let all = plans.all();
        if all.is_empty() {
            continue;
        }

        let result = renew(plans, &all).await.and(read_rows(plans, &all).await);
        if let (Err(error), false) = (&result, has_failed) {
            tracing::warn!(%error, "tenants on plans not refreshed");
        }
        has_failed = result.is_err();

        let awake = Vec::from_iter(all.iter().filter(|tenant| !tenant.is_stopping()));
        for tenant in &awake {
            if tenant.idle_time(&plans.services) >= IDLE_TIME && !tenant.has_state(&plans.services)
            {
                plans.stop(tenant, Stop::Unneeded);
            }
        }
        // If all places are taken, others may be waiting. They then get the tenants' places in turn.
        let has_had_turn = |it: &&&Arc<Awake>| it.since.elapsed() >= MIN_TURN && !it.has_requests();
        if awake.len() >= room
            && let Some(oldest) = awake.iter().filter(has_had_turn).min_by_key(|it| it.since)
        {
            plans.stop(oldest, Stop::Unneeded);
        }
    }
}

async fn renew(plans: &Plans, all: &[Arc<Awake>]) -> Result<(), StoreError> {
    let leased = Vec::from_iter(all.iter().filter(|tenant| tenant.is_leased()));
    if leased.is_empty() {
        return Ok(());
    }

    let names = leased.iter().map(|tenant| tenant.name.clone()).collect();
    let kept = plans.services.store.signups.renew(plans.host, names, LEASE).await?;
    let kept = BTreeSet::from_iter(kept);
    leased.iter().filter(|it| !kept.contains(&it.name)).for_each(|it| it.set_leased(false));
    Ok(())
}

async fn read_rows(plans: &Plans, all: &[Arc<Awake>]) -> Result<(), StoreError> {
    let before = Vec::from_iter(all.iter().map(|tenant| tenant.signup().revision));
    let names = all.iter().map(|tenant| tenant.name.clone()).collect();
    let rows = plans.services.store.signups.get(names).await?;
    let rows = BTreeMap::from_iter(rows.into_iter().map(|row| (row.name.clone(), row)));

    for (tenant, revision) in all.iter().zip(before) {
        // Otherwise this host has changed the tenant meanwhile, and the answer may be older.
        if tenant.signup().revision == revision {
            plans.follow(tenant, rows.get(&tenant.name).cloned());
        }
    }
    Ok(())
}

/// Tells the leased tenants' pumps about due messages, with one request for all of them.
async fn poll(plans: &Plans) {
    let mut found_at = Instant::now();
    loop {
        let is_busy = found_at.elapsed() < FOLLOW_INTERVAL;
        sleep(if is_busy { BUSY_POLL_INTERVAL } else { POLL_INTERVAL }).await;
        let all = plans.all();
        let queues = Vec::from_iter(all.iter().flat_map(|it| it.waiting_queues(&plans.services)));
        if queues.is_empty() {
            continue;
        }

        let due = plans.services.store.backlogs.with_due_messages(queues).await.unwrap_or_default();
        if !due.is_empty() {
            found_at = Instant::now();
            plans.notify(&Vec::from_iter(due.iter().map(|queue| queue.tenant.as_str())));
        }
    }
}

/// Deletes this host's compiled code and figures of erased tenants, also of those that were erased
/// while it was down.
async fn erase_code(plans: &Plans) {
    let (mut since, mut applied) = (Timestamp(0), Vec::new());
    loop {
        sleep(FOLLOW_INTERVAL).await;
        if plans.services.registry.active().config.plans.is_empty() {
            continue;
        }

        let Ok(erasures) = plans.services.store.signups.erasures(since).await else { continue };
        for erasure in erasures.iter().filter(|it| !applied.contains(*it)) {
            let name = erasure.name.clone();
            if !plans.is_in_file(&name) && !plans.tenants.lock().awake.contains_key(&name) {
                plans.services.erase_activity(&name);
                let sandbox = plans.services.sandbox.clone();
                let _ = run_blocking(move || sandbox.reset_tenant(&name, 0)).await;
            }
        }

        // Erasures can be committed in another order than that of their times.
        let latest = erasures.last().map_or(0, |it| it.at.0.saturating_sub(ERASURE_OVERLAP_MILLIS));
        since = since.max(Timestamp(latest));
        applied = erasures.into_iter().filter(|it| it.at >= since).collect();
    }
}

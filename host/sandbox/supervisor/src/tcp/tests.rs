//! Tests the limits on a handler's TCP connections, without real sockets.
//!
//! `table.rs` explains retiring and due work.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_protocol::network::TcpRule;
use tokio::time::{advance, timeout};

use super::limit::{
    AdmittedCall, ConnectionPermit, InstanceConnections, TcpLimits, VersionConnections,
};
use super::table::{CallEnd, MAX_SURPLUS_TIME};
use crate::abort::AbortSignal;

fn add_version(limits: &TcpLimits, max_connections: usize) -> VersionConnections {
    let rule = TcpRule { max_connections, ..TcpRule::parse("db:1").unwrap() };
    limits.add_version("acme/orders", &[rule]).unwrap()
}

struct Call {
    instance: Arc<InstanceConnections>,
    permits: Vec<ConnectionPermit>,
    abort: AbortSignal,
}

impl Call {
    fn begin(version: &VersionConnections, connections: usize) -> Self {
        let abort = AbortSignal::for_call();
        let mut call = Self { instance: version.add_instance(&abort), permits: Vec::new(), abort };
        (0..connections).for_each(|_| call.connect());
        call
    }

    /// Runs a call with this many connections to its end, so that its instance is idle.
    fn finished(version: &VersionConnections, connections: usize) -> Self {
        let call = Self::begin(version, connections);
        call.instance.end_call(CallEnd::Done);
        call
    }

    fn connect(&mut self) {
        self.permits.push(self.instance.request("db", 1).unwrap());
    }

    /// The number of the instance's connections that were allowed, and aren't closed yet.
    fn open(&self) -> usize {
        self.permits.iter().filter(|it| it.signal.has_changed().unwrap_or(false)).count()
    }

    fn try_reuse(&self) -> bool {
        self.instance.is_reusable() && self.instance.begin_call(&self.abort)
    }
}

/// Admits as many calls as can start without waiting.
async fn admit_all(version: &VersionConnections) -> Vec<AdmittedCall> {
    let mut calls = Vec::new();
    while let Ok(call) = timeout(Duration::from_millis(1), version.admit()).await {
        calls.push(call);
    }
    calls
}

#[tokio::test(start_paused = true)]
async fn the_default_limit_lets_sixteen_calls_run_with_three_connections_each() {
    let version = add_version(&TcpLimits::default(), TcpRule::DEFAULT_MAX_CONNECTIONS);
    assert_eq!(admit_all(&version).await.len(), 16);

    let _idle = Vec::from_iter((0..16).map(|_| Call::finished(&version, 3)));
    assert_eq!(admit_all(&version).await.len(), 16);
}

#[tokio::test(start_paused = true)]
async fn one_unusual_call_costs_only_its_own_connections_and_only_until_others_wait() {
    let limits = TcpLimits::default();
    let version = add_version(&limits, 48);
    let (unusual, _ordinary) = (Call::finished(&version, 10), Call::finished(&version, 1));
    let running = admit_all(&version).await;
    // Two calls get the idle instances, which hold 11 of the 48 connections. Each of the other 37
    // is expected to open one.
    assert_eq!(running.len(), 39);

    assert!(unusual.try_reuse());
    let mut next = pin!(version.admit());
    assert!(timeout(Duration::from_secs(1), &mut next).await.is_err());
    let cause = limits.explain_wait("acme").unwrap();
    assert!(cause.starts_with("acme/orders needs more than 48 connections to db:1;"), "{cause}");

    unusual.instance.end_call(CallEnd::Done);
    drop(running);
    drop(next.await);
    assert_eq!((unusual.open(), admit_all(&version).await.len()), (0, 48));
    assert_eq!(limits.explain_wait("acme"), None);
}

#[test]
fn at_the_limit_the_idle_instance_with_the_most_connections_is_retired() {
    let version = add_version(&TcpLimits::default(), 6);
    let idle = [1, 4, 1].map(|connections| Call::finished(&version, connections));
    let new = Call::begin(&version, 1);
    assert_eq!((idle.each_ref().map(Call::open), new.open()), ([1, 0, 1], 1));
}

#[test]
fn calls_that_block_each_other_are_aborted_youngest_first() {
    let version = add_version(&TcpLimits::default(), 4);
    let [mut old, mut young] = [2, 2].map(|connections| Call::begin(&version, connections));
    old.connect();
    old.instance.break_deadlocks();
    assert!(!young.abort.is_aborted(), "it may still finish");

    young.connect();
    old.instance.break_deadlocks();
    old.instance.break_deadlocks();
    assert_eq!((old.abort.is_aborted(), young.abort.is_aborted()), (false, true));
    drop(young);
    assert_eq!(old.open(), 3);
}

#[tokio::test(start_paused = true)]
async fn only_the_last_idle_instance_keeps_its_connections_after_a_burst() {
    let limits = TcpLimits::default();
    let version = add_version(&limits, 48);
    let idle = [1, 1, 1].map(|connections| Call::finished(&version, connections));
    for (time, expected) in [(Duration::ZERO, [false; 3]), (MAX_SURPLUS_TIME, [true, true, false])]
    {
        advance(time).await;
        assert_eq!(idle.each_ref().map(|call| call.instance.is_surplus()), expected);
    }
}

#[test]
fn an_instance_with_due_work_is_the_last_to_lose_its_connections() {
    let version = add_version(&TcpLimits::default(), 3);
    let (with_work, without) = (Call::begin(&version, 2), Call::finished(&version, 1));
    with_work.instance.end_call(CallEnd::WithDueWork);
    let new = Call::begin(&version, 1);
    assert_eq!([&with_work, &without, &new].map(Call::open), [2, 0, 1]);
}

#[test]
fn a_new_version_takes_connections_from_idle_instances_only() {
    let limits = TcpLimits::default();
    let versions = [add_version(&limits, 1), add_version(&limits, 1)];
    let [old, new] = versions.each_ref().map(|version| Call::begin(version, 1));
    assert_eq!((old.open(), new.open()), (1, 0));

    old.instance.end_call(CallEnd::Done);
    assert_eq!((old.open(), new.open()), (0, 1));
    assert!(!old.try_reuse());
}

#[test]
fn a_busy_version_does_not_starve_a_new_one() {
    let limits = TcpLimits::default();
    let old = add_version(&limits, 64);
    Call::begin(&old, 1).instance.end_call(CallEnd::Done);
    let running: Vec<_> = (0..64).map(|_| Call::begin(&old, 1)).collect();
    let new = Call::begin(&add_version(&limits, 64), 1);
    assert_eq!(new.open(), 0);

    running[0].instance.end_call(CallEnd::Done);
    assert_eq!(new.open(), 1);
    running[1].instance.end_call(CallEnd::Done);
    assert!(running[1].try_reuse());
}

#[test]
fn a_full_tenant_loses_only_its_idle_connections() {
    let limits = TcpLimits::default();
    let version = add_version(&limits, 64);
    let (idle, running) = (Call::begin(&version, 1), Call::begin(&version, 1));
    idle.instance.end_call(CallEnd::Done);

    limits.close_idle(|tenant| tenant == "globex");
    assert_eq!(idle.open(), 1);
    limits.close_idle(|tenant| tenant == "acme");
    assert_eq!((idle.open(), running.open()), (0, 1));
}

#[test]
fn a_failure_ends_the_connected_instances_that_were_idle_then() {
    let version = add_version(&TcpLimits::default(), 64);
    // Each pair has a call's number of connections, and how it ends.
    let ends = [(1, CallEnd::Done), (0, CallEnd::Done), (1, CallEnd::Failed), (1, CallEnd::Done)];
    let calls = ends.map(|(connections, end)| {
        let call = Call::begin(&version, connections);
        call.instance.end_call(end);
        call
    });

    assert_eq!(
        calls.each_ref().map(|call| call.instance.is_reusable()),
        [false, true, false, true]
    );
    assert!(calls[0].instance.begin_call(&calls[0].abort), "it still gets its last call");
}

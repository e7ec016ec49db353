//! The limits, without sockets.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_protocol::network::TcpRule;
use tokio::time::{advance, timeout};

use super::demand::WINDOW;
use super::limit::{ConnectionPermit, InstanceConnections, TcpLimits, VersionConnections};

fn add_version(limits: &TcpLimits, max_connections: usize) -> VersionConnections {
    let rule = TcpRule { max_connections, ..TcpRule::parse("db:1").unwrap() };
    limits.add_version("acme/orders", &[rule]).unwrap()
}

struct Call {
    instance: Arc<InstanceConnections>,
    permits: Vec<ConnectionPermit>,
}

impl Call {
    fn begin(version: &VersionConnections, connections: usize) -> Self {
        let mut call = Self { instance: version.add_instance(), permits: Vec::new() };
        (0..connections).for_each(|_| call.connect());
        call
    }

    fn connect(&mut self) {
        self.permits.push(self.instance.request("db", 1).unwrap());
    }

    fn open(&self) -> usize {
        self.permits.iter().filter(|it| it.signal.has_changed().unwrap_or(false)).count()
    }
}

async fn concurrent_calls(version: &VersionConnections) -> usize {
    let mut reservations = Vec::new();
    while let Ok(permits) = timeout(Duration::from_millis(1), version.reserve()).await {
        reservations.push(permits);
    }
    reservations.len()
}

#[tokio::test(start_paused = true)]
async fn calls_reserve_as_many_connections_as_recent_instances_needed() {
    let version = add_version(&TcpLimits::default(), 12);
    assert_eq!(concurrent_calls(&version).await, 3);

    for (connections, expected) in [(1, 12), (3, 4), (1, 4), (1, 12), (20, 1)] {
        advance(WINDOW).await;
        Call::begin(&version, connections).instance.end_call(true);
        assert_eq!(concurrent_calls(&version).await, expected, "after {connections}");
    }
}

#[test]
fn a_cold_burst_of_calls_that_need_several_connections_finishes_within_the_limit() {
    for (max, needed) in [(2, 2), (3, 3), (8, 3), (64, 3), (64, 16)] {
        let version = add_version(&TcpLimits::default(), max);
        let mut running: Vec<_> = (0..80).map(|_| Call::begin(&version, 1)).collect();
        let mut idle = Vec::new();

        // The calls take turns, so that as many as possible have a part of what they need.
        while !running.is_empty() {
            let next = running.iter().position(|call| call.open() == call.permits.len());
            let mut call = running.remove(next.expect("a call that doesn't wait"));
            if call.open() == needed {
                call.instance.end_call(true);
                idle.push(call);
            } else {
                call.connect();
                running.push(call);
            }
            assert!(running.iter().chain(&idle).map(Call::open).sum::<usize>() <= max);
        }
    }
}

#[test]
fn a_new_version_takes_connections_from_idle_instances_only() {
    let limits = TcpLimits::default();
    let old = Call::begin(&add_version(&limits, 1), 1);
    let new = Call::begin(&add_version(&limits, 1), 1);
    assert_eq!((old.open(), new.open()), (1, 0));

    old.instance.end_call(true);
    assert_eq!((old.open(), new.open()), (0, 1));
    assert!(!old.instance.try_reuse(false));
}

#[test]
fn a_busy_version_does_not_starve_a_new_one() {
    let limits = TcpLimits::default();
    let old = add_version(&limits, 64);
    Call::begin(&old, 1).instance.end_call(true);
    let running: Vec<_> = (0..64).map(|_| Call::begin(&old, 1)).collect();
    let new = Call::begin(&add_version(&limits, 64), 1);
    assert_eq!(new.open(), 0);

    running[0].instance.end_call(true);
    assert_eq!(new.open(), 1);
    running[1].instance.end_call(true);
    assert!(running[1].instance.try_reuse(false));
}

#[test]
fn a_full_tenant_loses_only_its_idle_connections() {
    let limits = TcpLimits::default();
    let version = add_version(&limits, 64);
    let (idle, running) = (Call::begin(&version, 1), Call::begin(&version, 1));
    idle.instance.end_call(true);

    limits.close_idle_if(|tenant| tenant == "globex");
    assert_eq!(idle.open(), 1);
    limits.close_idle_if(|tenant| tenant == "acme");
    assert_eq!((idle.open(), running.open()), (0, 1));
}

#[test]
fn a_retry_skips_connected_instances_that_were_idle_at_the_last_failure() {
    let version = add_version(&TcpLimits::default(), 64);
    let calls = [(1, true), (0, true), (1, false), (1, true)].map(|(connections, is_ack)| {
        let call = Call::begin(&version, connections);
        call.instance.end_call(is_ack);
        call
    });

    let [earlier, unconnected, _failed, later] = &calls;
    assert!(!earlier.instance.try_reuse(true));
    assert!(earlier.instance.try_reuse(false));
    assert!(unconnected.instance.try_reuse(true));
    assert!(later.instance.try_reuse(true));
}

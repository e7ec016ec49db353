//! Tests that the host replaces the worker of a tenant that ignores its limits.

use std::time::Duration;

use futures_util::future::join_all;
use libtest_mimic::Trial;
use pumphouse_contract::FaultKind;
use pumphouse_contract::isolation::WorkerFailure;
use pumphouse_sandbox::{HandlerSpec, Limits, SandboxSettings, TenantLimits};
use tokio::io::{copy, sink};
use tokio::time::{sleep, timeout};

use super::common::{
    component, deadline_ms, deploy, eventually, handler_with, no_deadline, read_wat,
};
use super::compiler::{endless_loop, passive_segments, recursion, uses_its_memory};
use super::host::{Handler, Host, MAX_DELAY, is_gone, listen, local_rule, settings};
use super::trial;

/// Attacks of an escaped tenant, with the reason in its status and the fault of the call.
const ATTACKS: [(&str, WorkerFailure, FaultKind); 4] = [
    ("allocate", WorkerFailure::Memory, FaultKind::Memory),
    ("page-tables", WorkerFailure::Memory, FaultKind::Memory),
    ("abort", WorkerFailure::Crashed, FaultKind::Trap),
    ("end-main-thread", WorkerFailure::Killed, FaultKind::Host),
];

pub(super) fn trials() -> Vec<Trial> {
    let mut trials = trials![
        a_recursion_without_time_checks_harms_only_its_tenant,
        passive_segments_harm_only_their_tenant,
        computing_between_calls_is_charged_and_stopped,
        short_deadlines_do_not_give_a_larger_share,
        an_honest_worker_survives_many_deployments,
        idle_workers_and_then_the_largest_end_if_memory_runs_short,
        a_worker_that_took_memory_without_asking_dies_if_a_neighbour_needs_it,
        socket_buffers_count_as_memory,
        a_closed_connection_counts_until_its_data_is_sent,
        a_frozen_worker_is_replaced,
        an_idle_tenant_has_no_process,
        a_shutdown_ends_a_worker_that_ignores_it,
    ];
    trials.extend(ATTACKS.map(|(attack, failure, kind)| {
        trial(&format!("a_worker_is_replaced_after_{attack}"), async move || {
            let attacker = Host::new().attacker(no_deadline(), &[]).await;
            assert_eq!(attacker.call(attack).await.result.unwrap_err().kind, kind);
            assert_eq!(attacker.status().workers.failures, [(failure, 1)]);
            attacker.expect_ack().await;
        })
    }));
    trials
}

/// Makes two deliveries of a message whose call gets its worker killed. Each time, the same tenant
/// also has an innocent call running. The first time, both calls fail. The second time, the host
/// runs the suspect message in a separate worker, so the innocent call goes on. Returns the guilty
/// handler and its second fault.
async fn deliver_twice(component: &str, limits: Limits) -> (Handler, FaultKind) {
    let host = Host::new();
    let guilty = host.load("attacker/guilty", component, limits).await;
    let innocent = host.load("attacker/innocent", &endless_loop(), no_deadline()).await;
    let neighbour = host.neighbour().await;
    let attack = async || {
        eventually("the innocent call", || innocent.status().running == 1).await;
        neighbour.stays_unharmed_during(guilty.call("guilty")).await.result.unwrap_err()
    };

    // The host can't know yet which call is to blame.
    let (interrupted, ()) = tokio::join!(innocent.call("first"), async {
        let fault = attack().await;
        assert_eq!(fault.kind, FaultKind::Host, "{}", fault.detail);
    });
    assert_eq!(interrupted.result.unwrap_err().kind, FaultKind::Host);

    let fault = tokio::select! {
        biased;
        report = innocent.call("second") => panic!("interrupted again: {report:?}"),
        fault = attack() => fault,
    };
    (guilty, fault.kind)
}

async fn a_recursion_without_time_checks_harms_only_its_tenant() {
    let (guilty, kind) = deliver_twice(&recursion(), deadline_ms(1_000)).await;
    assert!(matches!(kind, FaultKind::Deadline | FaultKind::Cpu), "{kind:?}");
    guilty.expect_overrun();
}

async fn passive_segments_harm_only_their_tenant() {
    let (guilty, kind) = deliver_twice(&passive_segments(), no_deadline()).await;
    assert_eq!(kind, FaultKind::Memory);
    assert_eq!(guilty.status().workers.failures, [(WorkerFailure::Memory, 2)]);
}

async fn computing_between_calls_is_charged_and_stopped() {
    let attacker = Host::new().attacker(no_deadline(), &[]).await;
    attacker.attack("answer-and-spin").await;
    eventually("the worker's end", || attacker.status().workers.processes.is_empty()).await;

    // On a busy machine, the host may end the worker for being idle before it has used too much
    // processor time. That doesn't count as a failure.
    let status = attacker.status();
    assert!(matches!(status.workers.failures[..], [(WorkerFailure::Cpu, 1)] | []));
    let expected = Duration::from_millis(200)..Duration::from_secs(5);
    assert!(expected.contains(&status.usage.cpu), "{:?}", status.usage.cpu);
}

/// The tenant `light` has many calls and a very short deadline, so one of its calls is always
/// overdue. It must still get no more processor time than its weight allows.
async fn short_deadlines_do_not_give_a_larger_share() {
    let host = Host::with(SandboxSettings { guest_threads: Some(1), ..settings(&[]) });
    host.sandbox.set_tenant("light", TenantLimits { weight: 1, ..TenantLimits::default() });
    let light = host.load("light/loop", &endless_loop(), deadline_ms(10)).await;
    let heavy = host.load("heavy/loop", &endless_loop(), no_deadline()).await;
    let keep_calling = async |_| loop {
        light.call("light").await;
    };

    let enough = Duration::from_secs(2);
    tokio::select! {
        _ = join_all((0..8).map(keep_calling)) => {}
        report = heavy.call("heavy") => panic!("it ended: {report:?}"),
        () = eventually("progress", || heavy.status().usage.cpu > enough) => {}
    }
    let used = light.status().usage.cpu;
    assert!(used < enough / 2, "{used:?}");
}

/// The engine keeps the memory pages of old instances for reuse, even after their component is
/// gone. Those pages must not add up until the host kills the worker.
async fn an_honest_worker_survives_many_deployments() {
    let cache = tempfile::tempdir().unwrap();
    let cache = Some(cache.path().join("cache"));
    let host = Host::with(SandboxSettings { cache, max_instances: 128, ..settings(&[]) });
    let handler = host.load("honest/fill", &uses_its_memory(), no_deadline()).await;
    let file = component(&uses_its_memory());

    for _ in 0..110 {
        deploy(&handler.loaded, &file).await;
        handler.expect_ack().await;
    }
    assert_eq!(handler.status().workers.failures, []);
}

fn small_machine() -> Host {
    Host::with(SandboxSettings { machine_memory: Some(200 << 20), ..settings(&[]) })
}

/// Each worker stays within its own limit, but together they need more than the machine has.
async fn idle_workers_and_then_the_largest_end_if_memory_runs_short() {
    let host = small_machine();
    let idle = host.neighbour().await;
    let large = host.attacker(no_deadline(), &[]).await;
    let small = host.honest("small", no_deadline(), &[]).await.escape().await;
    sleep(Duration::from_secs(1)).await;

    tokio::select! {
        report = large.call("keep 118") => assert!(report.result.unwrap_err().kind.is_host_fault()),
        report = small.call("keep 55") => panic!("it ended: {report:?}"),
    }
    assert_eq!(large.status().workers.failures, [(WorkerFailure::OutOfMemory, 1)]);
    let idle_end = eventually("its end", || idle.status().workers.processes.is_empty());
    timeout(MAX_DELAY, idle_end).await.unwrap();
    assert_eq!(idle.status().workers.failures, []);
}

/// The attacker takes 600 MiB without asking the host. That is below its own limit, and below the
/// point at which the host would kill it anyway. The neighbour then asks for 200 MiB, but doesn't
/// write to that memory. The rest of the machine's 1,000 MiB allows this test process to use up to
/// 190 MiB.
async fn a_worker_that_took_memory_without_asking_dies_if_a_neighbour_needs_it() {
    let host = Host::with(SandboxSettings { machine_memory: Some(1_000 << 20), ..settings(&[]) });
    let grows = "(core module $grows (memory 1) (func $grow (drop (memory.grow (i32.const 3200))))
        (start $grow)) (core instance (instantiate $grows))";
    let load = async |name: &str, more: &str| {
        let file = component(&handler_with(&(more.to_owned() + &read_wat("handlers/ack.wat"))));
        let limits = Limits { memory: 640 << 20, ..no_deadline() };
        host.load_spec(HandlerSpec { limits, ..HandlerSpec::new(name, &*file) }).await
    };
    let neighbour = load("neighbour/ack", grows).await;
    let attacker = load("attacker/ack", "").await;
    attacker.expect_ack().await;
    let attacker = attacker.escape().await;

    let (report, ()) = tokio::join!(attacker.call("keep 600"), async {
        eventually("a large worker", || attacker.status().workers.memory > 600 << 20).await;
        sleep(Duration::from_millis(200)).await;
        assert_eq!(attacker.status().workers.failures, []);
        neighbour.expect_ack().await;
    });
    assert!(report.was_aborted, "{report:?}");
    assert_eq!(attacker.status().workers.failures.len(), 1);
    assert_eq!(neighbour.status().workers.failures, []);
}

async fn socket_buffers_count_as_memory() {
    let (host, (_listener, port)) = (small_machine(), listen().await);
    let neighbour = host.neighbour().await;
    let attacker = host.attacker(no_deadline(), &[local_rule(port)]).await;

    neighbour.stays_unharmed_during(attacker.call(&format!("fill-sockets {port}"))).await;
    assert_eq!(attacker.status().workers.failures, [(WorkerFailure::OutOfMemory, 1)]);
}

/// The worker reports a connection with full buffers as closed, but keeps its own descriptor for
/// the socket.
async fn a_closed_connection_counts_until_its_data_is_sent() {
    let (listener, port) = listen().await;
    let attacker = Host::new().attacker(no_deadline(), &[local_rule(port)]).await;
    let sent = attacker.attack(&format!("hide-full-socket {port}")).await;
    sleep(Duration::from_secs(1)).await;
    let with_buffers = attacker.status().workers.memory;

    let (mut connection, _) = listener.accept().await.unwrap();
    let received = timeout(MAX_DELAY, copy(&mut connection, &mut sink())).await.unwrap();
    assert_eq!(received.unwrap().to_string(), sent);
    let freed = eventually("less memory", || attacker.status().workers.memory < with_buffers);
    timeout(MAX_DELAY, freed).await.unwrap();
}

async fn a_frozen_worker_is_replaced() {
    let handler = Host::new().honest("frozen", deadline_ms(200), &[]).await;
    let pid = handler.pid();
    handler.signal(libc::SIGSTOP);

    let report = timeout(MAX_DELAY, handler.call("innocent")).await.unwrap();
    assert_eq!(report.result.unwrap_err().kind, FaultKind::Host);
    assert_eq!(handler.status().workers.failures, [(WorkerFailure::Unresponsive, 1)]);
    assert!(is_gone(pid));
    handler.expect_ack().await;
}

async fn an_idle_tenant_has_no_process() {
    let host =
        Host::with(SandboxSettings { idle_timeout: Duration::from_secs(2), ..settings(&[]) });
    let never_called = host.load("new/loop", &endless_loop(), no_deadline()).await;
    let called = host.neighbour().await;
    let pids = called.status().workers.processes;

    for handler in [&never_called, &called] {
        eventually("no worker", || handler.status().workers.processes.is_empty()).await;
        assert_eq!(handler.status().workers.failures, []);
    }
    assert!(pids.into_iter().all(is_gone));
    called.expect_ack().await;
}

async fn a_shutdown_ends_a_worker_that_ignores_it() {
    let host = Host::new();
    let attacker = host.attacker(no_deadline(), &[]).await;
    let pid = attacker.pid();
    let (report, ()) = tokio::join!(attacker.call("spin"), async {
        eventually("a running call", || attacker.status().running == 1).await;
        host.sandbox.shutdown();
    });

    assert_eq!(report.result.unwrap_err().kind, FaultKind::Host);
    eventually("the worker's end", || is_gone(pid)).await;
}

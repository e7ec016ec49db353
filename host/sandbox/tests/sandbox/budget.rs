//! The memory budget, with real workers and compilers.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::isolation::Shortage;
use pumphouse_contract::{FaultKind, Outcome};
use pumphouse_sandbox::protocol::EXIT_NO_THREADS;
use pumphouse_sandbox::{
    CompilerFailure, ComponentError, HandlerSpec, InstancePolicy, Limits, LoadedHandler, Sandbox,
    SandboxSettings, WorkerProgram,
};
use tokio::time::timeout;

use crate::common::{
    self, call, component, deadline_ms, eventually, guest, handler_with, no_deadline, read_wat,
    within_a_minute,
};
use crate::tenancy::{load, tenant};

const MIB: u64 = 1 << 20;
const WORKER: &str = env!("CARGO_BIN_EXE_pumphouse-test-worker");
const FILL: &str = r#"{"do":"fill","mib":55,"then":{"do":"sleep","ms":700}}"#;

fn settings(mib: u64) -> SandboxSettings {
    let program = WorkerProgram { path: WORKER.into(), arguments: Vec::new() };
    SandboxSettings {
        machine_memory: Some(mib * MIB),
        max_instances: 64,
        compile_worker: Some(program.clone().into()),
        workers: Some(program),
        ..common::settings()
    }
}

async fn expect_acks(handler: &LoadedHandler, calls: usize, body: &str) {
    for report in within_a_minute(join_all((0..calls).map(|_| call(handler, body)))).await {
        assert_eq!(report.result, Ok(Outcome::Ack));
    }
}

async fn wait_until_short(sandbox: &Sandbox, name: &str, shortage: Shortage) {
    eventually("a wait", || tenant(sandbox, name).workers.waits_for == Some(shortage)).await;
}

/// In the second round, small calls have taught the host to expect too little.
#[tokio::test(flavor = "multi_thread")]
async fn calls_wait_for_memory_and_no_worker_is_killed() {
    for small_calls in [0, 3] {
        let sandbox = pumphouse_sandbox::start(settings(1024)).unwrap();
        let first = load(&sandbox, "first/fill", "conformance", no_deadline()).await;
        let second = load(&sandbox, "second/fill", "conformance", no_deadline()).await;
        expect_acks(&first, small_calls, "").await;
        expect_acks(&second, small_calls, "").await;

        tokio::join!(
            expect_acks(&first, 8, FILL),
            expect_acks(&second, 12, FILL),
            wait_until_short(&sandbox, "second", Shortage::Memory),
        );
        for status in sandbox.tenants() {
            assert_eq!((status.workers.failures, status.workers.waits_for), (Vec::new(), None));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_tenant_runs_while_a_large_one_waits() {
    let sandbox = pumphouse_sandbox::start(settings(1024)).unwrap();
    let large = load(&sandbox, "large/sleep", "conformance", no_deadline()).await;
    let small = load(&sandbox, "small/ack", "conformance", no_deadline()).await;

    let small_calls = async {
        wait_until_short(&sandbox, "large", Shortage::Memory).await;
        expect_acks(&small, 16, "").await;
    };
    tokio::select! {
        () = expect_acks(&large, 16, r#"{"do":"sleep","ms":600000}"#) => panic!("they have ended"),
        () = small_calls => {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_instances_make_room_for_another_handler() {
    let sandbox = pumphouse_sandbox::start(settings(512)).unwrap();
    let mut handlers = Vec::new();
    for name in ["first", "second"] {
        let spec = common::spec(name, &guest("conformance"));
        let spec = HandlerSpec { instances: Some(InstancePolicy::Reused), ..spec };
        let handler = sandbox.load(spec).await.unwrap();
        expect_acks(&handler, 6, FILL).await;
        handlers.push(handler);
    }
    assert_eq!(tenant(&sandbox, "test").workers.failures, []);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timeout_after_a_wait_for_memory_is_the_hosts_fault() {
    let sandbox =
        pumphouse_sandbox::start(SandboxSettings { max_memory: 512 * MIB, ..settings(1024) })
            .unwrap();
    let limits = Limits { memory: 512 * MIB, ..deadline_ms(2_000) };
    let handler = load(&sandbox, "acme/grow", "conformance", limits).await;
    expect_acks(&handler, 1, "").await;

    let body =
        r#"{"do":"sleep","ms":200,"then":{"do":"fill","mib":200,"then":{"do":"sleep","ms":9000}}}"#;
    // Three of these calls would fit, unless other tests have made this process large.
    let reports = join_all((0..4).map(|_| call(&handler, body))).await;
    let faults: Vec<_> = reports.into_iter().map(|it| it.result.unwrap_err()).collect();
    assert!(
        faults.iter().any(|it| it.kind == FaultKind::Starved && it.detail.contains("for memory")),
        "{faults:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_compiler_dies_before_a_busy_worker() {
    let sandbox = pumphouse_sandbox::start(settings(512)).unwrap();
    let neighbour = load(&sandbox, "neighbour/sleep", "conformance", no_deadline()).await;

    // Each of these compiles to 15 MiB.
    let module =
        r#"(core module (memory 256) (data (i32.const 0) "a") (data (i32.const 0xf00000) "b"))"#;
    let bomb = component(&handler_with(&(module.repeat(60) + &read_wat("handlers/ack.wat"))));
    let error = tokio::select! {
        report = call(&neighbour, r#"{"do":"sleep","ms":600000}"#) => panic!("{report:?}"),
        result = sandbox.load(common::spec("bomb", &bomb)) => result.unwrap_err(),
    };
    assert!(
        matches!(error.cause, ComponentError::Compiler(CompilerFailure::HostMemory(_))),
        "{error}"
    );
}

#[tokio::test]
async fn a_file_that_does_not_fit_into_memory_is_not_read() {
    let sandbox = pumphouse_sandbox::start(settings(256)).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    file.as_file().set_len(100 * MIB).unwrap();

    let error = sandbox.load(common::spec("large", file.path())).await.unwrap_err();
    assert!(matches!(error.cause, ComponentError::TooLargeForHost { .. }), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_waits_until_its_worker_gets_threads() {
    let folder = tempfile::tempdir().unwrap();
    let no_threads = folder.path().join("no-threads");
    let script = format!("[ -e {no_threads:?} ] && exit {EXIT_NO_THREADS}; exec {WORKER:?} tenant");
    let workers =
        Some(WorkerProgram { path: "/bin/sh".into(), arguments: vec!["-c".into(), script.into()] });
    let sandbox = pumphouse_sandbox::start(SandboxSettings { workers, ..settings(4096) }).unwrap();
    let handler = load(&sandbox, "acme/ack", "conformance", no_deadline()).await;
    eventually("no worker", || tenant(&sandbox, "acme").workers.processes.is_empty()).await;

    std::fs::write(&no_threads, "").unwrap();
    let mut waiting = pin!(call(&handler, ""));
    assert!(timeout(Duration::from_millis(500), &mut waiting).await.is_err());
    wait_until_short(&sandbox, "acme", Shortage::Threads).await;

    std::fs::remove_file(&no_threads).unwrap();
    assert_eq!(within_a_minute(waiting).await.result, Ok(Outcome::Ack));
}

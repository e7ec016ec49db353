//! Tests how the host divides the machine's memory between tenants and compilers, with real
//! processes. If memory runs short, the host makes calls wait, or aborts them so that they are
//! repeated later.

use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::isolation::Shortage;
use pumphouse_contract::ports::{BoxFuture, CallMemory, Handler as _, Outbox, OutboxError};
use pumphouse_contract::{FaultKind, Outcome, Outgoing};
use pumphouse_sandbox::protocol::EXIT_NO_THREADS;
use pumphouse_sandbox::{
    CompilerFailure, ComponentError, HandlerSpec, InstancePolicy, Limits, LoadedHandler, Sandbox,
    SandboxSettings, WorkerProgram,
};
use tokio::time::{sleep, timeout};

use crate::common::{
    self, call, component, eventually, guest, handler_with, no_deadline, read_wat, within_a_minute,
};
use crate::tenancy::{load, tenant};

const MIB: u64 = 1 << 20;
const WORKER: &str = env!("CARGO_BIN_EXE_pumphouse-test-worker");
/// Makes the test handler fill 55 MiB, and keep them until the test ends.
const KEEP: &str = r#"{"do":"fill","mib":55,"then":{"do":"sleep","ms":600000}}"#;
/// Makes the test handler fill 55 MiB, and acknowledge soon afterwards.
const FILL: &str = r#"{"do":"fill","mib":55,"then":{"do":"sleep","ms":700}}"#;

fn settings(mib: u64) -> SandboxSettings {
    let program = WorkerProgram { path: WORKER.into(), arguments: Vec::new() };
    SandboxSettings {
        machine_memory: Some(mib * MIB),
        max_instances: 256,
        compile_worker: Some(program.clone().into()),
        workers: Some(program),
        ..common::settings()
    }
}

/// Makes this many concurrent calls, and expects each to acknowledge. Repeats an aborted call, as a
/// real subscription does. Returns how many calls were aborted.
async fn expect_acks(handler: &LoadedHandler, calls: usize, body: &str) -> usize {
    let until_acknowledged = async |_| {
        for aborts in 0..=3 {
            let report = call(handler, body).await;
            if !report.was_aborted {
                assert_eq!(report.result, Ok(Outcome::Ack));
                return aborts;
            }
        }
        panic!("a call was aborted four times");
    };
    within_a_minute(join_all((0..calls).map(until_acknowledged))).await.into_iter().sum()
}

/// Waits until the tenant's workers have this much memory.
async fn wait_until_filled(sandbox: &Sandbox, name: &str, mib: u64) {
    eventually("its memory", || tenant(sandbox, name).workers.memory >= mib * MIB).await;
}

async fn wait_until_short(sandbox: &Sandbox, name: &str, shortage: Shortage) {
    eventually("a wait", || tenant(sandbox, name).workers.waits_for == Some(shortage)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_that_fit_all_run_although_they_are_larger_than_expected() {
    let sandbox = pumphouse_sandbox::start(settings(2048)).unwrap();
    let handler = load(&sandbox, "acme/fill", "conformance", no_deadline()).await;
    expect_acks(&handler, 50, "").await;

    tokio::select! {
        _ = expect_acks(&handler, 16, KEEP) => panic!("they have ended"),
        () = wait_until_filled(&sandbox, "acme", 16 * 55) => {}
    }
    assert_eq!(tenant(&sandbox, "acme").workers.waits_for, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_that_do_not_fit_are_repeated_and_no_worker_is_killed() {
    let sandbox = pumphouse_sandbox::start(settings(1024)).unwrap();
    let first = load(&sandbox, "first/fill", "conformance", no_deadline()).await;
    let second = load(&sandbox, "second/fill", "conformance", no_deadline()).await;

    tokio::join!(
        expect_acks(&first, 8, FILL),
        expect_acks(&second, 20, FILL),
        wait_until_short(&sandbox, "second", Shortage::Memory),
    );
    assert!(sandbox.tenants().iter().all(|status| status.workers.failures.is_empty()));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_instance_gets_its_last_call_if_another_tenant_needs_the_memory() {
    // Without the regular cleanup, only the lack of memory can end the instance.
    let settings = SandboxSettings { cleanup_interval: Duration::from_secs(600), ..settings(1024) };
    let sandbox = pumphouse_sandbox::start(settings).unwrap();
    let large = load(&sandbox, "large/fill", "conformance", no_deadline()).await;

    // The handler's status shows the trap, and so that the last call has run.
    let text = read_wat("handlers/last-call.wat").replace("    ;; LAST CALL", "(unreachable)");
    let file = component(&handler_with(&text));
    let instances = Some(InstancePolicy::Reused);
    let spec = HandlerSpec { instances, ..HandlerSpec::new("small/buffer", &*file) };
    let small = sandbox.load(spec).await.unwrap();
    expect_acks(&small, 1, "").await;
    // The worker now counts as idle.
    sleep(Duration::from_millis(1200)).await;

    let has_run =
        || small.version().failed_requests().iter().any(|it| it.detail.contains("unreachable"));
    tokio::select! {
        _ = expect_acks(&large, 20, KEEP) => panic!("they have ended"),
        () = eventually("the last call", has_run) => {}
    }
}

/// A borrower is a tenant that uses more than its share of the memory while others don't need it.
#[tokio::test(flavor = "multi_thread")]
async fn a_sleeping_borrower_delays_neither_another_tenant_nor_its_own_other_handler() {
    let sandbox = pumphouse_sandbox::start(settings(2048)).unwrap();
    let large = load(&sandbox, "large/sleep", "conformance", no_deadline()).await;
    let sibling = load(&sandbox, "large/ack", "conformance", no_deadline()).await;
    let neighbour = load(&sandbox, "neighbour/fill", "conformance", no_deadline()).await;

    let others = async {
        wait_until_short(&sandbox, "large", Shortage::Memory).await;
        let cause = tenant(&sandbox, "large").workers.shortage_cause.unwrap();
        assert!(cause.contains("its share is"), "{cause}");

        assert_eq!(expect_acks(&neighbour, 4, FILL).await, 0);
        expect_acks(&sibling, 16, "").await;
    };
    tokio::select! {
        _ = expect_acks(&large, 32, KEEP) => panic!("they have ended"),
        () = others => {}
    }
}

/// An outbox that charges the size of each outgoing message to the call, but keeps no message.
#[derive(Default)]
struct CountingOutbox(OnceLock<Arc<dyn CallMemory>>);

impl Outbox for CountingOutbox {
    fn add<'a>(&'a self, _: &'a str, message: Outgoing) -> BoxFuture<'a, Result<(), OutboxError>> {
        self.0.get().unwrap().add(message.body.len());
        Box::pin(async { Ok(()) })
    }

    fn count_in(&self, memory: Arc<dyn CallMemory>) {
        self.0.get_or_init(|| memory);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn outgoing_messages_count_as_their_tenants_memory() {
    let sandbox = pumphouse_sandbox::start(settings(1024)).unwrap();
    let handler = load(&sandbox, "acme/publish", "conformance", no_deadline()).await;

    let mut invocation =
        common::invocation("a", r#"{"do":"publish","bytes":1000000,"times":1000}"#);
    invocation.effects.outbox = Some(Arc::new(CountingOutbox::default()));
    let report = handler.version().call(invocation).await;
    assert!(report.was_aborted, "{report:?}");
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
async fn a_call_that_can_never_fit_is_the_hosts_fault_and_names_the_cause() {
    let settings = settings(1024);
    let sandbox = pumphouse_sandbox::start(settings).unwrap();
    let limits = Limits { memory: 1024 * MIB, ..no_deadline() };
    let handler = load(&sandbox, "acme/grow", "conformance", limits).await;

    let body = r#"{"do":"fill","mib":900,"then":{"do":"sleep","ms":600000}}"#;
    let fault = within_a_minute(call(&handler, body)).await.result.unwrap_err();
    assert_eq!(fault.kind, FaultKind::Starved);
    assert!(fault.detail.contains("lacks memory"), "{fault:?}");
    expect_acks(&handler, 1, "").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_compiler_dies_before_a_busy_worker() {
    let sandbox = pumphouse_sandbox::start(settings(512)).unwrap();
    let neighbour = load(&sandbox, "neighbour/sleep", "conformance", no_deadline()).await;

    // Each copy of this module takes 4 MB in the compiler.
    let module = "(core module (table 1000000 funcref) (elem (i32.const 999999) 0) (func))";
    let bomb = component(&handler_with(&(module.repeat(250) + &read_wat("handlers/ack.wat"))));
    let error = tokio::select! {
        report = call(&neighbour, r#"{"do":"sleep","ms":600000}"#) => panic!("{report:?}"),
        result = sandbox.load(common::spec("bomb", &bomb)) => result.unwrap_err(),
    };
    assert!(
        matches!(error.cause, ComponentError::Compiler(CompilerFailure::HostMemory(_))),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn gaps_in_initial_data_take_no_room_in_the_cache() {
    let cache = tempfile::tempdir().unwrap();
    let settings = SandboxSettings { cache: Some(cache.path().join("cache")), ..settings(1024) };
    let sandbox = pumphouse_sandbox::start(settings).unwrap();

    let module =
        r#"(core module (memory 256) (data (i32.const 0) "a") (data (i32.const 0xf00000) "b"))"#;
    let bomb = component(&handler_with(&(module.repeat(4) + &read_wat("handlers/ack.wat"))));
    sandbox.load(common::spec("bomb", &bomb)).await.unwrap();

    let files = std::fs::read_dir(cache.path().join("cache")).unwrap();
    let bytes: u64 = files.map(|file| file.unwrap().metadata().unwrap().len()).sum();
    assert!((1..MIB).contains(&bytes), "{bytes}");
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

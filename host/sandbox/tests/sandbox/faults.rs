//! Tests the details of faults, and the exact limits. `tests/hostile` tests which misbehaviour
//! causes which fault.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use pumphouse_contract::ports::{BoxFuture, Handler, Outbox, OutboxError};
use pumphouse_contract::{FaultKind, Outcome, Outgoing};
use pumphouse_sandbox::{HandlerSpec, Limits};
use pumphouse_test_support::usage::{peak_bytes, workers_of};

use crate::common::{self, call, component, deadline_ms, description, fault, guest, handler_with};

const MIB: u64 = 1 << 20;

/// Sends `body` to the hostile guest and returns the fault.
async fn fault_of(body: &str, limits: Limits) -> pumphouse_contract::Fault {
    let handler = common::load(body, &guest("hostile"), limits).await.unwrap();
    fault(&handler, body).await
}

/// The deadline must end a call that loops, and also one that waits inside the host, in a sleep or
/// a poll.
#[tokio::test]
async fn the_deadline_covers_host_calls() {
    let sandbox = common::small();
    for name in ["loop", "sleep", "poll"] {
        let spec =
            HandlerSpec { limits: deadline_ms(300), ..common::spec(name, &guest("hostile")) };
        let handler = sandbox.load(spec).await.unwrap();
        let (fault, took) = common::within_a_minute(async {
            // While other tests take the processors, the host rightly says that the guest starved.
            loop {
                let start = Instant::now();
                let fault = fault(&handler, name).await;
                if fault.kind != FaultKind::Starved {
                    break (fault, start.elapsed());
                }
            }
        })
        .await;

        assert_eq!(fault.kind, FaultKind::Deadline, "{name}: {fault:?}");
        assert!(fault.detail.contains("300ms") && fault.detail.contains("`limits.deadline`"));
        assert!(took.as_millis() >= 300, "{name} ended after {took:?}");
    }
}

/// The backtrace must show where the loop was interrupted.
#[tokio::test]
async fn an_interrupted_loop_has_a_backtrace() {
    let mut fault = fault_of("loop", deadline_ms(1_000)).await;
    // On a busy machine, the deadline may pass while the guest waits for a processor. No running
    // code is interrupted then, so there is no backtrace, and the test tries again.
    for _ in 0..5 {
        if fault.detail.contains("for a processor") {
            fault = fault_of("loop", deadline_ms(1_000)).await;
        }
    }
    let frame = fault.backtrace.first().expect("a frame");
    assert!(frame.contains("compute"), "{fault:?}");
}

#[tokio::test]
async fn a_panic_reports_its_message_and_backtrace() {
    let fault = fault_of("panic", Limits::default()).await;
    assert_eq!(fault.kind, FaultKind::Trap);
    assert!(fault.detail.contains("order of 5 bytes has no customer"), "{}", fault.detail);
    let position = |name| fault.backtrace.iter().position(|frame| frame.contains(name));
    let (inner, outer) = (position("read_customer_record"), position("look_up_customer"));
    assert!(inner.is_some() && inner < outer, "{:?}", fault.backtrace);
    assert!(fault.last_logs.iter().any(|line| line.contains("panicked at")), "{fault:?}");
}

#[tokio::test]
async fn memory_ends_at_its_limit() {
    let limits = Limits { memory: 16 * MIB, ..Limits::default() };
    let handler = common::load("memory", &guest("hostile"), limits).await.unwrap();
    let report = call(&handler, "memory").await;
    let fault = report.result.unwrap_err();
    assert_eq!(fault.kind, FaultKind::Memory, "{fault:?}");
    assert!(fault.detail.contains("16MiB") && fault.detail.contains("`limits.memory`"));
    assert!(report.usage.memory_peak <= 16 * MIB && report.usage.memory_peak > 8 * MIB);
}

/// Eight guests allocate memory concurrently. Measures their worker, which has no other handler.
#[tokio::test(flavor = "multi_thread")]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
async fn on_linux_concurrent_guests_stay_within_their_memory_limits() {
    let limits = Limits { memory: 32 * MIB, ..Limits::default() };
    let spec = HandlerSpec { limits, ..HandlerSpec::new("growers/memory", guest("hostile")) };
    let handler = common::shared().load(spec).await.unwrap();
    call(&handler, "answer 1").await;

    let test = std::process::id();
    let worker = workers_of(test, "growers").pop().unwrap_or(test);
    let before = peak_bytes(worker).unwrap();
    for fault in join_all([(); 8].map(|()| fault(&handler, "memory"))).await {
        assert_eq!(fault.kind, FaultKind::Memory);
    }

    // The lower bound shows that this is the right process.
    let growth = (peak_bytes(worker).unwrap() - before) / MIB;
    assert!((8..8 * 32 + 32).contains(&growth), "the worker grew by {growth} MiB");
}

#[tokio::test]
async fn the_size_of_an_answer_is_limited() {
    let handler = common::load("answer", &guest("hostile"), Limits::default()).await.unwrap();
    for size in ["answer 1048577", "answer 16777216"] {
        let fault = fault(&handler, size).await;
        assert_eq!(fault.kind, FaultKind::ResultSize, "{fault:?}");
        assert!(fault.detail.contains("1MiB"));
    }
    assert_eq!(description(&call(&handler, "answer 1000000").await).len(), 1_000_000);
}

/// An outbox that records the sizes of the bodies.
struct Sizes(Mutex<Vec<usize>>);

impl Outbox for Sizes {
    fn add<'a>(&'a self, _: &'a str, message: Outgoing) -> BoxFuture<'a, Result<(), OutboxError>> {
        self.0.lock().unwrap().push(message.body.len());
        Box::pin(async { Ok(()) })
    }
}

#[tokio::test]
async fn a_message_may_be_larger_than_an_answer() {
    let sizes = Arc::new(Sizes(Mutex::default()));
    let call_with_outbox = async |name, body| {
        let handler = common::load(name, &guest(name), common::no_deadline()).await.unwrap();
        let mut invocation = common::invocation("m-1", body);
        invocation.effects.outbox = Some(sizes.clone());
        handler.version().call(invocation).await.result.map_err(|fault| fault.kind)
    };

    let published = call_with_outbox("conformance", r#"{"do":"publish","bytes":10485760}"#).await;
    assert_eq!(published, Ok(Outcome::Ack));
    assert_eq!(*sizes.0.lock().unwrap(), [10 << 20]);

    let too_large = call_with_outbox("conformance", r#"{"do":"publish","bytes":13000000}"#).await;
    assert_eq!(too_large, Err(FaultKind::ResultSize));
    assert_eq!(call_with_outbox("hostile", "answer 1048577").await, Err(FaultKind::ResultSize));
}

#[tokio::test]
async fn the_maximum_delay_is_passed_on_unchanged() {
    let text = handler_with(&common::read_wat("handlers/defer-longest.wat"));
    let handler = common::load("defer", &component(&text), Limits::default()).await.unwrap();
    let outcome = call(&handler, "").await.result.unwrap();
    assert_eq!(outcome, Outcome::Defer(Some(Duration::from_millis(u64::MAX))));
}

/// Runs more endless guests than there are processors, next to an honest one.
#[tokio::test(flavor = "multi_thread")]
async fn a_neighbour_keeps_running_next_to_endless_guests() {
    let sandbox = common::small();
    let looping = HandlerSpec {
        limits: Limits { concurrency: Some(16), ..common::no_deadline() },
        ..common::spec("loops", &guest("hostile"))
    };
    let looping = sandbox.load(looping).await.unwrap();
    let honest =
        HandlerSpec { name: "neighbour/honest".into(), ..common::spec("honest", &guest("bench")) };
    let honest = sandbox.load(honest).await.unwrap();
    let mut loops = tokio::task::JoinSet::new();
    for _ in 0..16 {
        let handler = looping.clone();
        loops.spawn(async move { fault(&handler, "loop").await.kind });
    }
    common::eventually("guests loop", || sandbox.tenants().iter().any(|it| it.waiting > 0)).await;

    for _ in 0..50 {
        assert_eq!(common::within_a_minute(call(&honest, "")).await.result, Ok(Outcome::Ack));
    }
    assert!(loops.try_join_next().is_none(), "a loop has ended");
}

#[tokio::test]
async fn a_successful_call_reports_its_usage() {
    let text = handler_with(&common::read_wat("handlers/ack.wat"));
    let path: &Path = &component(&text);
    let handler = common::load("ack", path, Limits::default()).await.unwrap();
    let report = call(&handler, "body").await;
    assert_eq!(report.result, Ok(Outcome::Ack));
    assert_eq!(report.usage.memory_peak, 64 * 1024);
    assert!(report.usage.cpu > Duration::ZERO && report.usage.instantiation > Duration::ZERO);
}

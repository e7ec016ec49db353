//! Each kind of misbehaviour has its own fault and doesn't affect other handlers.

use std::path::Path;
use std::time::{Duration, Instant};

use pumphouse_contract::{FaultKind, Outcome};
use pumphouse_sandbox::{HandlerSpec, Limits};

use crate::common::{self, call, component, description, fault, guest, handler_with, within};

const MIB: u64 = 1 << 20;

/// Sends `body` to the hostile guest and returns the fault.
async fn fault_of(body: &str, limits: Limits) -> pumphouse_contract::Fault {
    let handler = common::load(body, &guest("hostile"), limits).await.unwrap();
    fault(&handler, body).await
}

async fn fault_of_text(name: &str, limits: Limits) -> pumphouse_contract::Fault {
    let text = handler_with(&common::text_of(&format!("handlers/{name}.wat")));
    let handler = common::load(name, &component(&text), limits).await.unwrap();
    fault(&handler, "").await
}

/// Tests guest code, a sleep and a poll, and then code that the component runs before, during and after the call.
#[tokio::test]
async fn the_deadline_covers_host_calls() {
    let sandbox = common::small();
    for name in ["loop", "sleep", "poll"] {
        let spec = HandlerSpec { limits: within(300), ..common::spec(name, &guest("hostile")) };
        let handler = sandbox.load(spec).await.unwrap();
        let began = Instant::now();
        let fault = fault(&handler, name).await;
        assert_eq!(fault.kind, FaultKind::Deadline, "{name}: {fault:?}");
        assert!(fault.detail.contains("300ms") && fault.detail.contains("`limits.deadline`"));
        let took = began.elapsed();
        assert!((300..1_000).contains(&took.as_millis()), "{name} ended after {took:?}");
    }
    for name in ["start-loop", "realloc-loop", "post-loop"] {
        let text = handler_with(&common::text_of(&format!("handlers/{name}.wat")));
        let path = component(&text);
        let spec = HandlerSpec { limits: within(300), ..common::spec(name, &path) };
        let fault = fault(&sandbox.load(spec).await.unwrap(), "").await;
        assert_eq!(fault.kind, FaultKind::Deadline, "{name}: {fault:?}");
    }
}

/// The backtrace must show where the loop was interrupted.
#[tokio::test]
async fn an_endless_loop_says_where() {
    let fault = fault_of("loop", within(1_000)).await;
    let at = fault.backtrace.first().expect("a frame");
    assert!(at.contains("compute"), "{fault:?}");
}

#[tokio::test]
async fn a_panic_tells_its_message_and_its_functions_innermost_first() {
    let fault = fault_of("panic", Limits::default()).await;
    assert_eq!(fault.kind, FaultKind::Trap);
    assert!(fault.detail.contains("order of 5 bytes has no customer"), "{}", fault.detail);
    let place = |name| fault.backtrace.iter().position(|frame| frame.contains(name));
    let (inner, outer) = (place("read_customer_record"), place("look_up_customer"));
    assert!(inner.is_some() && inner < outer, "{:?}", fault.backtrace);
    assert!(fault.last_logs.iter().any(|line| line.contains("panicked at")), "{fault:?}");
}

#[tokio::test]
async fn an_exit_is_no_answer() {
    let fault = fault_of("exit", Limits::default()).await;
    assert_eq!(fault.kind, FaultKind::Exit);
    assert!(fault.detail.contains("exit status 0"), "{}", fault.detail);
}

#[tokio::test]
async fn memory_and_tables_end_at_their_limits() {
    let limits = Limits { memory: 16 * MIB, ..Limits::default() };
    let handler = common::load("memory", &guest("hostile"), limits).await.unwrap();
    let ended = call(&handler, "memory").await;
    let fault = ended.result.unwrap_err();
    assert_eq!(fault.kind, FaultKind::Memory, "{fault:?}");
    assert!(fault.detail.contains("16MiB") && fault.detail.contains("`limits.memory`"));
    assert!(ended.usage.memory_peak <= 16 * MIB && ended.usage.memory_peak > 8 * MIB);
    let fault = fault_of_text("table", limits).await;
    assert_eq!(fault.kind, FaultKind::Table, "{fault:?}");
    let fault = fault_of_text("start-memory", limits).await;
    assert_eq!(fault.kind, FaultKind::Memory, "{fault:?}");
    let fault = fault_of("timers", within(5_000)).await;
    assert_eq!(fault.kind, FaultKind::Table, "{fault:?}");
}

/// Eight guests allocate memory concurrently. Measures the memory of the whole process.
#[tokio::test(flavor = "multi_thread")]
async fn growers_together_stay_within_their_limits() {
    let limits = Limits { memory: 32 * MIB, ..Limits::default() };
    let handler = common::load("growers", &guest("hostile"), limits).await.unwrap();
    let before = resident();
    let mut growers = tokio::task::JoinSet::new();
    for _ in 0..8 {
        let handler = handler.clone();
        growers.spawn(async move { fault(&handler, "memory").await.kind });
    }
    let mut most = 0;
    while !growers.is_empty() {
        tokio::select! {
            kind = growers.join_next() => assert_eq!(kind.unwrap().unwrap(), FaultKind::Memory),
            () = tokio::time::sleep(Duration::from_millis(5)) => {}
        }
        most = most.max(resident().saturating_sub(before));
    }
    assert!(most < 8 * 32 * MIB + 128 * MIB, "the process grew by {} MiB", most / MIB);
}

/// Returns the resident memory of this process in bytes.
fn resident() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() * 1024
}

#[tokio::test]
async fn both_stacks_have_an_end() {
    let fault = fault_of_text("recursion", Limits::default()).await;
    assert_eq!(fault.kind, FaultKind::Stack, "{fault:?}");
    assert!(fault.detail.contains("512KiB"), "{}", fault.detail);
    let fault = fault_of("recursion", Limits::default()).await;
    assert_eq!(fault.kind, FaultKind::Stack, "{fault:?}");
    assert!(fault.detail.contains("recurse"), "{}", fault.detail);
}

#[tokio::test]
async fn an_answer_has_a_largest_size() {
    let handler = common::load("answer", &guest("hostile"), Limits::default()).await.unwrap();
    for size in ["answer 1048577", "answer 16777216"] {
        let fault = fault(&handler, size).await;
        assert_eq!(fault.kind, FaultKind::ResultSize, "{fault:?}");
        assert!(fault.detail.contains("1MiB"));
    }
    assert_eq!(description(&call(&handler, "answer 1000000").await).len(), 1_000_000);
    let fault = fault_of_text("description-huge", Limits::default()).await;
    assert_eq!(fault.kind, FaultKind::ResultSize, "{fault:?}");
}

#[tokio::test]
async fn an_answer_that_lies_is_invalid() {
    for name in [
        "description-not-utf8",
        "description-out-of-bounds",
        "outcome-misaligned",
        "outcome-out-of-bounds",
        "outcome-unknown",
        "realloc-out-of-bounds",
        "reason-unknown",
    ] {
        let fault = fault_of_text(name, Limits::default()).await;
        assert_eq!(fault.kind, FaultKind::InvalidResult, "{name}: {fault:?}");
    }
    let fault = fault_of("random", Limits::default()).await;
    assert_eq!(fault.kind, FaultKind::ResultSize, "{fault:?}");
}

/// The guest gave its answer, but then trapped in its cleanup function.
#[tokio::test]
async fn a_trap_after_the_answer_is_a_trap() {
    let fault = fault_of_text("post-trap", Limits::default()).await;
    assert_eq!(fault.kind, FaultKind::Trap, "{fault:?}");
}

#[tokio::test]
async fn the_longest_delay_is_taken_as_it_is() {
    let text = handler_with(&common::text_of("handlers/defer-longest.wat"));
    let handler = common::load("defer", &component(&text), Limits::default()).await.unwrap();
    let outcome = call(&handler, "").await.result.unwrap();
    assert_eq!(outcome, Outcome::Defer(Some(Duration::from_millis(u64::MAX))));
}

/// Printing needs no grant and never fails a call. A guest that makes endless cheap host calls ends at its deadline.
#[tokio::test]
async fn chatter_is_bounded() {
    for name in ["print", "clocks"] {
        let handler = common::load(name, &guest("hostile"), within(2_000)).await.unwrap();
        let began = Instant::now();
        let ended = call(&handler, name).await;
        assert!(began.elapsed() < Duration::from_millis(2_500), "{:?}", began.elapsed());
        if let Err(fault) = ended.result {
            assert_eq!(fault.kind, FaultKind::Deadline, "{name}: {fault:?}");
            assert!(fault.last_logs.iter().map(String::len).sum::<usize>() <= 4096);
        }
    }
}

/// This process has environment variables, a working folder, files and a network, which the guest must not see.
#[tokio::test]
async fn a_guest_gets_nothing_that_it_was_not_given() {
    let secrets: Vec<String> = std::env::vars().map(|(_, value)| value).collect();
    assert!(secrets.iter().any(|secret| secret == "pumphouse-sandbox"), "cargo sets the name");
    let handler = common::load("look", &guest("hostile"), Limits::default()).await.unwrap();
    let ended = call(&handler, "look").await;
    let found = description(&ended);
    assert!(found.lines().count() >= 12, "{found}");
    for line in found.lines() {
        assert!(line.ends_with("=0") || line.ends_with("=denied"), "{line}");
    }
    for secret in secrets.iter().filter(|secret| secret.len() > 7) {
        assert!(!found.contains(secret.as_str()), "{secret:?} in {found}");
    }
}

/// Runs more endless guests than there are processors, next to an honest one.
#[tokio::test(flavor = "multi_thread")]
async fn a_neighbour_goes_on_beside_endless_guests() {
    let sandbox = common::small();
    let looping = HandlerSpec {
        limits: Limits { concurrency: 16, ..within(3_000) },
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
    let began = Instant::now();
    for _ in 0..50 {
        assert_eq!(call(&honest, "").await.result, Ok(Outcome::Ack));
    }
    assert!(began.elapsed() < Duration::from_millis(2_900), "{:?}", began.elapsed());
    while let Some(kind) = loops.join_next().await {
        assert!(matches!(kind.unwrap(), FaultKind::Deadline | FaultKind::Starved));
    }
}

/// Checks the frame of the hostile guests: without hostile code, it must work.
#[tokio::test]
async fn an_honest_frame_works() {
    let text = handler_with(&common::text_of("handlers/ack.wat"));
    let path: &Path = &component(&text);
    let handler = common::load("ack", path, Limits::default()).await.unwrap();
    let ended = call(&handler, "body").await;
    assert_eq!(ended.result, Ok(Outcome::Ack));
    assert_eq!(ended.usage.memory_peak, 64 * 1024);
    assert!(ended.usage.cpu > Duration::ZERO && ended.usage.instantiation > Duration::ZERO);
}

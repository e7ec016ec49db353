//! Tests calls of handlers: what they see, how they wait and end, and that they don't affect each
//! other.

use std::time::{Duration, Instant};

use pumphouse_contract::ports::Handler;
use pumphouse_contract::{Count, FaultKind, HeaderValue, Message, Outcome, Timestamp};
use pumphouse_sandbox::{Grants, HandlerSpec, Limits, SandboxSettings};
use tokio::task::JoinSet;

use crate::common::{
    self, call, component, deadline_ms, description, fault, guest, handler_with, invocation,
    no_deadline, within_a_minute,
};

/// Sends 200 messages, 64 at a time, to a pool of 4 instances.
#[tokio::test(flavor = "multi_thread")]
async fn calls_wait_when_the_pool_is_full() {
    let sandbox =
        pumphouse_sandbox::start(SandboxSettings { max_instances: 4, ..common::settings() })
            .unwrap();
    let limits = Limits { concurrency: Some(64), ..Limits::default() };
    let spec = HandlerSpec { limits, ..common::spec("pool", &guest("conformance")) };
    let handler = sandbox.load(spec).await.unwrap();
    assert_eq!(handler.max_calls(), Some(4));
    let mut calls = JoinSet::new();
    let mut acks = 0;
    for n in 0..200 {
        if calls.len() == 64 {
            acks += usize::from(calls.join_next().await.unwrap().unwrap());
        }
        let version = handler.version();
        let body = if n % 20 == 0 { r#"{"do":"sleep","ms":20}"# } else { "good" };
        calls.spawn(
            async move { version.call(invocation("m", body)).await.result == Ok(Outcome::Ack) },
        );
    }
    acks += calls.join_all().await.into_iter().filter(|ack| *ack).count();
    assert_eq!(acks, 200);
}

/// Calls above a handler's own limit must not occupy the pool while they wait.
#[tokio::test(flavor = "multi_thread")]
async fn a_handlers_concurrency_limit_does_not_block_other_handlers() {
    let sandbox =
        pumphouse_sandbox::start(SandboxSettings { max_instances: 16, ..common::settings() })
            .unwrap();
    let limits = Limits { concurrency: Some(1), ..no_deadline() };
    let limited = HandlerSpec { limits, ..common::spec("narrow", &guest("conformance")) };
    let limited = sandbox.load(limited).await.unwrap();
    let other = sandbox.load(common::spec("other", &guest("bench"))).await.unwrap();
    assert_eq!(limited.max_calls(), Some(1));

    // The tenant may use four instances. If these eight calls took them while waiting, none would
    // be left for `other`.
    let mut calls = JoinSet::new();
    for _ in 0..8 {
        let handler = limited.clone();
        calls.spawn(async move { call(&handler, r#"{"do":"sleep","ms":3600000}"#).await });
    }
    common::eventually("a call sleeps", || sandbox.tenants()[0].usage.instances > 0).await;
    assert_eq!(within_a_minute(call(&other, "")).await.result, Ok(Outcome::Ack));
    calls.shutdown().await;

    let start = Instant::now();
    let sleep = || async { call(&limited, r#"{"do":"sleep","ms":300}"#).await.result };
    assert_eq!(tokio::join!(sleep(), sleep()), (Ok(Outcome::Ack), Ok(Outcome::Ack)));
    assert!(start.elapsed() >= Duration::from_millis(600), "{:?}", start.elapsed());
}

/// A call that waited for the handler's only instance still has its whole deadline.
#[tokio::test(flavor = "multi_thread")]
async fn the_wait_for_an_instance_is_not_part_of_the_deadline() {
    let limits = Limits { concurrency: Some(1), ..deadline_ms(4_000) };
    let handler = common::load("full", &guest("conformance"), limits).await.unwrap();
    let sleep = async || call(&handler, r#"{"do":"sleep","ms":1500}"#).await.result;

    // The calls run one after another, so the third ends after 4.5 s. That would miss the deadline
    // of 4 s if its wait counted.
    let results = tokio::join!(sleep(), sleep(), sleep());
    assert_eq!(results, (Ok(Outcome::Ack), Ok(Outcome::Ack), Ok(Outcome::Ack)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dropped_call_ends_and_frees_its_slot() {
    let limits = Limits { concurrency: Some(1), ..no_deadline() };
    let handler = common::load("dropped", &guest("conformance"), limits).await.unwrap();
    for body in [r#"{"do":"loop"}"#, r#"{"do":"sleep","ms":3600000}"#] {
        let aborted = tokio::time::timeout(Duration::from_millis(50), call(&handler, body)).await;
        assert!(aborted.is_err());
        assert_eq!(
            within_a_minute(call(&handler, "good")).await.result,
            Ok(Outcome::Ack),
            "{body}"
        );
    }
}

#[tokio::test]
async fn a_guest_sees_the_whole_message() {
    let log = common::log();
    let handler = common::load("report", &guest("conformance"), Limits::default()).await.unwrap();
    let headers = [
        ("type", HeaderValue::from("order")),
        ("raw", HeaderValue::Binary(vec![0xff].into())),
        ("n", HeaderValue::Number("7".into())),
    ];
    let message = Message {
        id: "whole-message".into(),
        headers: headers.into_iter().collect(),
        content_type: Some("text/plain".into()),
        ordering_key: Some("key".into()),
        published_at: Some(Timestamp(1_001)),
        body: r#"{"do":"report"}"#.into(),
    };
    let mut invocation = invocation("", "");
    invocation.message = message.into();
    invocation.count = Count(2);
    assert_eq!(handler.version().call(invocation).await.result, Ok(Outcome::Ack));
    let lines = log.lines_with("whole-message");
    let report =
        lines.iter().find(|line| line.contains(r#""context":"report""#)).expect("a report");
    for part in [
        r#"\"count\":2"#,
        r#"\"source\":\"orders\""#,
        r#"[\"type\",\"order\"],[\"raw\",\"/w==\"],[\"n\",\"7\"]"#,
        r#"\"content-type\":\"text/plain\""#,
        r#"\"ordering-key\":\"key\""#,
        r#"\"published-at\":1001"#,
    ] {
        assert!(report.contains(part), "{part} in {report}");
    }
}

/// A new instance must not find anything that the previous one wrote.
#[tokio::test]
async fn nothing_is_remembered_from_one_message_to_the_next() {
    let text = handler_with(
        r#"(core module $guest
          (memory (export "memory") 1)
          (global $calls (mut i32) (i32.const 0))
          (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
          (func (export "handle") (param i32) (result i32)
            (if (i32.or (global.get $calls) (i32.load (i32.const 32768))) (then (unreachable)))
            (global.set $calls (i32.const 1))
            (i32.store (i32.const 32768) (i32.const 1))
            (i32.const 16))
          (func (export "post") (param i32)))"#,
    );
    let handler = common::load("memory", &component(&text), Limits::default()).await.unwrap();
    for _ in 0..20 {
        assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));
    }
}

/// The guest's deadline doesn't depend on the clock of the caller's runtime.
#[tokio::test(start_paused = true)]
async fn a_paused_clock_around_the_call_changes_nothing() {
    let handler = common::load("paused", &guest("conformance"), deadline_ms(5_000)).await.unwrap();
    let report = call(&handler, r#"{"do":"reject","reason":"unacceptable","text":"no"}"#).await;
    assert_eq!(description(&report), "no");
}

/// The calls must end immediately, with a fault that names the reason.
#[tokio::test(flavor = "multi_thread")]
async fn a_shutdown_aborts_running_calls() {
    let sandbox =
        pumphouse_sandbox::start(SandboxSettings { max_instances: 4, ..common::settings() })
            .unwrap();
    let spec = HandlerSpec { limits: no_deadline(), ..common::spec("cut", &guest("conformance")) };
    let handler = sandbox.load(spec).await.unwrap();
    let running = handler.clone();
    let call = tokio::spawn(async move { fault(&running, r#"{"do":"loop"}"#).await });
    common::eventually("the call runs", || sandbox.tenants()[0].usage.instances > 0).await;
    sandbox.shutdown();
    let aborted = within_a_minute(call).await.unwrap();
    assert_eq!(aborted.kind, FaultKind::Host);
    assert!(aborted.detail.contains("shut down"), "{}", aborted.detail);
    assert_eq!(fault(&handler, "good").await.kind, FaultKind::Host);
}

/// Two tenants with the same component must not see each other's settings.
#[tokio::test]
async fn tenants_cannot_read_each_others_settings() {
    let log = common::log();
    let granted = |tenant: &str, greeting: Option<&str>| HandlerSpec {
        name: format!("{tenant}/greeter"),
        grants: Grants {
            config: Some(
                greeting.map(|text| ("greeting".into(), text.into())).into_iter().collect(),
            ),
            ..Grants::default()
        },
        ..common::spec("greeter", &guest("greeter"))
    };
    let sandbox = common::shared();
    let one = sandbox.load(granted("secret-one", Some("Secret of one"))).await.unwrap();
    let other = sandbox.load(granted("secret-other", None)).await.unwrap();
    for handler in [&one, &other, &one, &other] {
        assert_eq!(call(handler, "Ada").await.result, Ok(Outcome::Ack));
    }
    assert!(!log.lines_with("secret-one/greeter").is_empty());
    let others = log.lines_with("secret-other/greeter");
    assert!(others.iter().any(|line| line.contains("Hello, Ada!")), "{others:?}");
    assert!(!others.iter().any(|line| line.contains("Secret of one")), "{others:?}");
}

#[tokio::test]
async fn handles_are_closed_with_their_instance() {
    let handler = common::load("handler", &guest("hostile"), deadline_ms(20_000)).await.unwrap();
    // Each call leaks handles. Together they would exceed the limit of one instance.
    for _ in 0..10 {
        assert_eq!(call(&handler, "leaked-timers").await.result, Ok(Outcome::Ack));
    }
}

#[tokio::test]
async fn a_hold_is_between_100_ms_and_10_minutes() {
    let handler = common::load("hold", &guest("conformance"), deadline_ms(30_000)).await.unwrap();
    for (asked, given) in [(0, 100), (2_000, 2_000), (u64::MAX, 600_000)] {
        let report = call(&handler, &format!(r#"{{"do":"hold","ms":{asked}}}"#)).await;
        assert_eq!(report.hold, Some(Duration::from_millis(given)));
    }
    assert_eq!(call(&handler, "no command").await.hold, None);
}

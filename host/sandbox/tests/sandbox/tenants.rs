//! The limits and the usage of tenants.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use pumphouse_contract::ports::{Event, Handler, Observer};
use pumphouse_contract::{
    Clock, FaultKind, HeaderValue, LeaseBudget, Message, Outcome, Outgoing, Policy, Usage,
};
use pumphouse_embedded::EmbeddedQueues;
use pumphouse_pump::{BindingSettings, Pump, Routing, Settings, Sinks, Subscription, SystemClock};
use pumphouse_sandbox::{Limits, LoadedHandler, TenantLimits};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::common::{self, call, deadline_ms, guest};
use crate::tenancy::{load, tenant, two_threads};

fn start_sleeping_calls(handler: &Arc<LoadedHandler>, calls: usize) -> JoinSet<()> {
    let mut asleep = JoinSet::new();
    for _ in 0..calls {
        let handler = handler.clone();
        asleep.spawn(async move {
            call(&handler, r#"{"do":"sleep","ms":60000}"#).await;
        });
    }
    asleep
}

/// A tenant may use only a quarter of the sandbox's pool of instances, even if all its calls just
/// sleep.
#[tokio::test(flavor = "multi_thread")]
async fn one_tenant_cannot_fill_the_pool() {
    let sandbox = two_threads(8);
    let greedy = load(&sandbox, "x/sleep", "conformance", deadline_ms(60_000)).await;
    let _asleep = start_sleeping_calls(&greedy, 32);
    let full = || {
        let x = tenant(&sandbox, "x");
        (x.usage.instances, x.waiting) == (2, 30)
    };
    common::eventually("a quarter is taken", full).await;
    let other = load(&sandbox, "y/ack", "bench", deadline_ms(30_000)).await;
    for _ in 0..20 {
        assert_eq!(call(&other, "").await.result, Ok(Outcome::Ack));
    }
    // The tenant's own next call must wait.
    let same_tenant = load(&sandbox, "x/ack", "bench", deadline_ms(5_000)).await;
    let waiting = timeout(Duration::from_millis(200), call(&same_tenant, "")).await;
    assert!(waiting.is_err(), "{waiting:?}");
    // A higher limit must also apply to calls that already wait.
    let limits = TenantLimits { instances: Some(6), ..TenantLimits::default() };
    sandbox.set_tenant("x", limits);
    let more = || tenant(&sandbox, "x").usage.instances == 6;
    common::eventually("the higher limit applies", more).await;
    assert_eq!(tenant(&sandbox, "x").usage.instances_peak, 6);
}

/// Lines above the rate limit must be dropped, counted and reported, but no call may fail.
#[tokio::test(flavor = "multi_thread")]
async fn a_tenants_log_is_rate_limited() {
    let log = common::log();
    let sandbox = two_threads(32);
    let limits = TenantLimits { log_bytes_per_second: 450, ..TenantLimits::default() };
    sandbox.set_tenant("talker", limits);
    let handler = load(&sandbox, "talker/log", "conformance", deadline_ms(10_000)).await;
    for n in 0..100 {
        let body = format!(r#"{{"do":"log","text":"line {n} of the talker"}}"#);
        assert_eq!(call(&handler, &body).await.result, Ok(Outcome::Ack));
    }
    let reported = || log.lines_with("log lines dropped").concat().contains(r#""tenant":"talker""#);
    common::eventually("the drop is reported", reported).await;
    let usage = tenant(&sandbox, "talker").usage;
    // Each call logs two lines.
    assert_eq!(usage.log_lines + usage.log_dropped, 200, "{usage:?}");
    assert!((30..60).contains(&usage.log_lines), "{usage:?}");
    let logged = log.lines_with("talker/log").iter().filter(|l| l.contains("handler log")).count();
    assert_eq!(logged as u64, usage.log_lines);
    let dropped = || {
        let reported = log.lines_with("log lines dropped");
        let reported = reported.iter().filter(|line| line.contains(r#""tenant":"talker""#));
        let lines = reported.map(|line| {
            assert!(!line.contains("of the talker"), "{line}");
            let number = line.split(r#""lines":"#).nth(1).unwrap();
            number.split(|c: char| !c.is_ascii_digit()).next().unwrap().parse::<u64>().unwrap()
        });
        lines.sum::<u64>()
    };
    common::eventually("all drops are reported", || dropped() == usage.log_dropped).await;
}

/// The tenant has no configured limits, and its handler logs 100,000 lines.
#[tokio::test(flavor = "multi_thread")]
async fn a_flood_of_log_lines_is_limited_by_default() {
    let log = common::log();
    let sandbox = two_threads(32);
    let handler = load(&sandbox, "flooder/flood", "hostile", deadline_ms(60_000)).await;
    let start = Instant::now();
    assert_eq!(call(&handler, "log").await.result, Ok(Outcome::Ack));
    let allowed = (30 + start.elapsed().as_secs() + 1) * 256 * 1024;
    let lines = log.lines_with("flooder/flood");
    let lines = lines.iter().filter(|line| line.contains("handler log")).count() as u64;
    let usage = tenant(&sandbox, "flooder").usage;
    assert_eq!((usage.log_lines, usage.log_dropped), (lines, 100_000 - lines));
    assert!(lines > 10_000, "a burst passes: {lines} lines");
    assert!(usage.log_bytes + lines * 400 <= allowed, "{usage:?}");
}

/// The handler's own lines have used up the tenant's limit before its calls fail.
#[tokio::test(flavor = "multi_thread")]
async fn the_first_fault_of_each_kind_is_always_logged() {
    let sandbox = two_threads(32);
    let limits = TenantLimits { log_bytes_per_second: 450, ..TenantLimits::default() };
    sandbox.set_tenant("failing", limits);
    let handler = load(&sandbox, "failing/flood", "hostile", deadline_ms(60_000)).await;
    assert_eq!(call(&handler, "log").await.result, Ok(Outcome::Ack));
    let version = handler.version();
    let logged = |kind| {
        let mut count = 0;
        for _ in 0..100 {
            if version.may_log_fault(kind, 10) {
                count += 1;
            }
        }
        count
    };
    assert!((31..60).contains(&logged(FaultKind::Trap)));
    assert!((1..30).contains(&logged(FaultKind::Exit)));
    assert!(tenant(&sandbox, "failing").usage.log_dropped > 1_000);
}

/// A tenant's usage must be the sum of its handlers' usage.
#[tokio::test(flavor = "multi_thread")]
async fn a_tenants_usage_is_the_sum_of_its_handlers() {
    let sandbox = two_threads(32);
    let any = load(&sandbox, "acme/any", "conformance", deadline_ms(3_000)).await;
    let ack = load(&sandbox, "acme/ack", "bench", Limits::default()).await;
    for body in [
        r#"{"do":"ack"}"#,
        r#"{"do":"defer"}"#,
        r#"{"do":"reject","text":"twelve bytes"}"#,
        r#"{"do":"trap"}"#,
        r#"{"do":"loop"}"#,
    ] {
        call(&any, body).await;
    }
    for _ in 0..7 {
        call(&ack, "").await;
    }
    // This call sleeps instead of computing. A computing guest notices an abort only when it
    // yields, and on a busy machine its deadline may come first.
    let sleeping = call(&any, r#"{"do":"sleep","ms":60000,"then":{"do":"ack"}}"#);
    let aborted = tokio::time::timeout(Duration::from_millis(50), sleeping);
    assert!(aborted.await.is_err());
    let is_recorded = || tenant(&sandbox, "acme").usage.dropped == 1;
    common::eventually("the dropped call is recorded", is_recorded).await;
    let acme = tenant(&sandbox, "acme");
    let usage_of = |name: &str| -> Usage {
        acme.handlers.iter().find(|handler| handler.name == name).expect(name).usage
    };
    let (any, ack, all) = (usage_of("acme/any"), usage_of("acme/ack"), acme.usage);
    assert_eq!((any.calls, any.acks, any.defers, any.rejects), (5, 1, 1, 1));
    let faults: Vec<_> = any.fault_kinds().collect();
    assert_eq!(faults, [(FaultKind::Trap, 1), (FaultKind::Deadline, 1)]);
    assert_eq!((ack.calls, ack.acks, ack.dropped), (7, 7, 0));
    assert!(any.cpu > Duration::from_millis(20), "{any:?}");
    // The loop ran until its deadline.
    assert!(any.duration_peak >= Duration::from_secs(3), "{any:?}");
    assert!(any.duration > any.duration_peak, "{any:?}");
    assert!(any.memory_peak >= 64 * 1024 && any.memory_recent_peak == any.memory_peak, "{any:?}");
    // Each call logs, and makes no other host calls that return data.
    assert!(any.host_calls >= 5 && any.log_lines >= 5, "{any:?}");
    assert!(any.bytes_in >= 60 && any.bytes_out > any.log_bytes, "{any:?}");
    assert_eq!((all.instances, any.instances, ack.instances), (0, 0, 0));
    assert!(ack.instances_peak >= 1 && all.instances_peak >= 1);
    assert!(all.cpu >= any.cpu + ack.cpu, "the tenant also pays for its worker");
    let sums: [(&str, fn(&Usage) -> u64); 8] = [
        ("calls", |a| a.calls),
        ("acks", |a| a.acks),
        ("faults", |a| a.faults.iter().sum()),
        ("waited", |a| a.waited.as_nanos() as u64),
        ("host calls", |a| a.host_calls),
        ("bytes in", |a| a.bytes_in),
        ("bytes out", |a| a.bytes_out),
        ("log bytes", |a| a.log_bytes),
    ];
    for (name, field) in sums {
        assert_eq!(field(&all), field(&any) + field(&ack), "{name}");
    }
}

/// The usage must include headers and other fields, not only the body.
#[tokio::test]
async fn usage_counts_the_whole_message_and_the_answer() {
    let handler = common::load("usage", &guest("conformance"), Limits::default()).await.unwrap();
    let headers = [("type", HeaderValue::from("order")), ("n", HeaderValue::Number("17".into()))];
    let message = Message {
        id: "m-1".into(),
        headers: headers.into_iter().collect(),
        content_type: Some("text/plain".into()),
        ordering_key: Some("key".into()),
        body: r#"{"do":"reject","text":"0123456789"}"#.into(),
        ..Message::default()
    };
    let input_bytes = 3 + "orders".len() + 4 + 5 + 1 + 2 + 10 + 3 + message.body.len();
    let mut invocation = common::invocation("", "");
    invocation.message = message.into();
    let usage = handler.version().call(invocation).await.usage;
    assert_eq!(usage.bytes_in, input_bytes as u64);
    assert!(usage.bytes_out > 10, "{usage:?}");
    assert!(usage.host_calls >= 1, "{usage:?}");
}

/// A handler's usage continues with its next version, and the tenant's continues without any
/// handler.
#[tokio::test]
async fn usage_outlives_versions() {
    let sandbox = two_threads(32);
    let first = load(&sandbox, "acme/ack", "bench", Limits::default()).await;
    call(&first, "").await;
    let second = load(&sandbox, "acme/ack", "bench", Limits::default()).await;
    drop(first);
    call(&second, "").await;
    assert_eq!(tenant(&sandbox, "acme").handlers[0].usage.calls, 2);
    drop(second);
    // The thread that cleans up may still hold the handler.
    common::eventually("no handler", || tenant(&sandbox, "acme").handlers.is_empty()).await;
    assert_eq!(tenant(&sandbox, "acme").usage.calls, 2);
}

/// Counts received and acknowledged messages.
#[derive(Default)]
struct Counters {
    received: AtomicUsize,
    removed: AtomicUsize,
}

impl Observer for Counters {
    fn record(&self, event: Event<'_>) {
        match event {
            Event::Received { messages, .. } => {
                self.received.fetch_add(messages, Ordering::SeqCst);
            }
            Event::Settled { action: "ack", failure: None, .. } => {
                self.removed.fetch_add(1, Ordering::SeqCst);
            }
            _ => {}
        }
    }
}

/// Starts a pump, which receives the queue's messages and calls the handler with them.
async fn pump(
    broker: &EmbeddedQueues,
    queue: &str,
    handler: Arc<LoadedHandler>,
) -> (Pump, Arc<Counters>) {
    let counters = Arc::<Counters>::default();
    let subscription = Subscription {
        name: queue.into(),
        source_name: queue.into(),
        source: broker.source(queue).expect("a queue"),
        bindings: vec![BindingSettings::new(handler, Duration::from_secs(30), counters.clone())],
        routing: Routing::default(),
        sinks: Sinks::default(),
        limits: Vec::new(),
        spare_calls: None,
        rate_limiters: Vec::new(),
        on_hold: None,
        retention: Arc::default(),
        tail: Arc::default(),
        observer: counters.clone(),
        tracer: None,
        message_memory: Default::default(),
        clock: clock(),
        settings: Settings {
            concurrency: 32,
            policy: Policy::default(),
            batch: None,
            reads_dead_letters: false,
            lease: LeaseBudget {
                deadline: Duration::from_secs(60),
                margin: Duration::from_secs(20),
                settle_timeout: Duration::from_secs(5),
                settle_tries: 3,
            },
            receive_wait: Duration::from_secs(1),
            receive_margin: Duration::from_secs(10),
        },
    };
    (Pump::start(subscription), counters)
}

fn clock() -> Arc<dyn Clock> {
    Arc::new(SystemClock::new())
}

/// A tenant with endless calls and a long queue must receive only a few messages that can't start
/// yet (rule C-18 in `docs/how-it-works/rules.md`). Other tenants' subscriptions continue, and
/// stopping the busy one doesn't wait for free capacity.
#[tokio::test(flavor = "multi_thread")]
async fn c_18_a_tenant_that_uses_up_its_share_receives_more_slowly() {
    let sandbox = two_threads(128);
    let broker = EmbeddedQueues::memory(clock());
    for (queue, body) in [("deep", "loop"), ("honest", "400000")] {
        broker.create(queue).await.expect("a queue");
        let sink = broker.sink(queue).expect("a queue");
        for _ in 0..300 {
            let message = Outgoing { body: body.into(), ..Outgoing::default() };
            sink.publish(message).await.expect("a published message");
        }
    }
    let endless = load(&sandbox, "x/loop", "hostile", common::no_deadline()).await;
    let honest = load(&sandbox, "y/busy", "hostile", Limits::default()).await;
    let (endless_pump, endless_counts) = pump(&broker, "deep", endless).await;
    let full = || endless_counts.received.load(Ordering::SeqCst) >= 8;
    common::eventually("eight messages are received", full).await;
    let (honest_pump, honest_counts) = pump(&broker, "honest", honest).await;
    let all = || honest_counts.removed.load(Ordering::SeqCst) == 300;
    common::eventually("the other tenant's messages are handled", all).await;
    tokio::time::sleep(Duration::from_millis(500)).await;
    // Four calls compute and four wait. A receive call that was already running may have returned a
    // few more.
    let received = endless_counts.received.load(Ordering::SeqCst);
    assert!(received <= 16, "{received} messages were received");
    assert!(honest_pump.stop(Duration::from_secs(60)).await.clean);
    endless_pump.abort();
    assert!(common::within_a_minute(endless_pump.stop(Duration::from_secs(3_600))).await.clean);
    broker.close().await;
}

//! Tests what the status, `pumphouse tail` and the log show of a pump's work. Runs on paused time.
//!
//! The fake source delivers a message with the id `copy from NAME` as a dead letter of the source
//! `NAME`. Its own name is `queue`.

use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use pumphouse_contract::outcome::Counts;
use pumphouse_contract::ports::Deliveries;
use pumphouse_contract::{Fault, FaultKind, Outcome, Reason, Rejection};
use tokio::time::sleep;

use crate::common::{CAPABILITIES, FakeHandler, Setup, always, eventually, setup, stop};

/// The log of all tests. Tests can't have separate logs, because `tracing` caches whether an event
/// is enabled, and all threads share that cache.
static LOG: LazyLock<Arc<Buffer>> = LazyLock::new(|| {
    let buffer = Arc::new(Buffer::default());
    tracing_subscriber::fmt().json().with_writer(buffer.clone()).init();
    buffer
});

#[derive(Default)]
struct Buffer(Mutex<Vec<u8>>);

impl std::io::Write for &Buffer {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// The log lines of a subscription that contain this text.
fn lines_of(subscription: &str, text: &str) -> Vec<String> {
    let log = String::from_utf8(LOG.0.lock().unwrap().clone()).unwrap();
    let lines = log.lines().filter(|line| line.contains(subscription) && line.contains(text));
    lines.map(str::to_owned).collect()
}

async fn handle_all(setup: &Setup, ids: impl IntoIterator<Item = impl ToString>) {
    LazyLock::force(&LOG);
    ids.into_iter().for_each(|id| setup.source.publish(&id.to_string(), None));
    eventually("all handled", || setup.source.left() == 0).await;
}

#[tokio::test(start_paused = true)]
async fn the_status_and_the_tail_show_each_outcome() {
    let rejection = Rejection { reason: Reason::DeliveryError, description: "x".repeat(9_999) };
    let fault = Fault::new(FaultKind::Trap, "boom");
    let handler = FakeHandler::new(move |id, count| {
        let result = match (id.as_str(), count) {
            ("bad", _) => Ok(Outcome::Reject(rejection.clone())),
            (_, 0) => Ok(Outcome::Defer(Some(Duration::from_secs(3)))),
            (_, 1 | 2) => Err(fault.clone()),
            _ => Ok(Outcome::Ack),
        };
        async {
            sleep(Duration::from_millis(7)).await;
            result
        }
    });
    let setup = setup(CAPABILITIES, 1, handler);
    // The first dead letter fails to be published, so `bad` is delivered twice.
    *setup.dead_letter.refuse.lock().unwrap() = 1;
    let (pump, tail) = (setup.start(), &setup.subscription.tail);
    // Deliveries are only recorded for a while after each read, so keep reading.
    let watch = async {
        loop {
            tail.read(None, None);
            sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        () = watch => {}
        () = async { handle_all(&setup, ["late"]).await; handle_all(&setup, ["bad"]).await } => {}
    }
    let seen = pump.status().activity;
    assert_eq!(seen.counts, Counts { handled: 1, deferred: 1, failed: 2, rejected: 1 });
    assert_eq!(seen.last_error.map(|error| (error.detail, error.times)), Some(("boom".into(), 2)));

    let records = tail.read(None, Some(0)).deliveries;
    assert_eq!(records.iter().map(|record| record.count.0).collect::<Vec<_>>(), [0, 1, 2, 3, 0, 1]);
    assert_eq!(records[0].outcome, Outcome::Defer(Some(Duration::from_secs(3))));
    let call = records[1].call.clone().unwrap();
    assert_eq!((call.took.as_millis(), call.fault), (7, Some((FaultKind::Trap, "boom".into()))));
    assert_eq!(records[3].outcome, Outcome::Ack);
    assert!(matches!(records[4].outcome, Outcome::Defer(_)), "its copy was refused");
    assert!(matches!(&records[5].outcome, Outcome::Reject(it) if it.description.len() == 1024));
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn deliveries_are_recorded_only_while_someone_watches_their_subscription() {
    let setup = setup(CAPABILITIES, 1, always(Outcome::Ack));
    let (pump, tail) = (setup.start(), &setup.subscription.tail);
    handle_all(&setup, ["before"]).await;
    tail.read(Some("other"), None);
    handle_all(&setup, ["not watched"]).await;
    assert_eq!(tail.read(Some("sub"), None).next, 0);
    handle_all(&setup, ["watched"]).await;
    assert_eq!(tail.read(Some("sub"), Some(0)).deliveries[0].message_id, "watched");
    assert_eq!(tail.read(Some("other"), Some(0)).deliveries, []);
    sleep(Duration::from_secs(60)).await;
    handle_all(&setup, ["after"]).await;
    assert_eq!(tail.read(None, None).next, 1);
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_misses_deliveries_and_learns_how_many() {
    let setup = setup(CAPABILITIES, 16, always(Outcome::Ack));
    let (pump, tail) = (setup.start(), &setup.subscription.tail);
    let cursor = tail.read(None, None).next;
    handle_all(&setup, 0..600).await;
    let page = tail.read(None, Some(cursor));
    assert_eq!((page.deliveries.len(), page.skipped), (512, 88));
    assert_eq!(tail.read(None, Some(page.next)).deliveries, []);
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn each_fault_gets_a_short_line_and_a_repeated_one_gets_one_warning() {
    let handler = FakeHandler::new(|id, count| async move {
        // JSON escapes each quote, which doubles the length of the log line.
        let quotes = "\"".repeat(20_000);
        // Every tenth message fails with the same error, and the others each with a different one.
        // So the fifth repeated error is that of message 40.
        let error = if id.ends_with('0') { "no Records" } else { &id };
        let fault = Fault {
            backtrace: vec![quotes.clone()],
            last_logs: vec![quotes.clone(), "last words".into()],
            ..Fault::new(FaultKind::Trap, format!("{error}{quotes}"))
        };
        if count == 0 { Err(fault) } else { Ok(Outcome::Ack) }
    });
    let mut setup = setup(CAPABILITIES, 1, handler);
    setup.subscription.name = "uploads".into();
    let pump = setup.start();
    for id in 0..120 {
        handle_all(&setup, [id]).await;
    }
    stop(&pump).await;
    let lines = |text| lines_of("uploads", text);
    let (failed, repeated) = (lines("handler failed"), lines("handler keeps failing"));
    assert_eq!((failed.len(), repeated.len()), (120, 1));
    assert!(failed.iter().all(|line| line.len() < 16_000));
    for part in ["WARN", r#""message_id":"0""#, r#""delivery":1"#, "no Records", "last words"] {
        assert!(failed[0].contains(part), "{part}");
    }
    assert!(repeated[0].contains("no Records") && repeated[0].contains(r#""message_id":"40""#));
}

#[tokio::test(start_paused = true)]
async fn a_stop_names_each_aborted_call_and_each_message_that_it_leaves_unsettled() {
    LazyLock::force(&LOG);
    let mut setup = setup(CAPABILITIES, 16, FakeHandler::new(|_, _| std::future::pending()));
    setup.subscription.name = "silent".into();
    *setup.source.settle_delay.lock().unwrap() = Duration::from_hours(1);
    for (id, key) in [("alone", None), ("first", Some("key")), ("second", Some("key"))] {
        setup.source.publish(id, key);
    }
    let pump = setup.start();
    eventually("two calls", || setup.handler.calls().len() == 2).await;

    assert!(!pump.stop(Duration::from_secs(10)).await.clean);
    let names = |text, id| lines_of("silent", text).iter().any(|line| line.contains(id));
    let ids = ["\"alone\"", "\"first\"", "\"second\""];
    assert_eq!(ids.map(|id| names("call aborted", id)), [true, true, false]);
    assert_eq!(ids.map(|id| names("not confirmed before the stop", id)), [true; 3]);
}

#[tokio::test(start_paused = true)]
async fn c_7_copies_from_elsewhere_get_one_warning_and_those_that_were_moved_back_none() {
    let mut setup = setup(CAPABILITIES, 1, always(Outcome::Ack));
    setup.subscription.name = "reader".into();
    let pump = setup.start();
    handle_all(&setup, ["ordinary", "copy from queue"]).await;
    assert_eq!(lines_of("reader", "reads_dead_letters").len(), 0);
    handle_all(&setup, ["copy from orders", "copy from returns"]).await;
    assert_eq!(lines_of("reader", "reads_dead_letters").len(), 1);
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn f_5_a_message_that_returns_immediately_is_rejected_only_once_per_second() {
    LazyLock::force(&LOG);
    for (name, age, reads_dead_letters, rejected) in [
        ("looping", Duration::ZERO, false, 2),
        ("moved-back", Duration::from_secs(60), false, 5),
        ("second-chance", Duration::ZERO, true, 5),
    ] {
        let rejection = Rejection { reason: Reason::Unacceptable, description: "invalid".into() };
        let mut setup = setup(CAPABILITIES, 1, always(Outcome::Reject(rejection)));
        setup.subscription.name = name.into();
        setup.subscription.settings.reads_dead_letters = reads_dead_letters;
        *setup.source.backlog_time.lock().unwrap() = age;
        for number in 0..5 {
            setup.source.publish(&format!("copy from {number}"), None);
        }

        let pump = setup.start();
        sleep(Duration::from_millis(2_500)).await;
        assert_eq!(setup.dead_letter.copies.lock().unwrap().len(), rejected, "{name}");
        assert_eq!(lines_of(name, "rejected twice").len(), usize::from(rejected < 5), "{name}");
        stop(&pump).await;
    }
}

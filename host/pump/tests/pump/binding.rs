//! Tests redrives, and which version of a handler gets a message. Runs on paused time.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use pumphouse_contract::ports::{Handler, Version};
use pumphouse_contract::{Message, Outcome};
use pumphouse_pump::Recipients::Unfinished;
use pumphouse_pump::RedriveError;
use tokio::time::sleep;

use crate::common::{
    CAPABILITIES, CONCURRENT, FakeHandler, always, counting_concurrency, eventually, setup,
};

fn message(id: &str, key: Option<&str>) -> Message {
    Message { id: id.to_owned(), ordering_key: key.map(str::to_owned), ..Message::default() }
}

#[tokio::test(start_paused = true)]
async fn a_redrive_works_during_a_pause_and_never_uses_the_source() {
    let (handler, _) = counting_concurrency(Duration::from_mins(5));
    let mut setup = setup(CAPABILITIES, CONCURRENT, handler);
    setup.set_deadline(Duration::from_mins(10));
    let pump = setup.start();
    pump.pause();

    pump.redrive(message("m", None), Unfinished).await.unwrap();

    assert_eq!(setup.handler.calls(), [("m".to_owned(), 0)]);
    assert_eq!(pump.status().activity.counts.handled, 1);
    assert!(setup.source.extended.lock().unwrap().is_empty());
    assert!(setup.source.settled.lock().unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn d_4_a_redrive_fails_unless_the_handler_acknowledges() {
    let setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Defer(None)));
    let pump = setup.start();

    let result = pump.redrive(message("m", None), Unfinished).await;

    assert!(matches!(result, Err(RedriveError::Handler(_))), "{result:?}");
    assert_eq!((setup.handler.calls().len(), pump.status().activity.counts.handled), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn a_redrive_waits_for_the_message_with_its_ordering_key() {
    let (handler, max_concurrent) = counting_concurrency(Duration::from_secs(5));
    let setup = setup(CAPABILITIES, CONCURRENT, handler);
    setup.source.publish("received", Some("key"));
    let pump = setup.start();
    eventually("called", || setup.handler.calls().len() == 1).await;

    pump.redrive(message("redriven", Some("key")), Unfinished).await.unwrap();

    assert_eq!((setup.handler.calls().len(), max_concurrent.load(Ordering::SeqCst)), (2, 1));
}

#[tokio::test(start_paused = true)]
async fn a_repeated_redrive_is_deduplicated() {
    let setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack)).with_deduplication();
    let pump = setup.start();

    pump.redrive(message("m", None), Unfinished).await.unwrap();
    pump.redrive(message("m", None), Unfinished).await.unwrap();

    assert_eq!(setup.handler.calls().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_redriven_call_survives_a_drain_but_not_an_abort() {
    for is_aborted in [false, true] {
        let (handler, _) = counting_concurrency(Duration::from_secs(5));
        let setup = setup(CAPABILITIES, CONCURRENT, handler);
        let pump = setup.start();

        let shut_down = async {
            sleep(Duration::from_secs(1)).await;
            if is_aborted { pump.abort() } else { pump.drain() }
        };
        let (result, ()) = tokio::join!(pump.redrive(message("m", None), Unfinished), shut_down);

        match result {
            Ok(()) => assert!(!is_aborted),
            Err(error) => assert!(is_aborted && matches!(error, RedriveError::Unknown(_))),
        }
    }
}

/// A handler whose version can be replaced.
struct Replaceable {
    current: Mutex<FakeHandler>,
    loads: AtomicU32,
}

impl Replaceable {
    fn new(first: FakeHandler) -> Arc<Self> {
        Arc::new(Self { current: Mutex::new(first), loads: AtomicU32::new(0) })
    }
}

impl Handler for Replaceable {
    fn version(&self) -> Arc<dyn Version> {
        self.loads.fetch_add(1, Ordering::SeqCst);
        self.current.lock().unwrap().version()
    }

    fn max_calls(&self) -> Option<usize> {
        None
    }
}

#[tokio::test(start_paused = true)]
async fn the_version_is_loaded_once_for_each_message() {
    let mut setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack));
    let handler = Replaceable::new(setup.handler.clone());
    setup.binding().handler = handler.clone();
    (0..10).for_each(|n| setup.source.publish(&format!("m{n}"), None));

    let _pump = setup.start();
    handler.loads.store(0, Ordering::SeqCst); // the start has read the handler's name
    eventually("all handled", || setup.source.left() == 0).await;

    assert_eq!(handler.loads.load(Ordering::SeqCst), 10);
}

#[tokio::test(start_paused = true)]
async fn a_message_that_has_waited_gets_the_current_version() {
    // The old version defers and asks for a hold, so the message waits 20 s in the host.
    let old = FakeHandler { hold: Some(Duration::from_secs(20)), ..always(Outcome::Defer(None)) };
    let new = always(Outcome::Ack);
    let mut setup = setup(CAPABILITIES, CONCURRENT, old.clone());
    let handler = Replaceable::new(old.clone());
    setup.binding().handler = handler.clone();
    setup.source.publish("m", None);

    let _pump = setup.start();
    sleep(Duration::from_secs(10)).await;
    *handler.current.lock().unwrap() = new.clone();
    eventually("handled", || setup.source.left() == 0).await;

    assert_eq!((old.calls().len(), new.calls()), (1, vec![("m".to_owned(), 0)]));
}

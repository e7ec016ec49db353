//! Tests what a pause or a shutdown does to messages that arrive afterwards, through a receive (a
//! long poll) that is still open. They are released to their source, which counts that as a
//! delivery. Runs on paused time.

use std::time::Duration;

use pumphouse_contract::Outcome;
use pumphouse_contract::ports::{Capabilities, Condition};
use pumphouse_pump::Pump;
use tokio::time::sleep;

use crate::common::{CAPABILITIES, CONCURRENT, always, eventually, setup, stop};

/// A source like an SQS FIFO queue. The pump asks it for one message at a time, in up to eight
/// concurrent receives.
const FIFO: Capabilities = Capabilities { batch_may_share_key: true, ..CAPABILITIES };

#[tokio::test(start_paused = true)]
async fn a_paused_idle_pump_immediately_releases_what_its_open_receive_takes() {
    let setup = setup(FIFO, CONCURRENT, always(Outcome::Ack));
    let pump = setup.start();
    sleep(Duration::from_secs(40)).await;
    pump.pause();

    setup.source.publish("m", Some("key"));
    sleep(Duration::from_millis(100)).await;
    assert_eq!(setup.events.count("ReleasedWithoutCall"), 1);
    assert_eq!(setup.source.ready(), ["m"]);

    sleep(Duration::from_mins(10)).await;
    assert_eq!((pump.status().condition, setup.handler.calls()), (Condition::Paused, vec![]));
    pump.resume();
    eventually("handled", || setup.source.left() == 0).await;
    assert_eq!(setup.handler.calls(), [("m".to_owned(), 1)]);
    stop(&pump).await;
}

/// The pump must keep the message until all its receives have ended. Otherwise, each open receive
/// would take the released message again, and the broker would count each time.
#[tokio::test(start_paused = true)]
async fn c_18_a_pause_or_a_shutdown_costs_a_message_one_delivery_at_most() {
    for stop_receiving in [Pump::pause, Pump::drain] {
        let setup = setup(FIFO, CONCURRENT, always(Outcome::Ack));
        let pump = setup.start();
        sleep(Duration::from_secs(40)).await;
        setup.source.publish("opens all receives", None);
        sleep(Duration::from_secs(1)).await;
        stop_receiving(&pump);

        setup.source.publish("m", Some("key"));
        sleep(Duration::from_secs(15)).await;
        assert_eq!(setup.events.count("ReleasedWithoutCall"), 1);
        assert_eq!(setup.source.ready(), ["m"]);
        stop(&pump).await;
    }
}

#[tokio::test(start_paused = true)]
async fn c_18_a_shutdown_costs_no_delivery_if_the_source_can_undo_its_count() {
    let setup = setup(FIFO, CONCURRENT, always(Outcome::Ack));
    *setup.source.can_undo_count.lock().unwrap() = true;
    let pump = setup.start();
    sleep(Duration::from_secs(1)).await;
    pump.drain();

    setup.source.publish("m", None);
    stop(&pump).await;
    assert_eq!(setup.source.counted_deliveries("m"), 0);
}

//! Tests the replacement of a pump, as after a reload. The old pump finishes its calls while the
//! new one starts. Runs on paused time.

use std::sync::atomic::Ordering;
use std::time::Duration;

use pumphouse_contract::ports::{Capabilities, Condition};
use pumphouse_contract::{Fault, FaultKind, Message, Outcome};
use pumphouse_pump::Pump;
use pumphouse_pump::Recipients::Unfinished;
use tokio::time::{sleep, timeout};

use crate::common::{
    CAPABILITIES, FakeHandler, Setup, always, counting_concurrency, eventually, setup, stop,
};

fn replace(old: &Pump, setup: &Setup, concurrency: usize) -> Pump {
    let mut subscription = setup.subscription.clone();
    subscription.settings.concurrency = concurrency;
    old.retire();
    Pump::start_replacement(old.handover(), subscription, false)
}

#[tokio::test(start_paused = true)]
async fn a_long_call_finishes_while_the_new_pump_works_and_no_message_loses_a_delivery() {
    let handler = FakeHandler::new(|id, _| async move {
        sleep(Duration::from_secs(if id == "a long" { 70 } else { 0 })).await;
        Ok(Outcome::Ack)
    });
    let setup = setup(Capabilities { batch_may_share_key: true, ..CAPABILITIES }, 4, handler);
    setup.source.publish("a long", Some("key"));
    setup.source.publish("b behind it", Some("key"));
    let old = setup.start();
    sleep(Duration::from_secs(1)).await;

    let new = replace(&old, &setup, 8);
    (0..50).for_each(|number| setup.source.publish(&format!("short {number}"), None));
    sleep(Duration::from_secs(1)).await;
    assert_eq!(setup.source.left(), 2);

    old.wait_until_finished().await;
    stop(&old).await;
    eventually("all handled", || new.status().activity.counts.handled == 52).await;
    assert!(setup.handler.calls().iter().all(|(_, count)| *count == 0));
    stop(&new).await;
}

#[tokio::test(start_paused = true)]
async fn both_pumps_together_stay_within_the_concurrency() {
    for concurrency in [1, 4] {
        let (handler, max) = counting_concurrency(Duration::from_secs(5));
        let setup = setup(CAPABILITIES, concurrency, handler);
        (0..12).for_each(|number| setup.source.publish(&number.to_string(), None));
        let old = setup.start();
        sleep(Duration::from_secs(1)).await;

        let _new = replace(&old, &setup, concurrency);
        sleep(Duration::from_secs(1)).await;
        assert_eq!(setup.source.ready().len(), 12 - concurrency, "nothing is received to wait");
        eventually("all handled", || setup.source.left() == 0).await;
        assert_eq!(max.load(Ordering::SeqCst) as usize, concurrency);
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_pump_finishes_when_its_open_receive_ends() {
    let (handler, _) = counting_concurrency(Duration::ZERO);
    let setup = setup(CAPABILITIES, 100, handler);
    let pump = setup.start();
    sleep(Duration::from_mins(1)).await;

    pump.retire();
    assert!(timeout(Duration::from_secs(20), pump.wait_until_finished()).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_hold_continues_and_its_messages_move_to_the_new_pump() {
    let hold = Some(Duration::from_mins(5));
    let mut setup = setup(CAPABILITIES, 4, FakeHandler { hold, ..always(Outcome::Defer(None)) });
    setup.source.publish("held", None);
    let old = setup.start();
    sleep(Duration::from_secs(20)).await;

    let fixed = always(Outcome::Ack);
    setup.binding().handler = std::sync::Arc::new(fixed.clone());
    let new = replace(&old, &setup, 8);
    timeout(Duration::from_mins(1), old.wait_until_finished()).await.unwrap();
    setup.source.publish("later", None);
    sleep(Duration::from_mins(3)).await;
    assert!(new.status().problem.unwrap().contains("asked for a hold"));
    assert_eq!(fixed.calls().len(), 0);

    eventually("both handled", || setup.source.left() == 0).await;
    assert_eq!((setup.handler.calls().len(), fixed.calls().len()), (1, 2));
}

#[tokio::test(start_paused = true)]
async fn a_stalled_subscription_stays_stalled() {
    let handler = FakeHandler::new(|_, _| async { Err(Fault::new(FaultKind::Trap, "boom")) });
    let setup = setup(CAPABILITIES, 4, handler);
    setup.source.publish("bad", None);
    let old = setup.start();
    sleep(Duration::from_secs(70)).await;

    let new = replace(&old, &setup, 8);
    sleep(Duration::from_secs(1)).await;
    assert_eq!(new.status().condition, Condition::Stalled);
}

/// A pump that was idle for long, and whose two slots now have long calls. More messages wait.
async fn start_busy() -> (Setup, Pump) {
    let setup = setup(CAPABILITIES, 2, counting_concurrency(Duration::from_secs(20)).0);
    let pump = setup.start();
    sleep(Duration::from_mins(10)).await;
    (0..6).for_each(|number| setup.source.publish(&number.to_string(), None));
    sleep(Duration::from_secs(1)).await;
    (setup, pump)
}

#[tokio::test(start_paused = true)]
async fn a_subscription_stays_healthy_while_the_old_pump_uses_all_slots() {
    let (setup, old) = start_busy().await;
    let new = replace(&old, &setup, 2);
    sleep(Duration::from_secs(1)).await;
    assert_eq!((new.status().condition, new.status().problem), (Condition::Running, None));
}

#[tokio::test(start_paused = true)]
async fn c_18_calls_keep_their_slots_through_several_reloads() {
    let (setup, first) = start_busy().await;
    let second = replace(&first, &setup, 2);
    let _third = replace(&second, &setup, 2);
    sleep(Duration::from_secs(1)).await;
    assert_eq!(setup.source.ready().len(), 4);
    eventually("all handled", || setup.source.left() == 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_redrive_waits_for_the_call_of_the_old_pump_with_its_ordering_key() {
    let (handler, max) = counting_concurrency(Duration::from_secs(5));
    let setup = setup(CAPABILITIES, 4, handler);
    setup.source.publish("received", Some("key"));
    let old = setup.start();
    sleep(Duration::from_secs(1)).await;

    let redriven = Message { ordering_key: Some("key".into()), ..Message::default() };
    replace(&old, &setup, 4).redrive(redriven, Unfinished).await.unwrap();
    assert_eq!((setup.handler.calls().len(), max.load(Ordering::SeqCst)), (2, 1));
}

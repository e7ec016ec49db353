//! Tests `LeaseTable`, which extends the leases of received messages, in the way that a job on dead
//! letters uses it. Such a job keeps many deliveries, and settles them together.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Outcome;
use pumphouse_contract::ports::{Action, ReceiveRequest, SettleFailure, Source};
use pumphouse_pump::{LeaseSettings, LeaseTable, LeasedDelivery};
use tokio::time::{sleep, timeout};

use crate::common::{CAPABILITIES, CONCURRENT, Setup, always, setup};

const SECOND: Duration = Duration::from_secs(1);

async fn lease_messages(max: usize) -> (Setup, Arc<LeaseTable>, Vec<LeasedDelivery>) {
    let setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack));
    let settings = LeaseSettings {
        length: 60 * SECOND,
        reserve: Duration::ZERO,
        request_timeout: 20 * SECOND,
        delay_after_refusal: SECOND,
        settle_tries: 3,
        max_concurrent_extensions: 16,
    };
    let table = LeaseTable::start(setup.source.clone(), setup.subscription.clock.clone(), settings);

    (0..max).for_each(|id| setup.source.publish(&id.to_string(), None));
    let request = ReceiveRequest { max, wait: SECOND, lease: settings.length };
    let deliveries = setup.source.receive(request).await.unwrap();
    let leased = deliveries.into_iter().map(|delivery| table.insert(delivery)).collect();
    (setup, table, leased)
}

#[tokio::test(start_paused = true)]
async fn all_leases_outlast_acks_that_get_no_answer() {
    let (setup, table, leased) = lease_messages(40).await;
    (0..32).for_each(|id| setup.source.fail(&id.to_string(), &[SettleFailure::Retry; 3]));
    *setup.source.settle_delay.lock().unwrap() = 100 * SECOND;
    sleep(25 * SECOND).await;

    table.settle_all(&Vec::from_iter(&leased[..32]), Action::Remove).await;
    assert!(!leased.iter().any(LeasedDelivery::has_expired));
}

#[tokio::test(start_paused = true)]
async fn an_ack_does_not_wait_for_an_extension() {
    let (setup, table, leased) = lease_messages(1).await;
    *setup.source.extend_delay.lock().unwrap() = 100 * SECOND;
    sleep(55 * SECOND).await;

    let results = timeout(SECOND, table.settle_all(&[&leased[0]], Action::Remove)).await;
    assert_eq!(results.unwrap(), [Ok(())]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_release_delays_no_other_and_its_lease_is_not_extended() {
    let (setup, table, leased) = lease_messages(300).await;
    setup.source.fail("0", &[SettleFailure::Retry; 3]);

    let results = table.settle_all(&Vec::from_iter(&leased), Action::Release(Duration::ZERO)).await;
    assert!(results[0].is_err() && results[1..].iter().all(Result::is_ok));
    // All 300 releases were sent before the first retry of the failing one.
    assert_eq!(setup.source.settled.lock().unwrap()[299].0, "299");

    sleep(60 * SECOND).await;
    assert!(setup.source.extended.lock().unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_refused_extension_is_tried_until_the_lease_ends() {
    let (setup, _table, _leased) = lease_messages(1).await;
    setup.source.delete("0");

    sleep(120 * SECOND).await;
    // One try in each second of the lease's second half.
    assert_eq!(setup.source.extended.lock().unwrap().len(), 30);
}

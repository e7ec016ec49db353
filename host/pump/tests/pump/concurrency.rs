//! A subscription without `concurrency` finds its own. The rule itself is tested in its crate, so
//! these tests check what the pump tells it, and what the pump does with the result.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use pumphouse_contract::Outcome;
use pumphouse_contract::concurrency::{FoundConcurrency, HeldBy, START, Trouble};
use pumphouse_contract::settings::Rate;
use pumphouse_pump::{Pump, RateLimiter, SharedLimit, SpareCalls};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::capacity::LimitedHandler;
use crate::common::{CAPABILITIES, FakeHandler, Setup, always, counting_concurrency, setup, stop};

const CALL: Duration = Duration::from_millis(500);

fn spare(calls: usize) -> Arc<SpareCalls> {
    let spare = Arc::<SpareCalls>::default();
    spare.set(calls);
    spare
}

/// A subscription whose broker takes 20 ms for a request, and has this many messages.
fn with_backlog(handler: FakeHandler, spare: Arc<SpareCalls>, messages: usize) -> Setup {
    let mut setup = setup(CAPABILITIES, START, handler);
    setup.subscription.spare_calls = Some(vec![spare]);
    *setup.source.receive_delay.lock().unwrap() = Duration::from_millis(20);
    *setup.source.settle_delay.lock().unwrap() = Duration::from_millis(20);
    (0..messages).for_each(|n| setup.source.publish(&n.to_string(), None));
    setup
}

async fn found_after(pump: &Pump, seconds: u64) -> FoundConcurrency {
    sleep(Duration::from_secs(seconds)).await;
    pump.status().concurrency.unwrap()
}

#[tokio::test(start_paused = true)]
async fn c_22_it_grows_to_the_tenants_limit_and_returns_to_the_start_when_idle() {
    let (handler, max_running) = counting_concurrency(CALL);
    let mut setup = with_backlog(handler, spare(100 - START), 2_000);
    setup.subscription.limits = vec![Arc::new(SharedLimit::new(100))];
    let pump = setup.start();

    let at_limit = FoundConcurrency { limit: 100, held_by: Some(HeldBy::Limit) };
    assert_eq!(found_after(&pump, 10).await, at_limit);
    assert_eq!(max_running.load(SeqCst), 100);
    assert_eq!(pump.max_calls(), START, "a redrive stays gentle");

    assert_eq!(found_after(&pump, 60).await, FoundConcurrency { limit: START, held_by: None });
    assert_eq!((setup.source.left(), setup.handler.calls().len()), (0, 2_000));
    assert_eq!(pump.open_receives(), 1);
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn c_22_quick_calls_grow_to_hide_the_brokers_delay() {
    let setup = with_backlog(always(Outcome::Ack), spare(48), 2_500);
    *setup.source.settle_delay.lock().unwrap() = Duration::ZERO;
    assert_eq!(found_after(&setup.start(), 1).await.limit, 64);
}

#[tokio::test(start_paused = true)]
async fn c_22_it_does_not_grow_without_a_backlog() {
    let setup = with_backlog(counting_concurrency(CALL).0, spare(100), 0);
    let pump = setup.start();
    for n in 0..300 {
        setup.source.publish(&n.to_string(), None);
        assert_eq!(pump.status().concurrency.unwrap().limit, START);
        sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn c_22_subscriptions_share_the_spare_calls_of_their_tenant() {
    let spare = spare(60);
    let [first, second] =
        [(); 2].map(|()| with_backlog(counting_concurrency(CALL).0, spare.clone(), 3_500));

    let first = first.start();
    assert_eq!(found_after(&first, 8).await.limit, START + 60);
    let second = second.start();
    assert_eq!(found_after(&second, 8).await.limit, START + 30);
    assert_eq!(found_after(&first, 0).await.limit, START + 30);

    first.pause();
    assert_eq!(found_after(&second, 22).await.limit, START + 60);
}

/// Its calls take 500 ms, except for those of the messages from 400 to 459, which take two minutes.
fn with_long_calls(spare: Arc<SpareCalls>) -> Setup {
    let handler = FakeHandler::new(|id, _| async move {
        let is_long = (400..460).contains(&id.parse().unwrap());
        sleep(if is_long { Duration::from_mins(2) } else { CALL }).await;
        Ok(Outcome::Ack)
    });
    with_backlog(handler, spare, 3_000)
}

#[tokio::test(start_paused = true)]
async fn c_22_spare_calls_are_free_again_only_when_their_calls_have_ended() {
    let spare = spare(44);
    let first = with_long_calls(spare.clone()).start();
    sleep(Duration::from_secs(30)).await;
    assert_eq!(first.status().in_flight, 60);

    let second = with_backlog(counting_concurrency(CALL).0, spare, 1_000).start();
    assert_eq!(found_after(&second, 10).await.limit, START);
}

#[tokio::test(start_paused = true)]
async fn c_22_a_replacement_continues_at_the_found_number() {
    let setup = with_long_calls(spare(80));
    let old = setup.start();
    assert_eq!(found_after(&old, 12).await.limit, 96);

    old.retire();
    let _new = Pump::start_replacement(old.handover(), setup.subscription.clone(), false);
    let before = setup.source.left();
    sleep(Duration::from_secs(5)).await;
    // The 36 slots next to the long calls can handle 346.
    assert!((250..=400).contains(&(before - setup.source.left())));
}

#[tokio::test(start_paused = true)]
async fn c_22_a_rate_limit_is_named_as_the_reason() {
    let mut setup = with_backlog(counting_concurrency(CALL).0, spare(100), 1_000);
    setup.subscription.rate_limiters = vec![Arc::new(RateLimiter::new(Rate::PerSecond(40)))];
    assert_eq!(found_after(&setup.start(), 15).await.held_by, Some(HeldBy::Rate));
}

#[tokio::test(start_paused = true)]
async fn a_shared_limit_is_not_blamed_while_the_sandbox_is_short_of_memory() {
    let mut setup = with_backlog(counting_concurrency(CALL).0, spare(8), 2_000);
    let (sandbox, room) = watch::channel(None);
    setup.binding().handler = Arc::new(LimitedHandler { inner: setup.handler.clone(), room });
    let pump = setup.start();

    assert_eq!(found_after(&pump, 5).await.held_by, Some(HeldBy::Limit));
    sandbox.send(Some(1)).unwrap();
    assert_eq!(found_after(&pump, 1).await.held_by, Some(HeldBy::Processors));
    sandbox.send(None).unwrap();
    assert_eq!(found_after(&pump, 5).await.held_by, Some(HeldBy::Limit));
}

#[tokio::test(start_paused = true)]
async fn c_22_calls_that_wait_for_a_processor_get_no_company() {
    let handler = FakeHandler { waited: CALL * 7 / 8, ..counting_concurrency(CALL).0 };
    let found = found_after(&with_backlog(handler, spare(100), 500).start(), 10).await;
    assert_eq!(found, FoundConcurrency { limit: START, held_by: Some(HeldBy::Processors) });
}

#[tokio::test(start_paused = true)]
async fn c_22_growing_does_not_cause_one_hold_after_another() {
    let running = Arc::new(AtomicUsize::new(0));
    let handler = FakeHandler::new(move |_, _| {
        let running = running.clone();
        async move {
            let is_refused = running.fetch_add(1, SeqCst) >= 20;
            sleep(if is_refused { Duration::ZERO } else { CALL }).await;
            running.fetch_sub(1, SeqCst);
            Ok(if is_refused { Outcome::Defer(None) } else { Outcome::Ack })
        }
    });
    let handler = FakeHandler { hold: Some(Duration::from_secs(10)), ..handler };
    let setup = with_backlog(handler, spare(100), 3_000);

    let found = found_after(&setup.start(), 60).await;
    assert_eq!(found.held_by, Some(HeldBy::Trouble(Trouble::Throttling)));
    // Sixteen at a time would handle 1,850 without any hold.
    let handled = 3_000 - setup.source.left();
    assert!(handled > 1_200, "{handled}");
}

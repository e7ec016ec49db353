//! A subscription receives only what its handler, its tenant and the rate limit allow (C-18).
//!
//! "Room" is explained at `wait_for_room` in `src/receive/capacity.rs`.

use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use pumphouse_contract::message_memory::MessageMemory;
use pumphouse_contract::ports::{BoxFuture, Capabilities, Handler, Version};
use pumphouse_contract::routing::Unmatched;
use pumphouse_contract::settings::Rate;
use pumphouse_contract::{Budget, Outcome};
use pumphouse_pump::{RateLimiter, SharedLimit};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::common::{
    BOTH, CAPABILITIES, CONCURRENT, FakeHandler, Setup, always, counting_concurrency, eventually,
    setup, stop,
};
use crate::several_handlers::only_type;

/// A handler with room for a changeable number of calls. `None` means any number.
pub(crate) struct LimitedHandler {
    pub(crate) inner: FakeHandler,
    pub(crate) room: watch::Receiver<Option<usize>>,
}

impl Handler for LimitedHandler {
    fn version(&self) -> Arc<dyn Version> {
        self.inner.version()
    }

    fn max_calls(&self) -> Option<usize> {
        None
    }

    fn wait_for_room(&self) -> BoxFuture<'_, Option<NonZeroUsize>> {
        Box::pin(async move {
            let mut room = self.room.clone();
            let room = *room.wait_for(|room| *room != Some(0)).await.unwrap();
            room.and_then(NonZeroUsize::new)
        })
    }
}

fn limited(room: Option<usize>) -> (Setup, watch::Sender<Option<usize>>) {
    let mut setup = setup(CAPABILITIES, 32, always(Outcome::Ack));
    let (sender, receiver) = watch::channel(room);
    setup.binding().handler =
        Arc::new(LimitedHandler { inner: setup.handler.clone(), room: receiver });
    for n in 0..40 {
        setup.source.publish(&format!("m{n:02}"), None);
    }
    (setup, sender)
}

/// With room for three calls, the pump asks for at most three messages at a time. The pump's first
/// receive doesn't wait for room, so one message is handled even without any.
#[tokio::test(start_paused = true)]
async fn c_18_a_pump_receives_only_what_its_handler_has_room_for() {
    let (setup, room) = limited(Some(0));
    let pump = setup.start();
    sleep(Duration::from_secs(60)).await;
    assert_eq!(setup.handler.calls().len(), 1);
    assert_eq!(pump.status().condition.label(), "running");
    setup.source.receives.lock().unwrap().clear();
    room.send(Some(3)).unwrap();
    sleep(Duration::from_millis(28)).await;
    room.send(Some(0)).unwrap();
    sleep(Duration::from_secs(60)).await;
    let requests = setup.source.receives.lock().unwrap().clone();
    assert!((4..=8).contains(&requests.len()), "{requests:?}");
    assert!(requests.iter().all(|(_, request)| request.max <= 3), "{requests:?}");
    let mut pauses = requests.windows(2).map(|two| two[1].0 - two[0].0);
    assert!(pauses.all(|pause| pause >= Duration::from_millis(5)), "{requests:?}");
    let before = setup.handler.calls().len();
    assert!(before <= 1 + 3 * requests.len() && setup.source.left() == 40 - before, "{before}");
    room.send(None).unwrap();
    eventually("all handled", || setup.source.left() == 0).await;
    let max = setup.source.receives.lock().unwrap().iter().map(|(_, request)| request.max).max();
    assert_eq!(max, Some(10));
    assert!(pump.stop(Duration::from_secs(30)).await.clean);
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_does_not_wait_for_room() {
    let (setup, _room) = limited(Some(0));
    let pump = setup.start();
    eventually("it waits for room", || setup.handler.calls().len() == 1).await;
    sleep(Duration::from_secs(1)).await;
    let started = Instant::now();
    assert!(pump.stop(Duration::from_secs(30)).await.clean);
    assert!(started.elapsed() < Duration::from_secs(1), "{:?}", started.elapsed());
    assert_eq!(setup.source.left(), 39);
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_gives_a_slow_source_five_seconds_to_close() {
    for (needed, granted) in [(3, 3), (60, 5)] {
        let (setup, _room) = limited(Some(0));
        *setup.source.close_delay.lock().unwrap() = Duration::from_secs(needed);
        let pump = setup.start();

        let started = Instant::now();
        pump.stop(Duration::from_secs(30)).await;
        assert_eq!(started.elapsed().as_secs(), granted);
    }
}

/// The capabilities of two sources: one that can extend leases, and one that can't.
const SOURCES: [Capabilities; 2] =
    [CAPABILITIES, Capabilities { extends_lease: false, ..CAPABILITIES }];

/// Two subscriptions that share a limit, with this many messages each.
fn sharing(
    capabilities: Capabilities,
    concurrency: usize,
    handler: &FakeHandler,
    limit: usize,
    messages: [usize; 2],
) -> [Setup; 2] {
    let limit = Arc::new(SharedLimit::new(limit));
    messages.map(|messages| {
        let mut setup = setup(capabilities, concurrency, handler.clone());
        setup.subscription.limits = vec![limit.clone()];
        setup.subscription.settings.policy.budget = Budget::Deliveries(2);
        (0..messages).for_each(|n| setup.source.publish(&format!("m{n:02}"), None));
        setup
    })
}

/// Each call takes 20 s. A message that was received too early couldn't wait that long for its slot
/// without an extension of its lease.
#[tokio::test(start_paused = true)]
async fn c_18_a_busy_tenant_costs_no_deliveries() {
    for (capabilities, concurrency, limit) in SOURCES
        .into_iter()
        .flat_map(|it| BOTH.map(|concurrency| (it, concurrency, 1)))
        .chain([(CAPABILITIES, CONCURRENT, 3)])
    {
        let (handler, max) = counting_concurrency(Duration::from_secs(20));
        let both = sharing(capabilities, concurrency, &handler, limit, [10, 10]);
        let pumps = both.each_ref().map(Setup::start);
        sleep(Duration::from_secs(600)).await;
        assert!(both.iter().all(|setup| setup.source.left() == 0), "concurrency {concurrency}");
        let calls = handler.calls();
        assert!(calls.len() == 20 && calls.iter().all(|(_, count)| *count == 0), "{calls:?}");
        assert!(max.load(Ordering::SeqCst) as usize <= limit);
        assert!(both.iter().all(|setup| setup.events.count("ReleasedWithoutCall") == 0));
        for pump in &pumps {
            stop(pump).await;
        }
    }
}

/// The idle subscription's receive waits for messages for up to 15 s. Meanwhile, the busy
/// subscription must be able to use the tenant's only slot.
#[tokio::test(start_paused = true)]
async fn an_idle_subscription_lends_its_slot() {
    for capabilities in SOURCES {
        let (handler, _) = counting_concurrency(Duration::from_millis(100));
        let [idle, busy] = sharing(capabilities, CONCURRENT, &handler, 1, [0, 0]);
        let pumps = [&idle, &busy].map(Setup::start);
        sleep(Duration::from_secs(5)).await;
        let started = Instant::now();
        (0..50).for_each(|n| busy.source.publish(&format!("m{n:02}"), None));
        eventually("the busy one is done", || busy.source.left() == 0).await;
        assert!(started.elapsed() < Duration::from_secs(8), "{:?}", started.elapsed());
        idle.source.publish("late", None);
        eventually("the idle one, too", || idle.source.left() == 0).await;
        assert!(handler.calls().iter().all(|(_, count)| *count == 0));
        for pump in &pumps {
            stop(pump).await;
        }
    }
}

/// The same message arrives twice. The first copy waits for the tenant's only slot. The second copy
/// can get that slot when it is received, but must then wait for the first, because they are
/// duplicates. Unless the second frees the slot, the two deadlock.
#[tokio::test(start_paused = true)]
async fn two_copies_of_a_message_do_not_block_their_tenant() {
    let (handler, _) = counting_concurrency(Duration::from_secs(20));
    let [copies, other] = sharing(CAPABILITIES, CONCURRENT, &handler, 1, [0, 0]);
    let copies = copies.with_deduplication();
    let pumps = [&copies, &other].map(Setup::start);
    sleep(Duration::from_secs(1)).await;
    other.source.publish("long", None);
    sleep(Duration::from_secs(1)).await;
    for _ in 0..2 {
        copies.source.publish("m", None);
        sleep(Duration::from_secs(1)).await;
    }
    eventually("both copies are gone", || copies.source.left() == 0).await;
    assert_eq!((handler.calls().len(), copies.events.count("Duplicate")), (2, 1));
    for pump in &pumps {
        stop(pump).await;
    }
}

/// The tenant has two slots. The first message frees one while it waits for the failing store. The
/// second waits behind it, because they have the same ordering key, and must free its slot too.
#[tokio::test(start_paused = true)]
async fn a_message_behind_another_does_not_block_its_tenant() {
    let (handler, max) = counting_concurrency(Duration::from_secs(1));
    let [ordered, other] = sharing(CAPABILITIES, CONCURRENT, &handler, 2, [0, 10]);
    let ordered = ordered.with_deduplication();
    *ordered.state.fail.lock().unwrap() = true;
    ordered.source.publish("first", Some("key"));
    ordered.source.publish("second", Some("key"));
    let _pumps = [&ordered, &other].map(Setup::start);
    eventually("the other subscription is done", || other.source.left() == 0).await;
    assert_eq!((ordered.source.ready().len(), max.load(Ordering::SeqCst)), (0, 2));
}

#[tokio::test(start_paused = true)]
async fn c_17_a_call_that_cannot_be_recorded_does_not_block_its_tenant() {
    let [suspect, other] = sharing(CAPABILITIES, CONCURRENT, &always(Outcome::Ack), 1, [1, 0]);
    let suspect = suspect.with_crash_guard();
    suspect.source.add_lost_deliveries("m00", 5);
    *suspect.state.fail.lock().unwrap() = true;
    *suspect.state.is_readable.lock().unwrap() = true;
    let _pumps = [&suspect, &other].map(Setup::start);
    sleep(Duration::from_secs(10)).await;
    other.source.publish("m", None);
    eventually("the other subscription is done", || other.source.left() == 0).await;
    assert!(suspect.state.unfinished.lock().unwrap().is_empty(), "the failed write is undone");
    *suspect.state.fail.lock().unwrap() = false;
    eventually("the suspect is handled", || suspect.source.left() == 0).await;
    assert!(suspect.dead_letter.copies.lock().unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_call_starts_late_only_with_an_extendable_lease_and_no_rate_limit() {
    for (extends_lease, has_rate, expected) in
        [(true, false, true), (false, false, false), (true, true, false)]
    {
        let capabilities = Capabilities { extends_lease, ..CAPABILITIES };
        let mut setup = setup(capabilities, CONCURRENT, always(Outcome::Ack));
        if has_rate {
            setup.subscription.rate_limiters = vec![Arc::new(RateLimiter::new(Rate::PerSecond(9)))];
        }
        setup.source.publish("m", None);

        let pump = setup.start();
        eventually("it is handled", || setup.source.left() == 0).await;
        assert_eq!(*setup.handler.may_start_late.lock().unwrap(), Some(expected));
        stop(&pump).await;
    }
}

/// Messages above the rate stay at the broker.
#[tokio::test(start_paused = true)]
async fn c_18_a_tenants_subscriptions_share_its_rate() {
    for concurrency in BOTH {
        let rate_limiter = Arc::new(RateLimiter::new(Rate::PerSecond(10)));
        let both = [(), ()].map(|()| {
            let mut setup = setup(CAPABILITIES, concurrency, always(Outcome::Ack));
            setup.subscription.rate_limiters = vec![rate_limiter.clone()];
            (0..50).for_each(|n| setup.source.publish(&format!("m{n:02}"), None));
            setup
        });
        let started = Instant::now();
        let pumps = both.each_ref().map(Setup::start);
        eventually("all handled", || both.iter().all(|setup| setup.source.left() == 0)).await;
        let took = started.elapsed();
        // A hundred messages, ten per second.
        assert!((10..=11).contains(&took.as_secs()), "concurrency {concurrency} took {took:?}");
        let shares = both.each_ref().map(|setup| setup.handler.calls().len());
        assert_eq!(shares, [50, 50]);
        assert!(both.iter().all(|setup| setup.events.count("ReleasedWithoutCall") == 0));
        for pump in &pumps {
            stop(pump).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_subscription_uses_nothing_of_its_tenants_rate() {
    let rate_limiter = Arc::new(RateLimiter::new(Rate::PerSecond(10)));
    let both = [(), ()].map(|()| {
        let mut setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack));
        setup.subscription.rate_limiters = vec![rate_limiter.clone()];
        setup
    });
    let pumps = both.each_ref().map(Setup::start);
    sleep(Duration::from_secs(5)).await;
    let started = Instant::now();
    (0..30).for_each(|n| both[0].source.publish(&format!("m{n:02}"), None));
    eventually("all handled", || both[0].source.left() == 0).await;
    assert!((2..=3).contains(&started.elapsed().as_secs()), "{:?}", started.elapsed());
    for pump in &pumps {
        stop(pump).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_does_not_wait_for_the_rate() {
    let mut setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack));
    setup.subscription.rate_limiters = vec![Arc::new(RateLimiter::new(Rate::PerSecond(1)))];
    (0..50).for_each(|n| setup.source.publish(&format!("m{n:02}"), None));
    let pump = setup.start();
    eventually("the first", || !setup.handler.calls().is_empty()).await;
    let started = Instant::now();
    stop(&pump).await;
    assert!(started.elapsed() < Duration::from_millis(500), "{:?}", started.elapsed());
    assert!(setup.source.left() > 40);
    assert_eq!(setup.events.count("ReleasedWithoutCall"), 0);
}

/// Four subscriptions share a limit of 100 calls per minute, and the first also has its own limit
/// of 10. They are idle at first, so all their long polls return messages at the same moment.
#[tokio::test(start_paused = true)]
async fn no_minute_has_more_calls_than_the_rate_even_after_idling() {
    for capabilities in SOURCES {
        let tenant = Arc::new(RateLimiter::new(Rate::PerMinute(100)));
        let starts: Arc<Mutex<Vec<(usize, Instant)>>> = Arc::default();
        let all = [0, 1, 2, 3].map(|number| {
            let starts = starts.clone();
            let handler = FakeHandler::new(move |_, _| {
                starts.lock().unwrap().push((number, Instant::now()));
                async { Ok(Outcome::Ack) }
            });
            let mut setup = setup(capabilities, CONCURRENT, handler);
            let own = (number == 0).then(|| Arc::new(RateLimiter::new(Rate::PerMinute(10))));
            setup.subscription.rate_limiters = own.into_iter().chain([tenant.clone()]).collect();
            setup
        });
        let _pumps = all.each_ref().map(Setup::start);
        sleep(Duration::from_mins(10)).await;

        for setup in &all {
            (0..60).for_each(|n| setup.source.publish(&format!("m{n:02}"), None));
        }
        sleep(Duration::from_mins(8)).await;

        let starts = starts.lock().unwrap().clone();
        assert_eq!(starts.len(), 240);
        let first = Vec::from_iter(starts.iter().copied().filter(|(number, _)| *number == 0));
        for (starts, rate) in [(starts, 100), (first, 10)] {
            let shortest = starts.windows(rate + 1).map(|calls| calls[rate].1 - calls[0].1).min();
            assert!((60..=62).contains(&shortest.unwrap().as_secs()), "{rate}: {shortest:?}");
        }
        assert!(all.iter().all(|setup| setup.events.count("ReleasedWithoutCall") == 0));
    }
}

/// The second message waits six seconds for the rate, longer than the usual lease allows.
#[tokio::test(start_paused = true)]
async fn c_18_a_low_rate_costs_no_delivery_if_leases_cannot_be_extended() {
    let limiter = Arc::new(RateLimiter::new(Rate::PerMinute(10)));
    let both = [(), ()].map(|()| {
        let mut setup = setup(SOURCES[1], CONCURRENT, always(Outcome::Ack));
        setup.subscription.rate_limiters = vec![limiter.clone()];
        setup
    });
    let _pumps = both.each_ref().map(Setup::start);
    sleep(Duration::from_secs(1)).await;

    both.iter().for_each(|setup| setup.source.publish("m", None));
    eventually("both handled", || both.iter().all(|setup| setup.source.left() == 0)).await;
    assert!(both.iter().all(|setup| setup.handler.calls() == [("m".to_owned(), 0)]));
}

/// A backlog for 400 concurrent calls of about 500 ms, which can handle 800 messages per second.
fn with_400_slow_calls(capabilities: Capabilities, receive_millis: u64) -> Setup {
    let calls = AtomicU64::new(0);
    let handler = FakeHandler::new(move |_, _| {
        // Real calls don't end in the batches in which they started.
        let millis = 450 + calls.fetch_add(37, Ordering::SeqCst) % 101;
        async move {
            sleep(Duration::from_millis(millis)).await;
            Ok(Outcome::Ack)
        }
    });

    let setup = setup(capabilities, 400, handler);
    *setup.source.receive_delay.lock().unwrap() = Duration::from_millis(receive_millis);
    (0..4_000).for_each(|n| setup.source.publish(&format!("m{n:04}"), None));
    setup
}

/// Counts the calls and the receives that start within a second, after two seconds.
async fn count_per_second(setup: &Setup) -> (usize, usize) {
    let count = || (setup.handler.calls().len(), setup.source.receives.lock().unwrap().len());
    sleep(Duration::from_secs(2)).await;
    let before = count();
    sleep(Duration::from_secs(1)).await;
    let after = count();
    (after.0 - before.0, after.1 - before.1)
}

#[tokio::test(start_paused = true)]
async fn slots_that_become_free_one_by_one_share_a_receive() {
    let setup = with_400_slow_calls(CAPABILITIES, 2);
    let _pump = setup.start();
    let (calls, receives) = count_per_second(&setup).await;
    assert!(calls >= 720 && receives <= calls / 4, "{calls} calls, {receives} receives");
}

#[tokio::test(start_paused = true)]
async fn receives_of_single_messages_keep_400_calls_busy() {
    let setup = with_400_slow_calls(Capabilities { batch_may_share_key: true, ..CAPABILITIES }, 20);
    let _pump = setup.start();
    let (calls, _) = count_per_second(&setup).await;
    assert!(calls >= 720, "{calls} calls");
}

#[tokio::test(start_paused = true)]
async fn a_running_pump_uses_a_raised_limit_of_its_tenant() {
    let mut setup = with_400_slow_calls(CAPABILITIES, 20);
    let limit = Arc::new(SharedLimit::new(4));
    setup.subscription.limits = vec![limit.clone()];
    let _pump = setup.start();
    sleep(Duration::from_secs(1)).await;

    limit.set_max(400);
    let (calls, _) = count_per_second(&setup).await;
    assert!(calls >= 720, "{calls} calls");
}

#[tokio::test(start_paused = true)]
async fn c_18_large_messages_are_received_only_while_they_fit_into_the_hosts_memory() {
    let (handler, max_running) = counting_concurrency(Duration::from_secs(1));
    let mut setup = setup(CAPABILITIES, 50, handler);
    // The only pump of a host may use a sixteenth of its memory. Here that is 4.5 MB, enough for
    // four of these messages.
    setup.subscription.message_memory = MessageMemory::new(16 * 4_500_000);
    (0..20).for_each(|n| setup.source.publish(&format!("{n}{}", "x".repeat(1_000_000)), None));

    let pump = setup.start();
    sleep(Duration::from_millis(500)).await;
    let problem = pump.status().notices.remove("lacks memory").unwrap();
    assert!(problem.contains("its part of the host's memory"), "{problem}");

    eventually("all are handled", || setup.source.left() == 0).await;
    assert!((2..=4).contains(&max_running.load(Ordering::SeqCst)));
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn s_4_unmatched_messages_are_not_limited_like_calls() {
    let mut setup = setup(CAPABILITIES, 16, always(Outcome::Ack));
    let (_room, room) = watch::channel(Some(1));
    setup.binding().handler = Arc::new(LimitedHandler { inner: always(Outcome::Ack), room });
    setup.binding().condition = only_type("wanted");
    setup.subscription.routing.unmatched = Unmatched::Ack;
    (0..1_000).for_each(|n| setup.source.publish(&n.to_string(), None));

    let pump = setup.start();
    eventually("all are removed", || setup.source.left() == 0).await;
    let single_receives = setup.events.count("Received { messages: 1,");
    assert!(single_receives < 200, "{single_receives}");
    stop(&pump).await;
}

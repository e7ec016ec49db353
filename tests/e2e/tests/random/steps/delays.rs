//! Steps of the random test in which orders ask for a long delay.

use jiff::Timestamp;
use rand::rngs::StdRng;

use super::faults::{call_fields, stop_host};
use super::wait_until_working;
use crate::brokers::Queue;
use crate::common::{RECOVERY_TIMEOUT, happens_within, one_of};
use crate::features::RETENTION_SECONDS;
use crate::journal::{Period, Restart};
use crate::protocol::{Failure, Until};
use crate::run::Run;

/// The number of delayed orders. It is more than RabbitMQ passes on to a quorum queue without
/// waiting.
const ORDERS: usize = 40;
/// The expected duration of one restart, from which the delay is computed. If restarts take longer,
/// the delay ends before the last restart, and the run checks less.
const RESTART_SECONDS: i64 = 4;

/// Restarts the hosts in turn. `checker/delays.rs` checks that the delays survive.
pub(super) fn restart_hosts(run: &Run<'_>, _: &mut StdRng) {
    // The first host restarts twice, so it must also preserve delays that it has taken over from
    // another host.
    let restarts = run.machines.len() + 1;
    delay_orders(run, restarts as i64 * RESTART_SECONDS + run.features.long_poll_seconds());

    for machine in run.machines.iter().cycle().take(restarts) {
        let began = Timestamp::now();
        let is_clean = stop_host(run, machine);
        run.journal.lock().restarts.push(Restart { stop: Period::since(began), is_clean });
        machine.start();
        wait_until_working(run);
    }

    // Stop the sender and wait until the delayed orders are done. Otherwise a fault in a later
    // round could excuse a lost delay.
    let _sender = run.sender.lock();
    run.wait_for_depth(Queue::Orders, 0);
}

/// Sends orders that ask for a delay that the source's retention wouldn't outlast. They must become
/// dead letters, or the source never gets empty.
pub(super) fn outlast_retention(run: &Run<'_>, random: &mut StdRng) {
    let handler = one_of(random, run.features.handlers);
    let deferral = (Failure::Delay { seconds: RETENTION_SECONDS }, Until::Redrive);
    run.sender.lock().send_alike(&*run.broker, 3, Some((handler, deferral)));
}

/// Sends orders that ask for this delay, and waits until their first calls have ended.
fn delay_orders(run: &Run<'_>, seconds: i64) {
    // On an ordered source of RocketMQ, a deferred message also holds back messages with other
    // ordering keys. So send only one message there.
    let count = if run.features.is_on("rocketmq") && run.features.is_ordered { 1 } else { ORDERS };
    // Only the last handler defers. The other handlers are done by then, so they cause no further
    // delivery.
    let handler = run.features.handlers.last().unwrap();

    let mut sender = run.sender.lock();
    let deferral = (*handler, (Failure::Delay { seconds }, Until::Count(1)));
    let mut waiting = sender.send_alike(&*run.broker, count, Some(deferral));
    let are_called = happens_within(RECOVERY_TIMEOUT, || {
        let logs = String::from_iter(run.machines.iter().map(|machine| machine.log()));
        waiting.retain(|number| !logs.contains(&call_fields(*number, handler)));
        waiting.is_empty()
    });
    assert!(are_called, "these orders got no call: {waiting:?}");

    // Wait until the calls have ended. A shutdown could abort a running call, whose message would
    // then have no delay.
    for machine in &run.machines {
        let is_idle = || machine.status_of("subscriptions", "orders")["in_flight"] == 0;
        assert!(happens_within(RECOVERY_TIMEOUT, is_idle), "the calls don't end");
    }
}

//! A step of the random test: most messages of the main subscription (orders) fail for a while, and
//! then most succeed again. The health that the host reports must follow.

use rand::rngs::StdRng;

use crate::brokers::Queue;
use crate::common::{RECOVERY_TIMEOUT, happens_within, one_of};
use crate::journal::Promise;
use crate::protocol::{Failure, Until};
use crate::run::Run;

pub(super) fn fail_and_recover(run: &Run<'_>, random: &mut StdRng) {
    // Holding the sender keeps other orders from arriving. The failing orders outnumber all earlier
    // messages, so they are the majority.
    let mut sender = run.sender.lock();
    let count = sender.messages.len() + 10;
    let handler = one_of(random, run.features.handlers);

    let rejection = (handler, (Failure::Reject, Until::Redrive));
    sender.send_alike(&*run.broker, count, Some(rejection));
    expect_health(run, false, "a subscription is healthy although most orders have failed");

    sender.send_alike(&*run.broker, 2 * count, None);
    expect_health(run, true, "a subscription stays unhealthy although most orders succeed");
}

/// Checks the reported health once the source is empty and all calls have ended. Waiting for the
/// expected health instead would accept one that appears only for a moment.
fn expect_health(run: &Run<'_>, is_healthy: bool, violation: &'static str) {
    run.wait_for_depth(Queue::Orders, 0);
    let status = || run.machines[0].status_of("subscriptions", "orders");
    let is_idle = happens_within(RECOVERY_TIMEOUT, || status()["in_flight"] == 0);

    let status = status();
    if !is_idle || status["healthy"] != is_healthy {
        run.report(Promise::Results, violation, status.to_string());
    }
}

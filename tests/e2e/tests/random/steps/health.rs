//! A step of the random test: most orders fail for a while, and then most succeed again. The health
//! that each host reports must follow.

use std::thread::sleep;
use std::time::Duration;

use rand::rngs::StdRng;
use serde_json::json;

use crate::brokers::Queue;
use crate::common::{RECOVERY_TIMEOUT, happens_within, one_of};
use crate::journal::Promise;
use crate::protocol::{Failure, Until};
use crate::run::Run;

/// How long it takes until a host has read another's new report.
const EXCHANGE_TIME: Duration = Duration::from_secs(3);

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

/// Checks the reported health once the source is empty and all calls have ended. A single host must
/// be right then. Several may first need to read each other's reports. But waiting for the expected
/// health would also accept one that appears only for a moment, so it must last.
fn expect_health(run: &Run<'_>, is_healthy: bool, violation: &'static str) {
    run.wait_for_depth(Queue::Orders, 0);
    let statuses =
        || Vec::from_iter(run.machines.iter().map(|it| it.status_of("subscriptions", "orders")));
    let is_right = || statuses().iter().all(|it| it["healthy"] == is_healthy);
    let mut holds =
        happens_within(RECOVERY_TIMEOUT, || statuses().iter().all(|it| it["in_flight"] == 0));

    if run.machines.len() > 1 {
        sleep(EXCHANGE_TIME);
        holds &= happens_within(RECOVERY_TIMEOUT, is_right);
        sleep(EXCHANGE_TIME);
    }
    if !(holds && is_right()) {
        run.report(Promise::Results, violation, json!(statuses()).to_string());
    }
}

//! Steps of the random test that take down one node of a broker's cluster. The hosts must go on
//! without that node.

use rand::RngExt;
use rand::rngs::StdRng;

use super::faults::{SLOW_ORDER_MS, busy_machine};
use crate::brokers::Queue;
use crate::common::sleep_ms;
use crate::run::Run;

const SLOW_ORDERS: usize = 4;

pub(super) fn kill_leader(run: &Run<'_>, random: &mut StdRng) {
    begin_calls(run, random);
    run.broker.crash(&mut || expect_progress(run));
}

pub(super) fn restart_nodes(run: &Run<'_>, random: &mut StdRng) {
    let nodes = run.features.servers();
    let (first, drains) = (random.random_range(0..nodes), random.random_bool(0.5));
    for node in (0..nodes).cycle().skip(first).take(nodes) {
        begin_calls(run, random);
        run.broker.restart_node(node, drains, &mut || expect_progress(run));
    }
}

/// Starts slow calls, so that the hosts have something to settle and publish while the cluster
/// elects a new leader.
fn begin_calls(run: &Run<'_>, random: &mut StdRng) {
    for _ in 0..SLOW_ORDERS {
        run.sender.lock().send_good(&*run.broker, Queue::Orders, SLOW_ORDER_MS);
    }
    busy_machine(run, random);
}

/// Lets more messages arrive, and then waits until the hosts have emptied all sources.
fn expect_progress(run: &Run<'_>) {
    sleep_ms(1_000);
    let mut sender = run.sender.lock();
    for source in run.features.sources() {
        sender.send_good(&*run.broker, source, 0);
        run.wait_for_depth(source, 0);
    }
}

//! Records each request that passes through a test proxy, and looks up the rule that says which
//! fault it gets.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::Mutex;
use tokio::sync::watch;

use super::protocol::{Action, Protocol};
use super::quota::Quota;
use super::rules::Rules;

const MAX_REQUESTS: usize = 4_096;

/// The rules and the recorded requests, which all connections of a proxy share with the test.
pub(crate) struct Traffic<P: Protocol> {
    pub(super) rules: Rules<P>,
    pub(crate) quota: Quota,
    pub(super) counts: watch::Sender<BTreeMap<P::Operation, u64>>,
    pub(super) in_flight: Mutex<BTreeMap<P::Operation, u64>>,
    pub(super) end_times: Mutex<BTreeMap<P::Operation, VecDeque<SystemTime>>>,
    pub(super) requests: Mutex<VecDeque<<P::Request as ToOwned>::Owned>>,
}

impl<P: Protocol> Traffic<P> {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self {
            rules: Rules::new(),
            quota: Quota::new(P::QUOTA),
            counts: watch::Sender::default(),
            in_flight: Mutex::default(),
            end_times: Mutex::default(),
            requests: Mutex::default(),
        })
    }

    /// Records a request that has arrived. Returns the action of its rule, if it has one.
    pub(crate) fn begin(
        self: &Arc<Self>,
        operation: P::Operation,
        request: &P::Request,
    ) -> (InFlight<P>, Option<Action<P::Fault>>) {
        let action = self.rules.find_action(&operation, request);
        *self.in_flight.lock().entry(operation.clone()).or_default() += 1;

        let mut requests = self.requests.lock();
        if requests.len() >= MAX_REQUESTS {
            requests.pop_front();
        }
        requests.push_back(request.to_owned());

        // Updates the count last, so that a test that waits for it also sees the recorded request.
        self.counts.send_modify(|counts| *counts.entry(operation.clone()).or_default() += 1);
        (InFlight { traffic: self.clone(), operation }, action)
    }
}

/// Counts a request as in flight until this is dropped.
pub(crate) struct InFlight<P: Protocol> {
    traffic: Arc<Traffic<P>>,
    operation: P::Operation,
}

impl<P: Protocol> Drop for InFlight<P> {
    fn drop(&mut self) {
        if let Some(count) = self.traffic.in_flight.lock().get_mut(&self.operation) {
            *count = count.saturating_sub(1);
        }

        let mut end_times = self.traffic.end_times.lock();
        let times = end_times.entry(self.operation.clone()).or_default();
        if times.len() >= MAX_REQUESTS {
            times.pop_front();
        }
        times.push_back(SystemTime::now());
    }
}

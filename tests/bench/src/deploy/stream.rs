//! Publishes messages at a steady rate.

use std::sync::mpsc::{Receiver, channel};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use aws_sdk_sqs::Client;
use tokio::runtime::Handle;

use super::timed_source::Timer;
use crate::measure::ROUND_TIMEOUT;

pub(super) struct Stream {
    runtime: Handle,
    client: Client,
    queue_url: String,
    interval: Duration,
    timer: Timer,
    /// Gets each message's time from publishing to acknowledgement, or its error.
    results: Receiver<Result<Duration>>,
}

impl Stream {
    pub(super) fn new(runtime: Handle, client: Client, queue_url: String, rate: usize) -> Self {
        let (sender, results) = channel();
        let interval = Duration::from_secs(1).div_f64(rate as f64);
        Self { runtime, client, queue_url, interval, timer: Timer::new(sender), results }
    }

    pub(super) fn timer(&self) -> &Timer {
        &self.timer
    }

    /// Publishes messages until `is_done` returns true. Returns each message's time from publishing
    /// to acknowledgement.
    ///
    /// It doesn't wait for one message before it publishes the next. Otherwise, a stall would delay
    /// only a single message, and no percentile would show it.
    pub(super) fn publish_until(&self, is_done: impl Fn() -> bool) -> Result<Vec<Duration>> {
        let (mut next, mut messages) = (Instant::now(), 0);
        while !is_done() {
            self.publish();
            messages += 1;
            next += self.interval;
            sleep(next.saturating_duration_since(Instant::now()));
        }

        let receive =
            |_| self.results.recv_timeout(ROUND_TIMEOUT).context("a message is missing")?;
        (0..messages).map(receive).collect()
    }

    fn publish(&self) {
        let request = self.client.send_message().queue_url(&self.queue_url);
        let (request, timer) = (request.message_body(self.timer.new_body()), self.timer.clone());
        self.runtime.spawn(async move {
            if let Err(error) = request.send().await {
                timer.report(Err(error).context("publishing"));
            }
        });
    }
}

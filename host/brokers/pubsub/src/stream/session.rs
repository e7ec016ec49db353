//! Opens the stream, and opens it again when it ends. Pulls instead while deferred messages would
//! clog a stream. Never does both at the same time, because that could mix up the order of a key.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::StreamingPullRequest;
use pumphouse_broker_common::saturating_i32;
use pumphouse_contract::{Backoff, Jitter};
use tokio::sync::mpsc;
use tokio::time::{Instant, interval_at, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{Stream, StreamStatus};
use crate::calls::{CallError, from_status};
use crate::client::MAX_SILENCE;
use crate::pull::pull;
use crate::receivers::Receiver;

/// The service ends a stream after 90 s without a request.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(30);

/// The service sends no response to a new stream until it has a message. If none arrives within
/// this time, a separate call checks whether the service is available.
const PROBE_DELAY: Duration = Duration::from_millis(200);

/// A stream that lasted this long resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// How long a stopped stream may take to end. Messages that arrive in that time are given back to
/// the service. If we dropped the stream immediately, they would stay leased.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);
/// A clogged stream gets this much longer, because no shutdown waits for it.
const CLOGGED_EXTRA_TIME: Duration = Duration::from_secs(3);

/// Pulls replace the stream once deferred messages take half of its limits, and until they take less
/// than a quarter.
const CLOGGED_DIVISOR: usize = 2;
const CLEAR_DIVISOR: usize = 4;

/// The shortest wait of a pull, and how often to look at the clock while the buffer is full.
const MIN_PULL_WAIT: Duration = Duration::from_secs(1);

/// How long after its wait a stop gives up on a pull.
const PULL_CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

const BACKOFF: Backoff = Backoff {
    base: Duration::from_millis(100),
    max: Duration::from_secs(10),
    jitter: Jitter::Equal,
};

impl Stream {
    /// Keeps the stream open until the source is closed, except during pauses. At each pause and at
    /// the end, releases all buffered messages.
    pub(super) async fn run(self: Arc<Self>) {
        while let Some(stop) = self.wait_until_wanted().await {
            tokio::select! {
                () = self.reconnect_loop(&stop) => {}
                () = self.maintain_leases() => {}
            }
            self.release_all().await;
        }
        self.stopped.cancel();
    }

    /// Sends a request now and then while the connection is idle. A gRPC server closes a connection
    /// on which the client sends only pings.
    async fn probe_while_idle(&self, receiver: &Receiver) -> Infallible {
        loop {
            let since = Instant::now();
            sleep(MAX_SILENCE).await;
            // Ignore the result, because the stream itself reports an outage.
            let _ = receiver.check_silence(since, &self.settler.pubsub, self.name()).await;
        }
    }

    /// Waits while the source is paused. Returns the token that ends the next stream, or `None` if
    /// the source is closed.
    async fn wait_until_wanted(&self) -> Option<CancellationToken> {
        loop {
            let changed = self.changed.notified();
            {
                let mut state = self.state.lock();
                if state.status == StreamStatus::Closed {
                    return None;
                }
                if state.status != StreamStatus::Paused {
                    state.backlog.reopen();
                    state.stop = CancellationToken::new();
                    return Some(state.stop.clone());
                }
            }
            changed.await;
        }
    }

    /// Reopens the stream after every error, because someone may fix the cause. The service
    /// regularly ends healthy streams. So if a working stream ends with a temporary error, that
    /// isn't reported at first. It is reported if the next stream can't be opened, or ends soon
    /// too.
    async fn reconnect_loop(&self, stop: &CancellationToken) {
        let mut failures = 0;
        loop {
            let start = Instant::now();
            let result = match self.is_deferring(CLEAR_DIVISOR) {
                true => self.pull_while_deferring(stop).await,
                false => self.stream_until_clogged(stop).await,
            };
            if stop.is_cancelled() {
                return;
            }
            let Err(error) = result else { continue };
            tracing::debug!(subscription = self.name(), problem = error.text, "stream ended");
            if start.elapsed() >= STABLE_AFTER {
                failures = 0;
            }
            let was_connected = self.state.lock().status == StreamStatus::Connected;
            self.set_status(match was_connected && failures == 0 && error.kind.is_retryable() {
                true => StreamStatus::Opening,
                false => StreamStatus::Failed(error.into_receive_error(self.name())),
            });
            tokio::select! {
                () = sleep(backoff(failures)) => {}
                () = stop.cancelled() => return,
            }
            failures = failures.saturating_add(1);
        }
    }

    /// Whether deferred messages take one `divisor`th of a stream's limits.
    fn is_deferring(&self, divisor: usize) -> bool {
        let mut state = self.state.lock();
        let max_bytes = state.backlog.stream_limit();
        state.deferrals.take_part(divisor, max_bytes, self.now())
    }

    /// Fills the buffer as far as a stream would.
    async fn pull_while_deferring(&self, stop: &CancellationToken) -> Result<(), CallError> {
        while !stop.is_cancelled() && self.is_deferring(CLEAR_DIVISOR) {
            let changed = self.changed.notified();
            let (room, wait, is_connected) = {
                let state = self.state.lock();
                let is_connected = state.status == StreamStatus::Connected;
                (state.backlog.room(state.max_outstanding), state.receive_wait, is_connected)
            };
            if room == 0 {
                // After a failure, the buffer delivers nothing until the service has answered.
                if !is_connected {
                    self.probe(&self.settler.pubsub.receivers.choose()).await?;
                    self.set_status(StreamStatus::Connected);
                }
                let _ = timeout(MIN_PULL_WAIT, changed).await;
                continue;
            }

            // The wait also limits the time for a large response, so it is the host's usual one. A
            // stop lets the pull finish, which could otherwise abandon messages that it has leased.
            let wait = wait.max(MIN_PULL_WAIT);
            let mut pulling = std::pin::pin!(pull(&self.settler, room, wait));
            let messages = match stop.run_until_cancelled(&mut pulling).await {
                Some(messages) => messages?,
                None => {
                    self.release_all().await;
                    let Ok(messages) = timeout(wait + PULL_CLOSE_TIMEOUT, pulling).await else {
                        break;
                    };
                    messages?
                }
            };
            self.set_status(StreamStatus::Connected);
            self.on_push(messages, self.pull_lease).await;
        }
        Ok(())
    }

    /// Reads one stream, until it is clogged or needs another limit. Succeeds if we have ended it, and
    /// fails if the service has.
    async fn stream_until_clogged(&self, stop: &CancellationToken) -> Result<(), CallError> {
        let (receiver, end) = (self.settler.pubsub.receivers.choose(), stop.child_token());
        let limit = self.state.lock().max_outstanding;
        let end_if_clogged = async {
            loop {
                let changed = self.changed.notified();
                let has_new_limit = self.state.lock().max_outstanding != limit;
                if stop.is_cancelled() || has_new_limit || self.is_deferring(CLOGGED_DIVISOR) {
                    break;
                }
                changed.await;
            }
            end.cancel();
            stop.run_until_cancelled(sleep(CLOGGED_EXTRA_TIME)).await;
            sleep(CLOSE_TIMEOUT).await;
        };
        tokio::select! {
            Err(error) = self.read_stream(&receiver, &end) => {
                if end.is_cancelled() { Ok(()) } else { Err(error) }
            }
            never = self.probe_while_idle(&receiver) => match never {},
            () = end_if_clogged => Ok(()),
        }
    }

    /// Opens a stream and reads it. The error says why it ended.
    async fn read_stream(
        &self,
        receiver: &Receiver,
        stop: &CancellationToken,
    ) -> Result<Infallible, CallError> {
        let (sender, queue) = mpsc::channel(1);
        let requests = futures_util::stream::unfold(queue, |mut queue| async {
            queue.recv().await.map(|request| (request, queue))
        });
        let pubsub = &self.settler.pubsub;
        let request = pubsub.request(requests, ("subscription", self.name())).await?;
        // This can't fail, because the new channel has room for one request.
        let _ = sender.try_send(self.initial_request());
        // Dropping the sender tells the service to end the stream.
        let mut sender = Some(sender);
        let mut client = receiver.client();
        let mut call = std::pin::pin!(client.streaming_pull(request));
        let mut probe = std::pin::pin!(self.probe(receiver));
        let mut is_probed = false;
        let mut keepalive = interval_at(Instant::now() + KEEPALIVE_INTERVAL, KEEPALIVE_INTERVAL);
        let mut stream = loop {
            tokio::select! {
                biased;
                () = stop.cancelled(), if sender.is_some() => sender = None,
                response = &mut call => break response.map_err(from_status)?.into_inner(),
                response = &mut probe, if !is_probed => {
                    response?;
                    is_probed = true;
                    self.set_status(StreamStatus::Connected);
                }
                _ = keepalive.tick() => send_keepalive(sender.as_ref()),
            }
        };
        self.set_status(StreamStatus::Connected);
        loop {
            // `select!` may drop `stream.message()` in the middle of a response. That is safe,
            // because the next call continues to read that response.
            tokio::select! {
                biased;
                () = stop.cancelled(), if sender.is_some() => sender = None,
                message = stream.message() => match message.map_err(from_status)? {
                    Some(pushed) => {
                        receiver.note_answer();
                        self.on_push(pushed.received_messages, self.lease).await;
                    }
                    None => return Err(CallError::unavailable("the service ended the stream")),
                },
                _ = keepalive.tick() => send_keepalive(sender.as_ref()),
            }
        }
    }

    fn initial_request(&self) -> StreamingPullRequest {
        let mut state = self.state.lock();
        let max_bytes = state.backlog.choose_stream_limit();
        StreamingPullRequest {
            subscription: self.name().to_owned(),
            stream_ack_deadline_seconds: saturating_i32(self.lease.as_secs()),
            client_id: self.client_id.clone(),
            // Google's emulator ignores this limit, so the buffer has its own limit too.
            max_outstanding_messages: i64::try_from(state.max_outstanding).unwrap_or(i64::MAX),
            max_outstanding_bytes: i64::try_from(max_bytes).unwrap_or(i64::MAX),
            ..StreamingPullRequest::default()
        }
    }

    async fn probe(&self, receiver: &Receiver) -> Result<(), CallError> {
        let since = Instant::now();
        sleep(PROBE_DELAY).await;
        receiver.check_silence(since, &self.settler.pubsub, self.name()).await
    }
}

/// Does nothing if the previous request is still waiting to be sent.
fn send_keepalive(sender: Option<&mpsc::Sender<StreamingPullRequest>>) {
    if let Some(sender) = sender {
        let _ = sender.try_send(StreamingPullRequest::default());
    }
}

fn backoff(failures: u32) -> Duration {
    // The jitter keeps at least half of the delay, so that reconnects don't overload a service that
    // is down.
    BACKOFF.reconnect_delay(failures, rand::random())
}

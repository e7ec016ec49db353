//! Opens the stream, and opens it again when it ends.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::StreamingPullRequest;
use pumphouse_broker_common::saturating_i32;
use pumphouse_contract::{Backoff, Jitter};
use tokio::sync::mpsc;
use tokio::time::{Instant, interval_at, sleep};
use tokio_util::sync::CancellationToken;

use super::{Stream, StreamStatus};
use crate::calls::{CallError, from_status};
use crate::client::MAX_SILENCE;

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
            let close_timeout = async {
                stop.cancelled().await;
                sleep(CLOSE_TIMEOUT).await;
            };
            tokio::select! {
                () = self.reconnect_loop(&stop) => {}
                () = self.maintain_leases() => {}
                () = self.probe_while_idle() => {}
                () = close_timeout => {}
            }
            self.release_all().await;
        }
        self.stopped.cancel();
    }

    /// Sends a request now and then while the connection is idle. A gRPC server closes a connection
    /// on which the client sends only pings. Google limits the rate of these requests, so a stream
    /// skips its request if another stream of the connection has just sent one.
    async fn probe_while_idle(&self) {
        let pubsub = &self.settler.pubsub;
        loop {
            sleep(MAX_SILENCE).await;
            {
                let mut last_activity = pubsub.last_activity.lock();
                if last_activity.elapsed() < MAX_SILENCE {
                    continue;
                }
                *last_activity = Instant::now();
            }
            // Ignore the result, because the stream itself reports an outage.
            let _ = pubsub.probe(self.name()).await;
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
            let Err(error) = self.read_stream(stop).await;
            tracing::debug!(subscription = self.name(), problem = error.text, "stream ended");
            if stop.is_cancelled() {
                return;
            }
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

    /// Opens a stream and reads it. The error says why it ended.
    async fn read_stream(&self, stop: &CancellationToken) -> Result<Infallible, CallError> {
        let (sender, receiver) = mpsc::channel(1);
        let requests = futures_util::stream::unfold(receiver, |mut receiver| async {
            receiver.recv().await.map(|request| (request, receiver))
        });
        let pubsub = &self.settler.pubsub;
        let request = pubsub.request(requests, ("subscription", self.name())).await?;
        // This can't fail, because the new channel has room for one request.
        let _ = sender.try_send(self.initial_request());
        // Dropping the sender tells the service to end the stream.
        let mut sender = Some(sender);
        let mut client = pubsub.receive_client();
        let mut call = std::pin::pin!(client.streaming_pull(request));
        let mut probe = std::pin::pin!(self.probe());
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
                    Some(pushed) => self.on_push(pushed.received_messages).await,
                    None => return Err(CallError::unavailable("the service ended the stream")),
                },
                _ = keepalive.tick() => send_keepalive(sender.as_ref()),
            }
        }
    }

    fn initial_request(&self) -> StreamingPullRequest {
        let max_bytes = self.state.lock().backlog.choose_stream_limit();
        StreamingPullRequest {
            subscription: self.name().to_owned(),
            stream_ack_deadline_seconds: saturating_i32(self.lease.as_secs()),
            client_id: self.client_id.clone(),
            // Google's emulator ignores this limit, so the buffer has its own limit too.
            max_outstanding_messages: i64::try_from(self.max_outstanding).unwrap_or(i64::MAX),
            max_outstanding_bytes: i64::try_from(max_bytes).unwrap_or(i64::MAX),
            ..StreamingPullRequest::default()
        }
    }

    async fn probe(&self) -> Result<(), CallError> {
        sleep(PROBE_DELAY).await;
        self.settler.pubsub.probe(self.name()).await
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

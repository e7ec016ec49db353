//! Opens the stream, and opens it again when it ends.

use std::sync::Arc;
use std::time::Duration;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::StreamingPullRequest;
use pumphouse_contract::{Backoff, Count, Jitter, JitterSample};
use tokio::sync::mpsc;
use tokio::time::{Instant, Interval, interval_at, sleep};
use tonic::Status;

use super::{Link, Stream};
use pumphouse_transport::ErrorKind;

use crate::calls::Fault;

/// The service ends a stream after 90 s without a request.
const SAY_SOMETHING: Duration = Duration::from_secs(30);

/// The service answers a new stream only with its first message. If none arrives within this time, a separate call
/// checks whether the service is available.
const FIRST: Duration = Duration::from_millis(200);

/// A stream that lasted this long resets the backoff.
const STEADY: Duration = Duration::from_secs(10);

/// How long a stopped stream may take to end. Messages that still arrive are released. If the stream were dropped,
/// they would stay leased.
const LAST: Duration = Duration::from_millis(500);

const BACKOFF: Backoff = Backoff {
    base: Duration::from_millis(100),
    max: Duration::from_secs(10),
    jitter: Jitter::Full,
};

impl Stream {
    /// Keeps the stream open until it is stopped, and then releases all buffered messages.
    pub(super) async fn run(self: Arc<Self>) {
        let overdue = async {
            self.stop.cancelled().await;
            sleep(LAST).await;
        };
        tokio::select! {
            () = self.stay_open() => {}
            () = self.keep() => {}
            () = overdue => {}
        }
        self.give_all_back().await;
        self.stopped.cancel();
    }

    /// Reopens the stream after every error, because someone may fix the cause. The service regularly ends streams,
    /// so that isn't reported as an error unless the next one can't be opened or ends soon.
    async fn stay_open(&self) {
        let mut failures = 0;
        loop {
            let began = Instant::now();
            let fault = self.session().await;
            tracing::debug!(subscription = self.name(), problem = fault.text, "stream ended");
            if self.stop.is_cancelled() {
                return;
            }
            if began.elapsed() >= STEADY {
                failures = 0;
            }
            let was_up = self.state().link == Link::Up;
            self.set(match was_up && failures == 0 && is_passing(&fault) {
                true => Link::Opening,
                false => Link::Down(fault.kind.receive_error(self.name(), fault.text)),
            });
            tokio::select! {
                () = sleep(backoff(failures)) => {}
                () = self.stop.cancelled() => return,
            }
            failures = failures.saturating_add(1);
        }
    }

    /// Reads the stream to its end, and returns why it ended.
    async fn session(&self) -> Fault {
        match self.opened().await {
            Ok(fault) | Err(fault) => fault,
        }
    }

    async fn opened(&self) -> Result<Fault, Fault> {
        let (say, said) = mpsc::channel(1);
        let requests = futures_util::stream::unfold(said, |mut said| async {
            said.recv().await.map(|request| (request, said))
        });
        let pubsub = &self.settler.pubsub;
        let request = pubsub.request(requests, ("subscription", self.name())).await?;
        // The channel has room for one request.
        let _ = say.try_send(self.first());
        // Dropping the sender tells the service to end the stream.
        let mut say = Some(say);
        let mut client = pubsub.polls();
        let mut call = std::pin::pin!(client.streaming_pull(request));
        let mut confirm = std::pin::pin!(self.confirm());
        let mut confirmed = false;
        let mut quiet = interval_at(Instant::now() + SAY_SOMETHING, SAY_SOMETHING);
        let mut stream = loop {
            tokio::select! {
                biased;
                () = self.stop.cancelled(), if say.is_some() => say = None,
                answer = &mut call => break answer?.into_inner(),
                answer = &mut confirm, if !confirmed => {
                    answer?;
                    confirmed = true;
                    self.set(Link::Up);
                }
                () = tick(&mut quiet) => say_something(say.as_ref()),
            }
        };
        self.set(Link::Up);
        loop {
            // Dropping these futures is safe: the next call continues to read a message that was incomplete.
            tokio::select! {
                biased;
                () = self.stop.cancelled(), if say.is_some() => say = None,
                message = stream.message() => match message? {
                    Some(pushed) => self.pushed(pushed.received_messages).await,
                    None => return Ok(Status::unavailable("the service ended the stream").into()),
                },
                () = tick(&mut quiet) => say_something(say.as_ref()),
            }
        }
    }

    fn first(&self) -> StreamingPullRequest {
        StreamingPullRequest {
            subscription: self.name().to_owned(),
            stream_ack_deadline_seconds: i32::try_from(self.lease.as_secs()).unwrap_or(i32::MAX),
            client_id: self.client.clone(),
            // The buffer has its own limit, because the emulator ignores this one.
            max_outstanding_messages: i64::try_from(self.outstanding).unwrap_or(i64::MAX),
            ..StreamingPullRequest::default()
        }
    }

    async fn confirm(&self) -> Result<(), Fault> {
        sleep(FIRST).await;
        self.settler.pubsub.confirm(self.name()).await
    }
}

/// Whether a working stream can end like this.
fn is_passing(fault: &Fault) -> bool {
    matches!(fault.kind, ErrorKind::Unavailable | ErrorKind::Throttled)
}

async fn tick(interval: &mut Interval) {
    interval.tick().await;
}

/// If the previous request hasn't been sent yet, it is enough.
fn say_something(say: Option<&mpsc::Sender<StreamingPullRequest>>) {
    if let Some(say) = say {
        let _ = say.try_send(StreamingPullRequest::default());
    }
}

fn backoff(failures: u32) -> Duration {
    // At least half of the delay, so that a service that is down isn't overloaded.
    BACKOFF.after(Count(failures), JitterSample::new(0.5 + rand::random::<f64>() / 2.0))
}

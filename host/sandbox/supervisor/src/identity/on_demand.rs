//! Gets the Google tokens that a handler asks for during a call: ID tokens, and access tokens with
//! unusual scopes. The host renews the usual access token in advance, in `renewal.rs`.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::{GoogleIam, GoogleToken, GoogleTokenError, GoogleTokenKind};
use pumphouse_protocol::common::TokenCache;
use tokio::sync::{Mutex, mpsc, watch};
use tokio::time::sleep;

use super::renewal::{MAX_RETRY_DELAY, MIN_RETRY_DELAY, Status};

/// The pause after each request to Google for one handler. It keeps a handler from using up the
/// host's quota, which all tenants share.
const REQUEST_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum number of one handler's waiting requests. The tenant's worker process waits for only one
/// request for each version at a time. Several can still pile up, because the requests of aborted
/// calls stay in the queue.
const MAX_QUEUED_REQUESTS: usize = 16;

const PROBE_AUDIENCE: &str = "https://pumphouse.invalid";

type TokenResult = Result<GoogleToken, GoogleTokenError>;

struct TokenRequest {
    kind: GoogleTokenKind,
    reply: Box<dyn FnOnce(TokenResult) + Send>,
}

/// Takes the token requests of one handler. A request can't name an account, so it always gets a
/// token of the handler's own service account.
#[derive(Clone)]
pub(crate) struct TokenQueue {
    requests: mpsc::Sender<TokenRequest>,
    fetcher: Arc<Fetcher>,
}

impl TokenQueue {
    /// Returns the queue, and the future that answers its requests. The caller must run that
    /// future.
    pub(super) fn create(
        handler: String,
        account: String,
        iam: Arc<dyn GoogleIam>,
        status: watch::Sender<Status>,
    ) -> (Self, impl Future<Output = ()> + Send) {
        let fetcher = Arc::new(Fetcher { handler, account, iam, status, fetching: Mutex::new(()) });
        let (requests, receiver) = mpsc::channel(MAX_QUEUED_REQUESTS);
        (Self { requests, fetcher: fetcher.clone() }, fetcher.run(receiver))
    }

    /// Queues a request, and later passes the result to `reply`. Checks `kind` first, because it
    /// comes from an untrusted worker.
    pub(crate) fn request(
        &self,
        kind: GoogleTokenKind,
        reply: impl FnOnce(TokenResult) + Send + 'static,
    ) {
        if let Err(error) = kind.check() {
            return reply(Err(error));
        }
        match self.requests.try_reserve() {
            Ok(permit) => permit.send(TokenRequest { kind, reply: Box::new(reply) }),
            Err(_) => reply(Err(GoogleTokenError::Unavailable("too many token requests".into()))),
        }
    }

    /// Returns the cause if Google currently gives this account no tokens.
    ///
    /// If a request to Google is in progress, this first waits for its result. When Google doesn't
    /// answer, a handler gives up sooner than the host does. So the handler's call can fail before
    /// the host has noticed the outage.
    pub(crate) async fn outage(&self) -> Option<String> {
        let _fetching = self.fetcher.fetching.lock().await;
        self.fetcher.status.borrow().outage.clone()
    }
}

struct Fetcher {
    handler: String,
    account: String,
    iam: Arc<dyn GoogleIam>,
    status: watch::Sender<Status>,
    /// Locked from the start of a request until `status` shows its result.
    fetching: Mutex<()>,
}

impl Fetcher {
    async fn run(self: Arc<Self>, mut requests: mpsc::Receiver<TokenRequest>) {
        let mut cache = TokenCache::default();
        while let Some(TokenRequest { kind, reply }) = requests.recv().await {
            if let Some(token) = cache.get(&kind) {
                reply(Ok(token));
                continue;
            }

            let fetching = self.fetching.lock().await;
            let result = self.iam.generate_token(&self.account, &kind).await;
            let mut outage = None;
            match &result {
                Ok(token) => cache.insert(kind.clone(), token.clone()),
                Err(GoogleTokenError::Invalid(_)) => {}
                Err(_) => outage = self.probe(&kind).await,
            }
            drop(fetching);
            reply(result);

            if let Some(error) = outage {
                // Until Google works again, answer requests from the cache or with the error.
                let mut recovery = pin!(self.wait_for_recovery(&kind));
                loop {
                    tokio::select! {
                        () = &mut recovery => break,
                        Some(TokenRequest { kind, reply }) = requests.recv() => {
                            reply(cache.get(&kind).ok_or_else(|| error.clone()));
                        }
                    }
                }
            }
            sleep(REQUEST_INTERVAL).await;
        }
    }

    /// Finds out whether a failed request shows an outage, and updates the status. Returns the
    /// error if it does.
    ///
    /// A handler may take the audience or scopes of a request from its message. The message's
    /// sender could then choose values that fail, and must not be able to fake an outage that way.
    /// So this sends a similar request with values that the host chooses.
    async fn probe(&self, failed: &GoogleTokenKind) -> Option<GoogleTokenError> {
        let kind = match failed {
            GoogleTokenKind::Access(_) => GoogleTokenKind::cloud(),
            GoogleTokenKind::Id(_) => GoogleTokenKind::Id(PROBE_AUDIENCE.to_owned()),
        };
        let error = match self.iam.generate_token(&self.account, &kind).await {
            Ok(_) | Err(GoogleTokenError::Invalid(_)) => None,
            Err(error) => Some(error),
        };

        let outage = error.as_ref().map(|it| format!("can't impersonate {}: {it}", self.account));
        self.status.send_modify(|status| status.outage = outage);
        error
    }

    async fn wait_for_recovery(&self, failed: &GoogleTokenKind) {
        let (handler, identity) = (self.handler.as_str(), self.account.as_str());
        let problem = self.status.borrow().outage.clone();
        tracing::warn!(handler, problem, "cloud credentials unavailable");

        let mut retry_delay = MIN_RETRY_DELAY;
        loop {
            sleep(retry_delay).await;
            if self.probe(failed).await.is_none() {
                break;
            }
            retry_delay = (retry_delay * 2).min(MAX_RETRY_DELAY);
        }
        tracing::info!(handler, identity, "cloud credentials obtained");
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use pumphouse_contract::ports::BoxFuture;
    use tokio::time::Instant;

    use super::*;

    #[derive(Debug, Default)]
    struct RequestTimes(parking_lot::Mutex<Vec<Instant>>);

    impl GoogleIam for RequestTimes {
        fn generate_token<'a>(
            &'a self,
            _: &'a str,
            _: &'a GoogleTokenKind,
        ) -> BoxFuture<'a, TokenResult> {
            self.0.lock().push(Instant::now());
            let expires = SystemTime::now() + Duration::from_hours(1);
            let token = GoogleToken { value: String::new(), expires, host_project: None };
            Box::pin(std::future::ready(Ok(token)))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_of_requests_is_cut_off_cached_and_slowed_down() {
        let iam = Arc::new(RequestTimes::default());
        let (queue, run) =
            TokenQueue::create(String::new(), String::new(), iam.clone(), watch::Sender::default());
        for number in 0..1_000_usize {
            // Each audience is requested twice, and the second request hits the cache.
            queue.request(GoogleTokenKind::Id((number / 2).to_string()), move |result| {
                assert_eq!(result.is_ok(), number < MAX_QUEUED_REQUESTS);
            });
        }
        drop(queue);
        run.await;

        let times = iam.0.lock();
        assert_eq!(times.len(), MAX_QUEUED_REQUESTS / 2);
        assert!(times[1] - times[0] >= REQUEST_INTERVAL);
    }
}

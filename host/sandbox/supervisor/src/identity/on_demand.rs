//! Gets the Google tokens that the host can't foresee: ID tokens, and those for other scopes.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::{GoogleIam, GoogleToken, GoogleTokenError, GoogleTokenKind};
use pumphouse_protocol::common::TokenCache;
use tokio::sync::{Mutex, mpsc, watch};
use tokio::time::sleep;

use super::renewal::{MAX_RETRY_DELAY, MIN_RETRY_DELAY, Status};

/// The pause after each token that a handler needs from Google. All tenants share the host's quota.
const REQUEST_INTERVAL: Duration = Duration::from_millis(100);
/// A worker waits for one token of each version at a time, but aborted calls leave their requests.
const MAX_QUEUED_REQUESTS: usize = 16;

const PROBE_AUDIENCE: &str = "https://pumphouse.invalid";

type TokenResult = Result<GoogleToken, GoogleTokenError>;

struct TokenRequest {
    kind: GoogleTokenKind,
    reply: Box<dyn FnOnce(TokenResult) + Send>,
}

/// Takes the requests of one handler. They can't name an account.
#[derive(Clone)]
pub(crate) struct TokenQueue {
    requests: mpsc::Sender<TokenRequest>,
    fetcher: Arc<Fetcher>,
}

impl TokenQueue {
    /// Also returns the future that answers the requests.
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

    /// `kind` comes from a worker, and isn't checked yet.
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

    /// Returns the cause if there is an outage. First waits for a running request, because guests
    /// give up on a silent server sooner than the host does.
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

    /// Finds out whether there is an outage, and updates the status. A sender may have chosen the
    /// failed request, so this sends a similar one that the host chooses.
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

//! Finds a tenant's token by its secret, without asking the store for each request.
//!
//! A host reads all tokens at once, and only if a request needs them. So guessing tokens can't
//! overload the store.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_store::tokens::{self, Token, Tokens};
use tokio::time::{Instant, timeout};

/// A revoked token can start requests for at most this long. Open requests can last twice as long.
pub(crate) const MAX_AGE: Duration = Duration::from_secs(1);
/// A new token is refused for at most this long.
const MAX_AGE_FOR_UNKNOWN: Duration = Duration::from_millis(20);
pub(crate) const STORE_TIMEOUT: Duration = Duration::from_secs(2);

/// The store can't be read, so the host can't check a token or a sign-in code.
pub(crate) struct StoreUnavailable;

type Answer = Result<Option<Token>, StoreUnavailable>;

pub(crate) struct TokenCache {
    store: Arc<dyn Tokens>,
    snapshot: Mutex<Option<Snapshot>>,
    /// Locked while the store is read. Requests with a known token don't wait for it, because
    /// anybody can keep it locked with wrong ones.
    reading: tokio::sync::Mutex<()>,
}

struct Snapshot {
    /// By hash. `None` if the store didn't answer.
    tokens: Option<HashMap<Vec<u8>, Token>>,
    read_at: Instant,
}

impl TokenCache {
    pub(crate) fn new(store: Arc<dyn Tokens>) -> Self {
        Self { store, snapshot: Mutex::default(), reading: tokio::sync::Mutex::default() }
    }

    pub(crate) async fn find(&self, secret: &str) -> Answer {
        let (hash, asked_at) = (tokens::hash(secret), Instant::now());
        if let Some(answer) = self.find_cached(&hash, asked_at) {
            return answer;
        }

        let _reading = self.reading.lock().await;
        if let Some(answer) = self.find_cached(&hash, asked_at) {
            return answer;
        }

        let snapshot = self.read().await;
        self.snapshot.lock().insert(snapshot).find(&hash)
    }

    fn find_cached(&self, hash: &[u8], asked_at: Instant) -> Option<Answer> {
        let snapshot = self.snapshot.lock();
        snapshot.as_ref().filter(|it| it.can_answer(hash, asked_at)).map(|it| it.find(hash))
    }

    async fn read(&self) -> Snapshot {
        let tokens = timeout(STORE_TIMEOUT, self.store.list()).await.ok().and_then(Result::ok);
        let by_hash = |all: Vec<Token>| all.into_iter().map(|it| (it.hash.clone(), it)).collect();
        Snapshot { tokens: tokens.map(by_hash), read_at: Instant::now() }
    }
}

impl Snapshot {
    fn find(&self, hash: &[u8]) -> Answer {
        Ok(self.tokens.as_ref().ok_or(StoreUnavailable)?.get(hash).cloned())
    }

    fn can_answer(&self, hash: &[u8], asked_at: Instant) -> bool {
        let is_unknown = self.tokens.as_ref().is_some_and(|tokens| !tokens.contains_key(hash));
        asked_at < self.read_at + if is_unknown { MAX_AGE_FOR_UNKNOWN } else { MAX_AGE }
    }
}

//! Finds a tenant's token by its secret, without asking the store for each request.
//!
//! The host reads all tokens in one query, and only when a request finds the cached list too old.
//! So an attacker who guesses tokens can't overload the store.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_store::tokens::{self, Token, Tokens};
use tokio::time::{Instant, timeout};

/// How long the cached tokens are used. A revoked token can therefore start requests for this long.
/// An open request checks its token against the cache at the same interval, so it may go on for up
/// to two seconds after the revocation.
pub(crate) const MAX_AGE: Duration = Duration::from_secs(1);
/// An unknown token makes the host read the tokens again if they are older than this. So a newly
/// created token is refused for at most this long.
const MAX_AGE_FOR_UNKNOWN: Duration = Duration::from_millis(20);
pub(crate) const STORE_TIMEOUT: Duration = Duration::from_secs(2);

/// The store can't be read, so the host can't check a token or a sign-in code.
pub(crate) struct StoreUnavailable;

type Answer = Result<Option<Token>, StoreUnavailable>;

pub(crate) struct TokenCache {
    store: Arc<dyn Tokens>,
    snapshot: Mutex<Option<Snapshot>>,
    /// Locked while the store is read. A request whose token is in a fresh snapshot doesn't wait
    /// for this lock, because anybody can keep the lock busy by sending wrong tokens.
    reading: tokio::sync::Mutex<()>,
}

struct Snapshot {
    /// All tokens, by the hash of their secret. `None` if the store didn't answer.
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

//! Finds a tenant's token by its secret, without asking the store for each request.
//!
//! A host reads all tokens at once, and only if a request needs them. So an idle host sends no
//! statement, and guessing tokens can't overload the store.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::tokens::{self, Token, Tokens};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

/// A revoked token works for at most this long.
pub(crate) const MAX_AGE: Duration = Duration::from_secs(1);
/// A new token is refused for at most this long.
const MAX_AGE_FOR_UNKNOWN: Duration = Duration::from_millis(20);
const STORE_TIMEOUT: Duration = Duration::from_secs(2);

/// The tokens can't be read, so a revoked one can't be told from a valid one.
pub(crate) struct StoreUnavailable;

pub(crate) struct TokenCache {
    store: Arc<dyn Tokens>,
    snapshot: Mutex<Option<Snapshot>>,
}

struct Snapshot {
    /// By hash. `None` if the store didn't answer.
    tokens: Option<HashMap<Vec<u8>, Token>>,
    read_at: Instant,
}

impl TokenCache {
    pub(crate) fn new(store: Arc<dyn Tokens>) -> Self {
        Self { store, snapshot: Mutex::default() }
    }

    pub(crate) async fn find(&self, secret: &str) -> Result<Option<Token>, StoreUnavailable> {
        let (hash, asked_at) = (tokens::hash(secret), Instant::now());
        let mut cached = self.snapshot.lock().await;
        let snapshot = match cached.take() {
            Some(snapshot) if snapshot.can_answer(&hash, asked_at) => cached.insert(snapshot),
            _ => cached.insert(self.read().await),
        };

        Ok(snapshot.tokens.as_ref().ok_or(StoreUnavailable)?.get(&hash).cloned())
    }

    async fn read(&self) -> Snapshot {
        let tokens = timeout(STORE_TIMEOUT, self.store.list()).await.ok().and_then(Result::ok);
        let by_hash = |all: Vec<Token>| all.into_iter().map(|it| (it.hash.clone(), it)).collect();
        Snapshot { tokens: tokens.map(by_hash), read_at: Instant::now() }
    }
}

impl Snapshot {
    fn can_answer(&self, hash: &[u8], asked_at: Instant) -> bool {
        let is_unknown = self.tokens.as_ref().is_some_and(|tokens| !tokens.contains_key(hash));
        asked_at < self.read_at + if is_unknown { MAX_AGE_FOR_UNKNOWN } else { MAX_AGE }
    }
}

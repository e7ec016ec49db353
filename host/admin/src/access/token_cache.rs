//! Finds a tenant's token by its secret, without asking the store for each request.
//!
//! Concurrent requests share one query, and a query with an unknown token delays the next. So an
//! attacker who guesses tokens can't overload the store.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_store::tokens::{self, Token, Tokens};
use tokio::time::{Instant, sleep_until, timeout};

/// How long the cached tokens are used. A revoked token can therefore start requests for this long.
/// An open request checks its token against the cache at the same interval, so it may go on for up
/// to two seconds after the revocation.
pub(crate) const MAX_AGE: Duration = Duration::from_secs(1);
/// How long a token counts as unknown, and how long it delays the next read.
const MAX_AGE_FOR_UNKNOWN: Duration = Duration::from_millis(20);
pub(crate) const STORE_TIMEOUT: Duration = Duration::from_secs(2);

/// The store can't be read, so the host can't check a token or a sign-in code.
#[derive(Clone)]
pub(crate) struct StoreUnavailable;

type Answer = Result<Option<Token>, StoreUnavailable>;

pub(crate) struct TokenCache {
    store: Arc<dyn Tokens>,
    state: Mutex<State>,
    /// Locked while the store is read. A request whose token has a fresh answer doesn't wait for this
    /// lock, because anybody can keep the lock busy by sending wrong tokens. Has the earliest time of
    /// the next read.
    reading: tokio::sync::Mutex<Instant>,
}

#[derive(Default)]
struct State {
    /// By the hash of the secret, with the time of the read.
    answers: HashMap<Vec<u8>, (Answer, Instant)>,
    /// The hashes for the next read.
    wanted: HashSet<Vec<u8>>,
}

impl TokenCache {
    pub(crate) fn new(store: Arc<dyn Tokens>) -> Self {
        Self { store, state: Mutex::default(), reading: tokio::sync::Mutex::new(Instant::now()) }
    }

    pub(crate) async fn find(&self, secret: &str) -> Answer {
        let (hash, asked_at) = (tokens::hash(secret), Instant::now());
        if let Some(answer) = self.find_or_want(&hash, asked_at) {
            return answer;
        }

        let mut next_read = self.reading.lock().await;
        loop {
            if let Some(answer) = self.find_or_want(&hash, asked_at) {
                return answer;
            }
            if Instant::now() < *next_read {
                sleep_until(*next_read).await;
            }
            if !self.read().await {
                *next_read = Instant::now() + MAX_AGE_FOR_UNKNOWN;
            }
        }
    }

    fn find_or_want(&self, hash: &[u8], asked_at: Instant) -> Option<Answer> {
        let mut state = self.state.lock();
        let answer = state.answers.get(hash).filter(|(answer, read_at)| {
            let is_unknown = matches!(answer, Ok(None));
            asked_at < *read_at + if is_unknown { MAX_AGE_FOR_UNKNOWN } else { MAX_AGE }
        });
        let answer = answer.map(|(answer, _)| answer.clone());
        if answer.is_none() {
            state.wanted.insert(hash.to_vec());
        }
        answer
    }

    /// Asks for all wanted hashes. Returns whether each of them was a token's.
    async fn read(&self) -> bool {
        let hashes = Vec::from_iter(std::mem::take(&mut self.state.lock().wanted));
        let found = timeout(STORE_TIMEOUT, self.store.find(hashes.clone())).await;
        let found = found.ok().and_then(Result::ok);
        let are_all_known = found.as_ref().is_some_and(|found| found.len() == hashes.len());

        let (answers, now) = (&mut self.state.lock().answers, Instant::now());
        answers.retain(|_, (_, read_at)| now < *read_at + MAX_AGE);
        for hash in hashes {
            let token = found.as_ref().map(|all| all.iter().find(|it| it.hash == hash).cloned());
            answers.insert(hash, (token.ok_or(StoreUnavailable), now));
        }
        are_all_known
    }
}

//! Keeps sign-in codes. A code works once, and the web UI exchanges it for the token of the user
//! who asked for the code. Codes are kept in the shared store, or in memory if there is no such
//! store or it is unavailable.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_store::tokens::{SignInCode, SignInCodes, hash};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout};

use super::cipher;
use crate::access::token_cache::{STORE_TIMEOUT, StoreUnavailable};

/// The pause between two queries that look up and remove codes, so that guessing codes can't
/// overload the store.
const BATCH_INTERVAL: Duration = Duration::from_millis(20);
/// The most codes in one query. This exceeds the listener's limit of concurrent requests, so all
/// waiting requests fit into the next batch.
const MAX_BATCH_SIZE: usize = 256;

type Answer = Result<Option<SignInCode>, StoreUnavailable>;

pub(crate) struct Codes {
    shared: Option<SharedCodes>,
    local: LocalCodes,
}

impl Codes {
    pub(crate) fn new(store: Option<Arc<dyn SignInCodes>>) -> Self {
        Self { shared: store.map(SharedCodes::start), local: LocalCodes::default() }
    }

    /// Returns a new code for a token, or `None` if the cipher fails.
    pub(super) async fn create(&self, token_name: &str, secret: &str) -> Option<String> {
        if let Some(shared) = &self.shared {
            let (code, stored) = generate(token_name, secret)?;
            if shared.add(&stored).await {
                return Some(code);
            }
        }

        // Fall back to memory, with a newly generated code. A write that failed above may still
        // have reached the store, and a code in both places would work twice.
        let (code, stored) = generate(token_name, secret)?;
        self.local.add(stored);
        Some(code)
    }

    /// Removes a code, and returns its token.
    pub(super) async fn redeem(&self, code: &str) -> Result<Option<String>, StoreUnavailable> {
        let hash = hash(code);
        let stored = match (self.local.take(&hash), &self.shared) {
            (None, Some(shared)) => shared.take(hash).await?,
            (local, _) => local,
        };
        Ok(stored.and_then(|stored| cipher::decrypt(code, stored.encrypted_token)))
    }
}

fn generate(token_name: &str, secret: &str) -> Option<(String, SignInCode)> {
    let code = format!("{:032x}", rand::random::<u128>());
    let stored = SignInCode {
        hash: hash(&code),
        token_name: token_name.to_owned(),
        encrypted_token: cipher::encrypt(&code, secret)?,
    };
    Some((code, stored))
}

/// The codes with the times of their creation, oldest first.
#[derive(Default)]
struct LocalCodes(Mutex<Vec<(SignInCode, Instant)>>);

impl LocalCodes {
    fn add(&self, new: SignInCode) {
        let mut all = self.0.lock();
        all.retain(|(_, created_at)| is_valid(*created_at));

        let has_same_token = |(code, _): &(SignInCode, _)| code.token_name == new.token_name;
        if all.iter().filter(|it| has_same_token(it)).count() >= SignInCode::MAX_PER_TOKEN
            && let Some(oldest) = all.iter().position(has_same_token)
        {
            all.remove(oldest);
        }
        all.push((new, Instant::now()));
    }

    fn take(&self, hash: &[u8]) -> Option<SignInCode> {
        let mut all = self.0.lock();
        let index = all.iter().position(|(code, _)| code.hash == hash)?;
        let (code, created_at) = all.remove(index);
        is_valid(created_at).then_some(code)
    }
}

fn is_valid(created_at: Instant) -> bool {
    created_at.elapsed() < SignInCode::LIFETIME
}

struct SharedCodes {
    store: Arc<dyn SignInCodes>,
    requests: mpsc::Sender<TakeRequest>,
}

struct TakeRequest {
    hash: Vec<u8>,
    reply: oneshot::Sender<Answer>,
}

impl SharedCodes {
    fn start(store: Arc<dyn SignInCodes>) -> Self {
        let (requests, receiver) = mpsc::channel(MAX_BATCH_SIZE);
        tokio::spawn(take_in_batches(store.clone(), receiver));
        Self { store, requests }
    }

    /// Stores a code. Returns whether the store has confirmed the write.
    async fn add(&self, code: &SignInCode) -> bool {
        matches!(timeout(STORE_TIMEOUT, self.store.add(code)).await, Ok(Ok(())))
    }

    async fn take(&self, hash: Vec<u8>) -> Answer {
        let (reply, answer) = oneshot::channel();
        self.requests.send(TakeRequest { hash, reply }).await.map_err(|_| StoreUnavailable)?;
        answer.await.unwrap_or(Err(StoreUnavailable))
    }
}

/// Answers all waiting requests with one statement. Runs until the sender is dropped.
async fn take_in_batches(store: Arc<dyn SignInCodes>, mut requests: mpsc::Receiver<TakeRequest>) {
    let mut batch = Vec::new();
    while requests.recv_many(&mut batch, MAX_BATCH_SIZE).await > 0 {
        let hashes = batch.iter().map(|request| request.hash.clone()).collect();
        let mut found = timeout(STORE_TIMEOUT, store.take(hashes)).await.ok().and_then(Result::ok);

        for TakeRequest { hash, reply } in batch.drain(..) {
            // Remove the code from `found`, so that only one request gets it, even if several in
            // this batch have sent it.
            let code = found.as_mut().map(|all| all.extract_if(.., |it| it.hash == hash).next());
            // The client may have disconnected.
            let _ = reply.send(code.ok_or(StoreUnavailable));
        }
        sleep(BATCH_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use pumphouse_contract::store::StoreResult;
    use tokio::task::JoinSet;
    use tokio::time::advance;

    use super::*;

    async fn redeem(codes: &Codes, code: &str) -> Option<String> {
        codes.redeem(code).await.ok().unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_code_expires_after_two_minutes() {
        let codes = Codes::new(None);
        let early = codes.create("acme/ci", "secret").await.unwrap();
        let late = codes.create("acme/ci", "secret").await.unwrap();

        advance(Duration::from_secs(119)).await;
        assert_eq!(redeem(&codes, &early).await.as_deref(), Some("secret"));
        advance(Duration::from_secs(1)).await;
        assert_eq!(redeem(&codes, &late).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn too_many_codes_replace_only_those_of_the_same_token() {
        let codes = Codes::new(None);
        let other = codes.create("other/ci", "other").await.unwrap();
        let mut own = Vec::new();
        for _ in 0..=SignInCode::MAX_PER_TOKEN {
            own.push(codes.create("acme/ci", "own").await.unwrap());
        }

        assert_eq!(redeem(&codes, &other).await.as_deref(), Some("other"));
        for (index, code) in own.iter().enumerate() {
            assert_eq!(redeem(&codes, code).await.is_some(), index > 0, "{index}");
        }
    }

    /// Counts the statements that take codes.
    #[derive(Default)]
    struct CountingStore(LocalCodes, Mutex<usize>);

    impl SignInCodes for CountingStore {
        fn add<'a>(&'a self, code: &'a SignInCode) -> StoreResult<'a, ()> {
            self.0.add(code.clone());
            Box::pin(async { Ok(()) })
        }

        fn take(&self, hashes: Vec<Vec<u8>>) -> StoreResult<'_, Vec<SignInCode>> {
            *self.1.lock() += 1;
            Box::pin(async move { Ok(hashes.iter().filter_map(|it| self.0.take(it)).collect()) })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_causes_few_statements_and_redeems_a_code_once() {
        let store = Arc::new(CountingStore::default());
        let codes = Arc::new(Codes::new(Some(store.clone())));
        let code = codes.create("acme/ci", "secret").await.unwrap();

        let mut flood = JoinSet::new();
        for millisecond in 0..100 {
            let codes = codes.clone();
            let code = if millisecond < 50 { "guess".to_owned() } else { code.clone() };
            flood.spawn(async move {
                sleep(Duration::from_millis(millisecond)).await;
                redeem(&codes, &code).await
            });
        }

        assert_eq!(Vec::from_iter(flood.join_all().await.into_iter().flatten()), ["secret"]);
        // The 100 requests arrive within 100 ms, and the store is asked once every 20 ms.
        assert_eq!(*store.1.lock(), 6);
    }
}

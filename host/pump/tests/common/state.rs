//! An in-memory state store that can fail.

use std::collections::BTreeMap;
use std::sync::Mutex;

use pumphouse_contract::Timestamp;
use pumphouse_contract::ports::{BoxFuture, Commit, MarkKey, State, StateError};

#[derive(Default)]
pub struct FakeState {
    pub handled: Mutex<Vec<String>>,
    pub unfinished: Mutex<BTreeMap<String, u32>>,
    pub fail: Mutex<bool>,
    /// Whether `unfinished_calls` works although the rest fails.
    pub is_readable: Mutex<bool>,
}

impl FakeState {
    fn works(&self) -> Result<(), StateError> {
        if *self.fail.lock().unwrap() {
            return Err(StateError { path: "state".into(), text: "disk full".into() });
        }
        Ok(())
    }
}

impl State for FakeState {
    fn seen<'a>(
        &'a self,
        key: &'a MarkKey,
        _: Timestamp,
    ) -> BoxFuture<'a, Result<bool, StateError>> {
        Box::pin(async move {
            self.works()?;
            Ok(self.handled.lock().unwrap().contains(&key.key))
        })
    }

    fn commit(&self, commit: Commit) -> BoxFuture<'_, Result<(), StateError>> {
        Box::pin(async move {
            self.works()?;
            self.handled.lock().unwrap().push(commit.mark.key);
            Ok(())
        })
    }

    fn unfinished_calls<'a>(&'a self, key: &'a MarkKey) -> BoxFuture<'a, Result<u32, StateError>> {
        let unfinished = self.unfinished.lock().unwrap().get(&key.key).copied().unwrap_or(0);
        let works = if *self.is_readable.lock().unwrap() { Ok(()) } else { self.works() };
        Box::pin(async move { works.map(|()| unfinished) })
    }

    fn call_began<'a>(&'a self, key: &'a MarkKey) -> BoxFuture<'a, Result<(), StateError>> {
        *self.unfinished.lock().unwrap().entry(key.key.clone()).or_default() += 1;
        Box::pin(async move { self.works() })
    }

    fn call_ended<'a>(&'a self, key: &'a MarkKey) -> BoxFuture<'a, Result<(), StateError>> {
        self.unfinished.lock().unwrap().remove(&key.key);
        Box::pin(async move { self.works() })
    }

    fn check(&self) -> BoxFuture<'_, Result<(), StateError>> {
        Box::pin(async move { self.works() })
    }
}

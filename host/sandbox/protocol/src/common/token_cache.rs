//! Caches the Google tokens that a handler has asked for. The host has such a cache, and so does
//! the worker process that runs the handler.

use std::collections::VecDeque;
use std::time::Duration;

use pumphouse_contract::ports::{GoogleToken, GoogleTokenKind};

/// The cache's capacity. It is small, because a worker searches each log line for all cached
/// tokens, to mask them.
const MAX_TOKENS: usize = 64;
/// The cache returns a token only if it stays valid for longer than this. Google's libraries ask
/// for a new token up to five minutes before the old one expires, and must not get the old one
/// again.
const MIN_LIFETIME: Duration = Duration::from_mins(6);

/// The tokens of one service account, with the most recently used first. A token stays after it was
/// replaced, so that the worker still masks it in logs.
#[derive(Debug, Default)]
pub struct TokenCache(VecDeque<(GoogleTokenKind, GoogleToken)>);

impl TokenCache {
    /// Returns a token that doesn't expire soon.
    pub fn get(&mut self, wanted: &GoogleTokenKind) -> Option<GoogleToken> {
        let index = self
            .0
            .iter()
            .position(|(kind, token)| kind == wanted && token.expires_in() > MIN_LIFETIME)?;
        let (kind, token) = self.0.remove(index)?;
        self.0.push_front((kind, token.clone()));
        Some(token)
    }

    /// Adds a token. Also drops expired tokens, and the least recently used one if the cache is
    /// full.
    pub fn insert(&mut self, kind: GoogleTokenKind, token: GoogleToken) {
        self.0.retain(|(_, token)| !token.expires_in().is_zero());
        self.0.push_front((kind, token));
        self.0.truncate(MAX_TOKENS);
    }

    /// All tokens, including those that expire soon.
    pub fn tokens(&self) -> impl Iterator<Item = &GoogleToken> {
        self.0.iter().map(|(_, token)| token)
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    fn token(minutes: u64) -> GoogleToken {
        let expires = SystemTime::now() + Duration::from_mins(minutes);
        GoogleToken { value: String::new(), expires, host_project: None }
    }

    #[test]
    fn a_token_that_expires_soon_is_kept_but_not_returned() {
        let mut cache = TokenCache::default();
        cache.insert(GoogleTokenKind::cloud(), token(5));
        assert!(cache.get(&GoogleTokenKind::cloud()).is_none());
        cache.insert(GoogleTokenKind::cloud(), token(60));
        assert_eq!(cache.tokens().count(), 2);
    }

    #[test]
    fn many_audiences_neither_grow_the_cache_nor_evict_a_token_in_use() {
        let mut cache = TokenCache::default();
        cache.insert(GoogleTokenKind::cloud(), token(60));
        for number in 0..MAX_TOKENS * 2 {
            cache.insert(GoogleTokenKind::Id(number.to_string()), token(60));
            assert!(cache.get(&GoogleTokenKind::cloud()).is_some());
        }
        assert_eq!(cache.tokens().count(), MAX_TOKENS);
    }
}

//! The tokens with which tenants use the admin API.

use std::time::Duration;

use pumphouse_contract::Timestamp;
use pumphouse_contract::store::StoreResult;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use utoipa::ToSchema;

/// What a token may do for its tenant. Each role includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// See the status, usage, history, logs and dead letters.
    Read,
    /// Also deploy, roll back, change settings and secrets, and publish test messages.
    Deploy,
    /// Also pause and resume subscriptions, and scan, redrive and discard dead letters.
    Operate,
}

impl Role {
    /// The name in the API and in the store.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Deploy => "deploy",
            Self::Operate => "operate",
        }
    }

    /// The role with this label.
    #[must_use]
    pub fn from_label(label: &str) -> Option<Self> {
        [Self::Read, Self::Deploy, Self::Operate].into_iter().find(|role| role.label() == label)
    }
}

/// What the store knows about a token. It never has the secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Token {
    /// `tenant/name`.
    pub name: String,
    /// What it may do.
    pub role: Role,
    /// The [`hash`] of its secret.
    pub hash: Vec<u8>,
    /// When it was created. Only for display.
    pub created_at: Timestamp,
    /// When it stops working, by the store's clock.
    pub expires_at: Option<Timestamp>,
}

/// Remembers the tokens of all tenants. A token that has expired no longer exists.
pub trait Tokens: Send + Sync {
    /// All tokens, sorted by name.
    fn list(&self) -> StoreResult<'_, Vec<Token>>;

    /// The tokens of one tenant, sorted by name.
    fn list_of(&self, tenant: String) -> StoreResult<'_, Vec<Token>>;

    /// The tokens with these [hashes](hash), in any order.
    fn find(&self, hashes: Vec<Vec<u8>>) -> StoreResult<'_, Vec<Token>>;

    /// The tenants that have a token, and are on no plan.
    fn tenants_without_plan(&self) -> StoreResult<'_, Vec<String>>;

    /// Adds a token. Returns `false` and changes nothing if its name is in use.
    fn add<'a>(&'a self, token: &'a Token) -> StoreResult<'a, bool>;

    /// Removes a token. Returns whether it existed.
    fn remove<'a>(&'a self, name: &'a str) -> StoreResult<'a, bool>;
}

/// The store's record of a one-time code that signs in to the web UI. The store never has the code
/// itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignInCode {
    /// The [`hash`] of the code.
    pub hash: Vec<u8>,
    /// The name of the token with which the code was created.
    pub token_name: String,
    /// That token's secret, encrypted with a key that is derived from the code.
    pub encrypted_token: Vec<u8>,
}

impl SignInCode {
    /// How long a code works.
    pub const LIFETIME: Duration = Duration::from_mins(2);
    /// How many codes a token can have.
    pub const MAX_PER_TOKEN: usize = 16;
}

/// Remembers the sign-in codes of all hosts.
pub trait SignInCodes: Send + Sync {
    /// Adds a code. If its token then has too many, removes that token's oldest.
    fn add<'a>(&'a self, code: &'a SignInCode) -> StoreResult<'a, ()>;

    /// Removes and returns the codes with these hashes, unless they have expired.
    fn take(&self, hashes: Vec<Vec<u8>>) -> StoreResult<'_, Vec<SignInCode>>;
}

/// The SHA-256 of a token's secret. Secrets are long and random, so a fast hash is enough.
#[must_use]
pub fn hash(secret: &str) -> Vec<u8> {
    Sha256::digest(secret).to_vec()
}

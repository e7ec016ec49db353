//! Delays logins with a password that the server has refused. A handler can change its role's
//! password, and so make every later login fail. Many failed logins could get the host's IP address
//! blocked.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::TextError;
use tokio::time::Instant;
use tokio_postgres::Config;

use crate::address::Address;

const MIN_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(30);
const FORGET_AFTER: Duration = Duration::from_mins(5);

/// Identifies a login. A refusal doesn't delay logins with another address, role or password.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Login {
    address: Address,
    role: Option<String>,
    password: Option<Vec<u8>>,
}

impl Login {
    pub(crate) fn new(address: &Address, config: &Config) -> Self {
        Self {
            address: address.clone(),
            role: config.get_user().map(str::to_owned),
            password: config.get_password().map(<[u8]>::to_vec),
        }
    }
}

/// The refused logins of one pool.
#[derive(Default)]
pub(crate) struct LoginBackoff(Mutex<HashMap<Login, Refusal>>);

struct Refusal {
    error: TextError,
    first_at: Instant,
    retry_at: Instant,
}

impl LoginBackoff {
    /// Decides whether a login may be tried now. After a refusal, returns the server's last error
    /// until the next attempt is due.
    pub(crate) fn admit(&self, login: &Login) -> Result<(), TextError> {
        let mut refusals = self.0.lock();
        refusals.retain(|_, refusal| refusal.retry_at.elapsed() < FORGET_AFTER);
        let Some(refusal) = refusals.get_mut(login) else { return Ok(()) };

        let now = Instant::now();
        if now < refusal.retry_at {
            return Err(refusal.error.clone());
        }
        // The next delay is as long as all earlier ones together, so the delays double.
        refusal.retry_at = now + refusal.first_at.elapsed().min(MAX_DELAY);
        Ok(())
    }

    pub(crate) fn record_refusal(&self, login: &Login, error: &TextError) {
        let now = Instant::now();
        let refusal = Refusal { error: error.clone(), first_at: now, retry_at: now + MIN_DELAY };
        self.0.lock().entry(login.clone()).or_insert(refusal);
    }

    pub(crate) fn record_success(&self, login: &Login) {
        self.0.lock().remove(login);
    }
}

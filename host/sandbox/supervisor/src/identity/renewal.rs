//! Gets a handler's credentials for one cloud, and renews them before they expire.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use pumphouse_contract::TextError;
use pumphouse_contract::ports::{AwsRole, GoogleIam, GoogleTokenKind, Sts};
use pumphouse_protocol::IdentityData;
use tokio::sync::watch;
use tokio::time::sleep;

pub(super) const MIN_RETRY_DELAY: Duration = Duration::from_secs(1);
pub(super) const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);

/// Timers stop while a machine sleeps, so long waits check the wall clock this often.
const CLOCK_INTERVAL: Duration = Duration::from_secs(10);

/// The number of recent credentials to keep, so that the handler's log can mask them. Older ones
/// have expired.
const MAX_REDACTED: usize = 3;

/// Why a host without an [`Sts`] gives no handler a role.
pub const NO_STS: &str = "this build can't assume AWS roles; build it with the feature `sqs`";
/// Why a host without a [`GoogleIam`] gives no handler a service account.
pub const NO_GOOGLE_IAM: &str =
    "this build can't impersonate Google service accounts; build it with the feature `pubsub`";

/// A granted AWS role or Google service account, and the client that gets its credentials. The
/// client is `None` if this build lacks it.
pub(super) enum Provider {
    Aws(AwsRole, Option<Arc<dyn Sts>>),
    Google(String, Option<Arc<dyn GoogleIam>>),
}

#[derive(Debug, Default)]
pub(super) struct Status {
    /// Until when new calls may start. `None` before the first credentials.
    usable_until: Option<SystemTime>,
    /// Why the last renewal failed.
    error: Option<String>,
    /// Why calls can't get the further Google tokens that they ask for. See `on_demand.rs`.
    pub(super) outage: Option<String>,
}

impl Status {
    pub(super) fn is_usable(&self) -> bool {
        self.outage.is_none() && self.usable_until.is_some_and(|until| SystemTime::now() < until)
    }

    pub(super) fn was_tried(&self) -> bool {
        self.usable_until.is_some() || self.error.is_some()
    }

    pub(super) fn problem(&self) -> Option<String> {
        self.error.clone().or_else(|| self.outage.clone())
    }
}

pub(super) struct Renewer {
    pub(super) handler: String,
    pub(super) provider: Provider,
    pub(super) data: watch::Sender<IdentityData>,
    pub(super) status: watch::Sender<Status>,
}

impl Renewer {
    pub(super) async fn run(self) {
        let mut retry_delay = MIN_RETRY_DELAY;
        loop {
            match self.renew().await {
                Ok(lifetime) => {
                    self.report_success(lifetime);
                    retry_delay = MIN_RETRY_DELAY;
                    // Renew after half of the lifetime. The SDKs in handlers ask for new
                    // credentials up to 15 minutes before the old ones expire, so the new ones must
                    // exist by then.
                    sleep_until(SystemTime::now() + lifetime / 2).await;
                }
                Err(error) => {
                    self.report_failure(&error);
                    sleep(retry_delay).await;
                    retry_delay = (retry_delay * 2).min(MAX_RETRY_DELAY);
                }
            }
        }
    }

    /// Gives the handler new credentials, and returns how long they last.
    async fn renew(&self) -> Result<Duration, TextError> {
        match &self.provider {
            Provider::Aws(_, None) => Err(NO_STS.into()),
            Provider::Aws(role, Some(sts)) => {
                let keys = sts.assume_role(role).await.map_err(TextError::new)?;
                let lifetime = time_until(keys.expires)?;
                self.data.send_modify(|data| add_current(&mut data.aws_keys, keys));
                Ok(lifetime)
            }
            Provider::Google(_, None) => Err(NO_GOOGLE_IAM.into()),
            Provider::Google(account, Some(iam)) => {
                let kind = GoogleTokenKind::cloud();
                let token = iam.generate_token(account, &kind).await.map_err(TextError::new)?;
                let lifetime = time_until(token.expires)?;
                self.data.send_modify(|data| add_current(&mut data.google_tokens, token));
                Ok(lifetime)
            }
        }
    }

    fn report_success(&self, lifetime: Duration) {
        let was_tried = self.status.borrow().was_tried();
        if !was_tried || self.status.borrow().error.is_some() {
            let identity = match &self.provider {
                Provider::Aws(role, _) => role.arn.as_str(),
                Provider::Google(account, _) => account.as_str(),
            };
            tracing::info!(handler = self.handler, identity, "cloud credentials obtained");
        }

        self.status.send_modify(|status| {
            // Stop starting calls before the credentials expire. If they last an hour, no call
            // starts after 55 minutes, which leaves five minutes for the running calls.
            status.usable_until = Some(SystemTime::now() + lifetime / 12 * 11);
            status.error = None;
        });
    }

    /// Logs only the first of several failures in a row.
    fn report_failure(&self, error: &TextError) {
        let problem = match &self.provider {
            Provider::Aws(role, _) => format!("can't assume {}: {error}", role.arn),
            Provider::Google(account, _) => format!("can't impersonate {account}: {error}"),
        };
        if self.status.borrow().error.is_none() {
            tracing::warn!(handler = self.handler, problem, "cloud credentials unavailable");
        }
        self.status.send_modify(|status| status.error = Some(problem));
    }
}

fn time_until(expires: SystemTime) -> Result<Duration, TextError> {
    let lifetime = expires.duration_since(SystemTime::now());
    lifetime.map_err(|_| "the new credentials have expired; check the host's clock".into())
}

fn add_current<T>(recent: &mut Vec<T>, current: T) {
    recent.insert(0, current);
    recent.truncate(MAX_REDACTED);
}

async fn sleep_until(time: SystemTime) {
    while let Ok(remaining) = time.duration_since(SystemTime::now()) {
        sleep(remaining.min(CLOCK_INTERVAL)).await;
    }
}

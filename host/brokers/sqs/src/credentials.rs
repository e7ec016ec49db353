//! The SDK's usual credentials, loaded again when their files change. The SDK itself reads the
//! files only once.

use std::error::Error;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use aws_config::ConfigLoader;
use aws_credential_types::Credentials;
use aws_credential_types::provider::error::CredentialsError;
use aws_credential_types::provider::{ProvideCredentials, SharedCredentialsProvider, future};
use aws_sdk_sqs::config::interceptors::AfterDeserializationInterceptorContextRef;
use aws_sdk_sqs::config::{ConfigBag, Intercept, RuntimeComponents};
use aws_sdk_sqs::error::BoxError;
use pumphouse_broker_common::environment::{WatchedFiles, variable};
use pumphouse_contract::with_causes;
use tokio::sync::Mutex;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// The variables that name the shared files, and the files' default names.
const FILES: [(&str, &str); 2] =
    [("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"), ("AWS_CONFIG_FILE", "~/.aws/config")];

/// How long before their expiry credentials are renewed. That leaves time for a clock that is
/// behind, and for more tries. Short-lived ones are renewed after half of their time.
const EXPIRY_MARGIN: Duration = Duration::from_secs(5 * 60);
/// How long requests wait for new credentials, while the old ones are still valid.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(3);
/// The limit for one request for credentials.
const LOAD_TIMEOUT: Duration = Duration::from_secs(30);
/// How long credentials without an expiry are used. The same as in the SDK.
const MAX_AGE: Duration = Duration::from_secs(15 * 60);

/// Notices that AWS has answered `ExpiredToken`, although the credentials seemed valid.
#[derive(Debug, Clone, Default)]
pub(crate) struct ExpiryWatcher(Arc<AtomicBool>);

impl Intercept for ExpiryWatcher {
    fn name(&self) -> &'static str {
        "ExpiryWatcher"
    }

    fn read_after_deserialization(
        &self,
        context: &AfterDeserializationInterceptorContextRef<'_>,
        _: &RuntimeComponents,
        _: &mut ConfigBag,
    ) -> Result<(), BoxError> {
        let response = context.response();
        if response.status().is_client_error()
            && let Some(body) = response.body().bytes()
            && String::from_utf8_lossy(body).contains("ExpiredToken")
        {
            self.0.store(true, Ordering::Relaxed);
        }
        Ok(())
    }
}

/// Caches credentials until they expire or their files change. It replaces the SDK's cache.
pub(crate) struct RotatingCredentials {
    new_loader: Box<dyn Fn() -> ConfigLoader + Send + Sync>,
    expiry: ExpiryWatcher,
    state: Mutex<CredentialCache>,
}

type LoadResult = Result<(SharedCredentialsProvider, Credentials), CredentialsError>;

struct CredentialCache {
    files: WatchedFiles,
    /// The SDK's chain of providers, which keeps what it has read from the files. `None` after the
    /// files have changed, and after a failure.
    chain: Option<SharedCredentialsProvider>,
    /// A request for credentials that has outlasted its caller. It isn't cancelled, because the
    /// server may already have replaced a session's token, and the SDK must save the new one.
    loading: Option<JoinHandle<LoadResult>>,
    /// The last credentials, and when to renew them. That is a time on the wall clock, which goes on
    /// while the machine sleeps.
    cached: Option<(Credentials, SystemTime)>,
}

impl RotatingCredentials {
    pub(crate) async fn new(
        expiry: ExpiryWatcher,
        new_loader: impl Fn() -> ConfigLoader + Send + Sync + 'static,
    ) -> Self {
        let paths = FILES.into_iter().filter_map(|(name, default)| find_file(name, default));
        let files = WatchedFiles::new(paths.collect()).await;
        let state = Mutex::new(CredentialCache { files, chain: None, loading: None, cached: None });
        Self { new_loader: Box::new(new_loader), expiry, state }
    }

    async fn current(&self, now: SystemTime) -> Result<Credentials, CredentialsError> {
        let mut state = self.state.lock().await;
        if state.files.have_changed().await {
            tracing::info!("AWS credentials or configuration file changed");
            (state.chain, state.loading, state.cached) = (None, None, None);
        }
        if self.expiry.0.swap(false, Ordering::Relaxed) {
            (state.chain, state.cached) = (None, None);
        }
        if let Some((credentials, renew_at)) = &state.cached
            && now < *renew_at
        {
            return Ok(credentials.clone());
        }

        // Boxed so that loading doesn't enlarge every request's future.
        let old = state.cached.as_ref().map(|(old, _)| old.clone());
        let load = Box::pin(self.load(&mut state));
        let credentials = match old.filter(|it| it.expiry() > Some(now)) {
            // Until they expire, the old credentials outlast a renewal that fails or hangs.
            Some(old) => {
                timeout(RENEWAL_TIMEOUT, load).await.ok().and_then(Result::ok).unwrap_or(old)
            }
            None => load.await?,
        };
        state.cached = Some((credentials.clone(), now + time_to_use(&credentials, now)));
        Ok(credentials)
    }

    /// Cancel-safe: the next call continues to wait for the same request.
    async fn load(&self, state: &mut CredentialCache) -> Result<Credentials, CredentialsError> {
        let loading = state
            .loading
            .get_or_insert_with(|| tokio::spawn(request(state.chain.take(), (self.new_loader)())));
        let result = loading.await;
        state.loading = None;

        // Keep the chain only if it succeeds. A chain explains what is wrong only in its first
        // error, so each request after a failure needs a new chain.
        let (chain, credentials) = result.map_err(CredentialsError::unhandled)??;
        state.chain = Some(chain);
        trim(&credentials)
    }
}

async fn request(chain: Option<SharedCredentialsProvider>, loader: ConfigLoader) -> LoadResult {
    let chain = match chain {
        Some(chain) => Some(chain),
        None => loader.load().await.credentials_provider(),
    };
    let chain = chain.ok_or_else(CredentialsError::not_loaded_no_source)?;

    let result = timeout(LOAD_TIMEOUT, chain.provide_credentials()).await;
    let result = result.map_err(|_| CredentialsError::provider_timed_out(LOAD_TIMEOUT))?;
    Ok((chain, result.map_err(add_advice)?))
}

impl ProvideCredentials for RotatingCredentials {
    fn provide_credentials<'a>(&'a self) -> future::ProvideCredentials<'a>
    where
        Self: 'a,
    {
        future::ProvideCredentials::new(self.current(SystemTime::now()))
    }
}

impl fmt::Debug for RotatingCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RotatingCredentials").finish_non_exhaustive()
    }
}

/// The SDK says that a session has ended, but not what to do.
fn add_advice(error: CredentialsError) -> CredentialsError {
    let (CredentialsError::ProviderError(_), Some(cause)) = (&error, error.source()) else {
        return error;
    };
    let advice = "if you use `aws login` or `aws sso login`, sign in again";
    CredentialsError::provider_error(format!("{}; {advice}", with_causes(cause)))
}

fn find_file(variable_name: &str, default: &str) -> Option<PathBuf> {
    let path = variable(variable_name).unwrap_or_else(|| default.to_owned());
    match path.strip_prefix("~/") {
        Some(rest) => Some(std::env::home_dir()?.join(rest)),
        None => Some(path.into()),
    }
}

fn time_to_use(credentials: &Credentials, now: SystemTime) -> Duration {
    let Some(expiry) = credentials.expiry() else { return MAX_AGE };
    let remaining = expiry.duration_since(now).unwrap_or_default();
    remaining.saturating_sub(EXPIRY_MARGIN).max(remaining / 2)
}

/// Removes white space around each part of the credentials. Fails if the key id or the token still
/// can't be sent in an HTTP header, because the SDK would panic.
fn trim(credentials: &Credentials) -> Result<Credentials, CredentialsError> {
    let key_id = credentials.access_key_id().trim();
    let secret = credentials.secret_access_key().trim();
    let token = credentials.session_token().map(str::trim);

    for (name, value) in [("AWS_ACCESS_KEY_ID", Some(key_id)), ("AWS_SESSION_TOKEN", token)] {
        if value.is_some_and(|value| !value.bytes().all(|byte| byte.is_ascii_graphic())) {
            return Err(CredentialsError::invalid_configuration(format!(
                "{name}, or its counterpart in the profile, contains white space or a character that isn't ASCII"
            )));
        }
    }
    Ok(Credentials::new(key_id, secret, token.map(str::to_owned), credentials.expiry(), "default"))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicU32;

    use aws_config::{BehaviorVersion, Region};
    use aws_credential_types::credential_fn::provide_credentials_fn;
    use aws_smithy_http_client::tls::TrustStore;

    use super::*;

    fn minute(number: u64) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_mins(number)
    }

    /// The key with the id N expires after N hours. The request for the key `slow` takes too long.
    async fn numbered_keys(slow: u32) -> RotatingCredentials {
        let requests = Arc::new(AtomicU32::new(0));
        let provider = SharedCredentialsProvider::new(provide_credentials_fn(move || {
            let number = requests.fetch_add(1, Ordering::Relaxed) + 1;
            async move {
                if number == slow {
                    tokio::time::sleep(RENEWAL_TIMEOUT * 3 / 2).await;
                }
                let expiry = Some(minute(60 * u64::from(number)));
                Ok(Credentials::new(number.to_string(), "secret", None, expiry, "test"))
            }
        }));
        let new_loader = move || {
            aws_config::defaults(BehaviorVersion::latest())
                .region(Region::new("eu-west-1"))
                .http_client(crate::http::new_client(TrustStore::empty()))
                .credentials_provider(provider.clone())
        };
        RotatingCredentials::new(ExpiryWatcher::default(), new_loader).await
    }

    async fn key_at(credentials: &RotatingCredentials, minutes: u64) -> String {
        credentials.current(minute(minutes)).await.unwrap().access_key_id().to_owned()
    }

    #[tokio::test]
    async fn a_key_that_has_expired_while_the_machine_slept_is_not_used() {
        let credentials = numbered_keys(0).await;

        assert_eq!(key_at(&credentials, 0).await, "1");
        assert_eq!(key_at(&credentials, 50).await, "1");
        assert_eq!(key_at(&credentials, 90).await, "2");
    }

    #[tokio::test(start_paused = true)]
    async fn a_valid_key_outlasts_a_slow_renewal_which_still_finishes() {
        let credentials = numbered_keys(2).await;

        assert_eq!(key_at(&credentials, 0).await, "1");
        assert_eq!(key_at(&credentials, 56).await, "1");
        assert_eq!(key_at(&credentials, 59).await, "2");
    }
}

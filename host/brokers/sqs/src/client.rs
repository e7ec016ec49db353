//! Connects to SQS and SNS.

use std::fmt;
use std::sync::Arc;

use aws_config::identity::IdentityCache;
use aws_config::profile::ProfileFileCredentialsProvider;
use aws_config::provider_config::ProviderConfig;
use aws_config::retry::RetryConfig;
use aws_config::timeout::TimeoutConfig;
use aws_config::{BehaviorVersion, ConfigLoader, Region, SdkConfig};
use aws_sdk_sqs::config::{SharedCredentialsProvider, StalledStreamProtectionConfig};
use aws_smithy_http_client::tls::TrustStore;
use pumphouse_broker_common::environment::{check_variables, variable};
use pumphouse_broker_common::size_limits::SizeLimits;
use pumphouse_contract::Clock;

use crate::credentials::{ExpiryWatcher, RotatingCredentials};
use crate::provision::RecentChanges;
use crate::settings::region_of;
use crate::{SqsError, SqsSettings, Timeouts, http};

/// The variables that the SDK uses without trimming them, so we refuse a line break in them. The
/// region and the keys aren't listed, because we trim those ourselves.
const UNTRIMMED_VARIABLES: [&str; 13] = [
    "AWS_PROFILE",
    "AWS_CONFIG_FILE",
    "AWS_SHARED_CREDENTIALS_FILE",
    "AWS_ENDPOINT_URL",
    "AWS_ENDPOINT_URL_SQS",
    "AWS_ENDPOINT_URL_SNS",
    "AWS_ENDPOINT_URL_STS",
    "AWS_ROLE_ARN",
    "AWS_ROLE_SESSION_NAME",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN",
];

/// The connection to SQS and SNS. Clones share it.
///
/// Receives use a separate pool of HTTP connections, so that many long polls never delay the
/// requests that delete or release messages.
#[derive(Clone)]
pub struct Sqs {
    pub(crate) receive_client: aws_sdk_sqs::Client,
    pub(crate) client: aws_sdk_sqs::Client,
    pub(crate) sns: aws_sdk_sns::Client,
    /// Finds the account of a topic that is configured by its name.
    pub(crate) sts: aws_sdk_sts::Client,
    pub(crate) timeouts: Timeouts,
    pub(crate) region: Region,
    pub(crate) clock: Arc<dyn Clock>,
    /// By URL or ARN.
    pub(crate) size_limits: Arc<SizeLimits>,
    pub(crate) recent_changes: Arc<RecentChanges>,
}

/// What all clients of one connection share.
pub(crate) struct Shared {
    pub(crate) config: SdkConfig,
    pub(crate) expiry: ExpiryWatcher,
}

impl fmt::Debug for Sqs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sqs").field("region", &self.region).finish_non_exhaustive()
    }
}

impl Sqs {
    /// Sets up the clients, without calling SQS or SNS. Settings that are `None` come from the AWS
    /// environment. If no region is configured, it asks the instance metadata service, which takes
    /// seconds to time out outside EC2.
    ///
    /// # Errors
    /// No region is configured, or a variable or the certificates are invalid.
    pub async fn connect(settings: SqsSettings, clock: Arc<dyn Clock>) -> Result<Self, SqsError> {
        check_variables(&UNTRIMMED_VARIABLES)?;
        let trust = http::load_trust_store(profile_name(&settings)).await?;
        let shared = load_config(&settings, &trust).await?;
        let region = shared.config.region().cloned().ok_or(SqsError::NoRegion)?;

        // Plain HTTP needs no certificates, and some machines have none.
        let endpoint = settings.endpoint.as_deref();
        let is_plain_http = endpoint.is_some_and(|url| url.starts_with("http://"));
        let trust = if is_plain_http { TrustStore::empty() } else { trust };
        Ok(Self {
            receive_client: sqs_client(&shared, endpoint, &trust),
            client: sqs_client(&shared, endpoint, &trust),
            sns: sns_client(&shared, endpoint, &trust),
            sts: sts_client(&shared, endpoint, &trust),
            timeouts: settings.timeouts,
            region,
            clock,
            size_limits: Arc::default(),
            recent_changes: Arc::default(),
        })
    }

    /// For the conformance suite, which makes calls that a host never makes.
    #[doc(hidden)]
    #[must_use]
    pub fn sdk_clients(&self) -> (aws_sdk_sqs::Client, aws_sdk_sns::Client) {
        (self.client.clone(), self.sns.clone())
    }

    /// The connection for a queue or topic. If its URL or ARN has a region, requests go there. The
    /// SDK would send them to the configured region.
    pub(crate) fn for_resource(&self, resource: &str) -> Self {
        let region = match region_of(resource) {
            Some(region) if region != self.region.as_ref() => Region::new(region.to_owned()),
            _ => return self.clone(),
        };
        let sqs = |client: &aws_sdk_sqs::Client| {
            let config = client.config().to_builder().region(region.clone());
            aws_sdk_sqs::Client::from_conf(config.build())
        };
        let sns = self.sns.config().to_builder().region(region.clone());
        Self {
            receive_client: sqs(&self.receive_client),
            client: sqs(&self.client),
            sns: aws_sdk_sns::Client::from_conf(sns.build()),
            region,
            ..self.clone()
        }
    }
}

/// The SDK's configuration with the host's own identity and region, from the environment alone.
pub(crate) async fn load_default_config() -> Result<Shared, SqsError> {
    let settings = SqsSettings::default();
    check_variables(&UNTRIMMED_VARIABLES)?;
    let trust = http::load_trust_store(profile_name(&settings)).await?;
    load_config(&settings, &trust).await
}

/// The profile from the configuration or the environment. We read the variables ourselves, because
/// the SDK ignores `AWS_DEFAULT_PROFILE`, which the AWS CLI supports.
fn profile_name(settings: &SqsSettings) -> Option<String> {
    let from_variables = || variable("AWS_PROFILE").or_else(|| variable("AWS_DEFAULT_PROFILE"));
    settings.profile.clone().or_else(from_variables)
}

async fn load_config(settings: &SqsSettings, trust: &TrustStore) -> Result<Shared, SqsError> {
    let from_variables = || variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION"));
    let mut loader = new_loader(settings, trust).identity_cache(IdentityCache::no_cache());
    if let Some(region) = settings.region.clone().or_else(from_variables) {
        loader = loader.region(Region::new(region));
    }
    let expiry = ExpiryWatcher::default();
    if let (Some(credentials), None) = (&settings.credentials, &settings.profile) {
        let config = loader.credentials_provider(credentials.clone()).load().await;
        return Ok(Shared { config, expiry });
    }

    let config = loader.load().await;
    let region = config.region().cloned().ok_or(SqsError::NoRegion)?;
    let (settings, trust) = (settings.clone(), trust.clone());
    let new_loader = move || credentials_loader(&settings, &trust, &region);
    let credentials = RotatingCredentials::new(expiry.clone(), new_loader).await;
    let credentials = SharedCredentialsProvider::new(credentials);
    Ok(Shared { config: config.into_builder().credentials_provider(credentials).build(), expiry })
}

/// The loader that finds the credentials. If the configuration names a profile, only that profile
/// is used. The SDK's default chain would prefer `AWS_ACCESS_KEY_ID`, and fall back to the
/// machine's role, which may be in another account.
fn credentials_loader(settings: &SqsSettings, trust: &TrustStore, region: &Region) -> ConfigLoader {
    let loader = new_loader(settings, trust).region(region.clone());
    let Some(profile) = &settings.profile else { return loader };

    let config = ProviderConfig::without_region()
        .with_region(Some(region.clone()))
        .with_http_client(http::new_client(trust.clone()));
    let provider = ProfileFileCredentialsProvider::builder().configure(&config);
    loader.credentials_provider(provider.profile_name(profile).build())
}

/// A loader for the SDK's configuration. It disables the SDK's retries, because the host's message
/// loop does its own.
fn new_loader(settings: &SqsSettings, trust: &TrustStore) -> ConfigLoader {
    let loader = aws_config::defaults(BehaviorVersion::latest())
        .http_client(http::new_client(trust.clone()))
        .retry_config(RetryConfig::disabled())
        .timeout_config(TimeoutConfig::builder().connect_timeout(settings.timeouts.connect).build())
        .stalled_stream_protection(StalledStreamProtectionConfig::disabled());
    match profile_name(settings) {
        Some(profile) => loader.profile_name(profile),
        None => loader,
    }
}

fn sqs_client(shared: &Shared, endpoint: Option<&str>, trust: &TrustStore) -> aws_sdk_sqs::Client {
    let mut builder = aws_sdk_sqs::config::Builder::from(&shared.config)
        .interceptor(shared.expiry.clone())
        .http_client(http::new_client(trust.clone()));
    if let Some(endpoint) = endpoint {
        builder = builder.endpoint_url(endpoint);
    }
    aws_sdk_sqs::Client::from_conf(builder.build())
}

fn sns_client(shared: &Shared, endpoint: Option<&str>, trust: &TrustStore) -> aws_sdk_sns::Client {
    let mut builder = aws_sdk_sns::config::Builder::from(&shared.config)
        .interceptor(shared.expiry.clone())
        .http_client(http::new_client(trust.clone()));
    if let Some(endpoint) = endpoint {
        builder = builder.endpoint_url(endpoint);
    }
    aws_sdk_sns::Client::from_conf(builder.build())
}

fn sts_client(shared: &Shared, endpoint: Option<&str>, trust: &TrustStore) -> aws_sdk_sts::Client {
    let mut builder = aws_sdk_sts::config::Builder::from(&shared.config)
        .interceptor(shared.expiry.clone())
        .http_client(http::new_client(trust.clone()));
    if let Some(endpoint) = endpoint {
        builder = builder.endpoint_url(endpoint);
    }
    aws_sdk_sts::Client::from_conf(builder.build())
}

//! Connects to SQS and SNS.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use aws_config::retry::RetryConfig;
use aws_config::timeout::TimeoutConfig;
use aws_config::{BehaviorVersion, Region, SdkConfig};
use aws_sdk_sqs::config::{Credentials, SharedHttpClient, StalledStreamProtectionConfig};
use aws_smithy_http_client::proxy::ProxyConfig;
use aws_smithy_http_client::tls::rustls_provider::CryptoMode;
use aws_smithy_http_client::tls::{Provider, TlsContext, TrustStore};
use aws_smithy_http_client::{Builder, Connector};
use pumphouse_contract::Clock;

use crate::{SqsSettings, StaticCredentials, Timeouts};

/// Why the connection could not be set up.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SqsError {
    /// No region is configured.
    #[error("sqs has no region: set its region, AWS_REGION, or a region in the profile")]
    NoRegion,
    /// The endpoint isn't an HTTP URL.
    #[error("invalid sqs endpoint {0}: it must begin with http:// or https://")]
    Endpoint(String),
}

/// Closes idle connections before a firewall or load balancer silently drops them.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// The connection to SQS and SNS in one region or at one endpoint. Clones share it.
///
/// Receives use separate connections, so that many long polls never delay a settlement.
#[derive(Clone)]
pub struct Sqs {
    pub(crate) receive_client: aws_sdk_sqs::Client,
    pub(crate) client: aws_sdk_sqs::Client,
    pub(crate) sns: aws_sdk_sns::Client,
    pub(crate) timeouts: Timeouts,
    pub(crate) region: Region,
    pub(crate) clock: Arc<dyn Clock>,
}

impl fmt::Debug for Sqs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sqs").field("region", &self.region).finish_non_exhaustive()
    }
}

impl Sqs {
    /// Takes settings that are `None` from the AWS environment. Calls neither SQS nor SNS. If no region is
    /// configured, it asks the instance metadata service, which takes seconds to time out outside EC2.
    ///
    /// # Errors
    /// No region is configured, or the endpoint isn't an HTTP URL.
    pub async fn connect(settings: SqsSettings, clock: Arc<dyn Clock>) -> Result<Self, SqsError> {
        if let Some(invalid) = settings.endpoint.as_deref().filter(|url| !is_http_url(url)) {
            return Err(SqsError::Endpoint(invalid.to_owned()));
        }
        let is_plain_http =
            settings.endpoint.as_deref().is_some_and(|url| url.starts_with("http://"));
        let shared = load_config(&settings).await;
        let region = shared.region().cloned().ok_or(SqsError::NoRegion)?;
        Ok(Self {
            receive_client: sqs_client(&shared, &settings, is_plain_http),
            client: sqs_client(&shared, &settings, is_plain_http),
            sns: sns_client(&shared, &settings, is_plain_http),
            timeouts: settings.timeouts,
            region,
            clock,
        })
    }
}

fn is_http_url(endpoint: &str) -> bool {
    ["http://", "https://"].iter().any(|scheme| {
        endpoint.strip_prefix(scheme).is_some_and(|rest| !rest.is_empty() && !rest.contains(' '))
    })
}

/// Disables the SDK's retries, because the pump retries.
async fn load_config(settings: &SqsSettings) -> SdkConfig {
    let timeouts = TimeoutConfig::builder().connect_timeout(settings.timeouts.connect).build();
    let mut loader = aws_config::defaults(BehaviorVersion::latest())
        .http_client(http_client(false))
        .retry_config(RetryConfig::disabled())
        .timeout_config(timeouts)
        .stalled_stream_protection(StalledStreamProtectionConfig::disabled());
    if let Some(region) = &settings.region {
        loader = loader.region(Region::new(region.clone()));
    }
    if let Some(credentials) = &settings.credentials {
        loader = loader.credentials_provider(to_sdk_credentials(credentials));
    }
    loader.load().await
}

fn to_sdk_credentials(credentials: &StaticCredentials) -> Credentials {
    Credentials::new(
        &credentials.access_key_id,
        &credentials.secret_access_key,
        credentials.session_token.clone(),
        None,
        "configuration",
    )
}

fn sqs_client(
    shared: &SdkConfig,
    settings: &SqsSettings,
    is_plain_http: bool,
) -> aws_sdk_sqs::Client {
    let mut builder =
        aws_sdk_sqs::config::Builder::from(shared).http_client(http_client(is_plain_http));
    if let Some(endpoint) = &settings.endpoint {
        builder = builder.endpoint_url(endpoint);
    }
    aws_sdk_sqs::Client::from_conf(builder.build())
}

fn sns_client(
    shared: &SdkConfig,
    settings: &SqsSettings,
    is_plain_http: bool,
) -> aws_sdk_sns::Client {
    let mut builder =
        aws_sdk_sns::config::Builder::from(shared).http_client(http_client(is_plain_http));
    if let Some(endpoint) = &settings.endpoint {
        builder = builder.endpoint_url(endpoint);
    }
    aws_sdk_sns::Client::from_conf(builder.build())
}

/// Each call creates a separate connection pool. Plain HTTP needs no certificates, and some machines have none.
fn http_client(is_plain_http: bool) -> SharedHttpClient {
    // The simpler `build_https` ignores `HTTPS_PROXY` and `NO_PROXY`.
    Builder::new().build_with_connector_fn(move |settings, components| {
        let mut builder = Connector::builder()
            .pool_idle_timeout(IDLE_TIMEOUT)
            .proxy_config(ProxyConfig::from_env())
            .tls_provider(Provider::Rustls(CryptoMode::Ring));
        builder.set_connector_settings(settings.cloned());
        builder.set_sleep_impl(components.and_then(|components| components.sleep_impl()));
        let trust = TlsContext::builder().with_trust_store(TrustStore::empty()).build();
        if let Some(context) = trust.ok().filter(|_| is_plain_http) {
            builder = builder.tls_context(context);
        }
        builder.build()
    })
}

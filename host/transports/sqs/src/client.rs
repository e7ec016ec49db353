use std::sync::Arc;
use std::time::Duration;

use aws_config::retry::RetryConfig;
use aws_config::timeout::TimeoutConfig;
use aws_config::{BehaviorVersion, Region, SdkConfig};
use aws_sdk_sqs::config::{Credentials, SharedHttpClient, StalledStreamProtectionConfig};
use aws_smithy_http_client::Builder;
use aws_smithy_http_client::tls::rustls_provider::CryptoMode;
use aws_smithy_http_client::tls::{Provider, TlsContext, TrustStore};
use pumphouse_contract::Clock;
use pumphouse_contract::ports::{Sink, Source};

use crate::incoming::Reading;
use crate::provision::{self, Origin};
use crate::sink::SqsSink;
use crate::source::SqsSource;
use crate::{
    ProvisionError, QueueFacts, SinkSpec, SourceSpec, SqsError, SqsSettings, StaticCredentials,
    Timeouts,
};

/// Closes idle connections before a firewall or load balancer silently drops them.
const IDLE: Duration = Duration::from_secs(30);

/// The connection to SQS and SNS in one region or at one endpoint. Clones share it.
///
/// Receives use separate connections, so that many long polls never delay a settlement.
#[derive(Debug, Clone)]
pub struct Sqs {
    pub(crate) polls: aws_sdk_sqs::Client,
    pub(crate) work: aws_sdk_sqs::Client,
    pub(crate) topics: aws_sdk_sns::Client,
    pub(crate) timeouts: Timeouts,
    pub(crate) region: Region,
    clock: SharedClock,
}

#[derive(Clone)]
struct SharedClock(Arc<dyn Clock>);

impl std::fmt::Debug for SharedClock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Clock")
    }
}

impl Sqs {
    /// Takes settings that are `None` from the AWS environment. Calls neither SQS nor SNS. If no region is
    /// configured, it asks the instance metadata service, which takes seconds if there is none.
    ///
    /// # Errors
    /// No region is configured, or the endpoint isn't an HTTP URL.
    pub async fn connect(settings: SqsSettings) -> Result<Self, SqsError> {
        if let Some(wrong) = settings.endpoint.as_deref().filter(|it| !is_address(it)) {
            return Err(SqsError::Endpoint(wrong.to_owned()));
        }
        let plain = settings.endpoint.as_deref().is_some_and(|it| it.starts_with("http://"));
        let shared = load(&settings).await;
        let region = shared.region().cloned().ok_or(SqsError::NoRegion)?;
        Ok(Self {
            polls: queues(&shared, &settings, plain),
            work: queues(&shared, &settings, plain),
            topics: topics(&shared, &settings, plain),
            timeouts: settings.timeouts,
            region,
            clock: SharedClock(settings.clock),
        })
    }

    /// Creates or checks a queue as its specification says, and opens it for reading.
    ///
    /// # Errors
    /// Lists everything that is wrong or missing. [`ProvisionError::is_retryable`] is true if SQS or SNS is
    /// unavailable.
    pub async fn source(&self, spec: SourceSpec) -> Result<Arc<dyn Source>, ProvisionError> {
        self.source_with_facts(spec).await.map(|(source, _)| source)
    }

    /// Like [`source`](Self::source), but also returns the queue's [`facts`](Self::facts), without another request.
    /// They are empty under `Assume`.
    ///
    /// # Errors
    /// The same as [`source`](Self::source).
    pub async fn source_with_facts(
        &self,
        spec: SourceSpec,
    ) -> Result<(Arc<dyn Source>, QueueFacts), ProvisionError> {
        let Origin { url, facts } = provision::source(self, &spec).await?;
        let source = SqsSource::new(self, &spec, url, Arc::clone(&self.clock.0));
        Ok((Arc::new(source), facts))
    }

    /// Creates or checks a queue as its specification says, and opens it for publishing. Under `Assume` it may be
    /// missing: each publish looks for it until it exists.
    ///
    /// # Errors
    /// Lists everything that is wrong or missing. [`ProvisionError::is_retryable`] is true if SQS is unavailable.
    pub async fn sink(&self, spec: SinkSpec) -> Result<Arc<dyn Sink>, ProvisionError> {
        let target = provision::sink(self, &spec).await?;
        Ok(Arc::new(SqsSink::new(self, spec.queue, target)))
    }

    /// Reads the queue's redrive policy and retention.
    ///
    /// # Errors
    /// The queue doesn't exist, or can't be read.
    pub async fn facts(&self, spec: &SourceSpec) -> Result<QueueFacts, ProvisionError> {
        provision::facts(self, &spec.queue).await
    }

    /// The redrive policy's `maxReceiveCount`: how often SQS delivers a message, including the first time, before it
    /// moves the message. `None` if the queue has no policy.
    ///
    /// # Errors
    /// The queue doesn't exist, or can't be read.
    pub async fn native_limit(&self, spec: &SourceSpec) -> Result<Option<u32>, ProvisionError> {
        self.facts(spec).await.map(|facts| facts.native_limit)
    }
}

impl From<&SourceSpec> for Reading {
    fn from(spec: &SourceSpec) -> Self {
        Self { envelope: spec.envelope, rejected: spec.rejected }
    }
}

fn is_address(endpoint: &str) -> bool {
    ["http://", "https://"].iter().any(|scheme| {
        endpoint.strip_prefix(scheme).is_some_and(|rest| !rest.is_empty() && !rest.contains(' '))
    })
}

/// Disables the SDK's retries, because the pump retries.
async fn load(settings: &SqsSettings) -> SdkConfig {
    let timeouts = TimeoutConfig::builder().connect_timeout(settings.timeouts.connect).build();
    let mut loader = aws_config::defaults(BehaviorVersion::latest())
        .http_client(http(false))
        .retry_config(RetryConfig::disabled())
        .timeout_config(timeouts)
        .stalled_stream_protection(StalledStreamProtectionConfig::disabled());
    if let Some(region) = &settings.region {
        loader = loader.region(Region::new(region.clone()));
    }
    if let Some(credentials) = &settings.credentials {
        loader = loader.credentials_provider(fixed(credentials));
    }
    loader.load().await
}

fn fixed(credentials: &StaticCredentials) -> Credentials {
    Credentials::new(
        &credentials.access_key_id,
        &credentials.secret_access_key,
        credentials.session_token.clone(),
        None,
        "configuration",
    )
}

fn queues(shared: &SdkConfig, settings: &SqsSettings, plain: bool) -> aws_sdk_sqs::Client {
    let mut builder = aws_sdk_sqs::config::Builder::from(shared).http_client(http(plain));
    if let Some(endpoint) = &settings.endpoint {
        builder = builder.endpoint_url(endpoint);
    }
    aws_sdk_sqs::Client::from_conf(builder.build())
}

fn topics(shared: &SdkConfig, settings: &SqsSettings, plain: bool) -> aws_sdk_sns::Client {
    let mut builder = aws_sdk_sns::config::Builder::from(shared).http_client(http(plain));
    if let Some(endpoint) = &settings.endpoint {
        builder = builder.endpoint_url(endpoint);
    }
    aws_sdk_sns::Client::from_conf(builder.build())
}

/// Each call creates a separate connection pool. Plain HTTP needs no certificates, and some machines have none.
fn http(plain: bool) -> SharedHttpClient {
    let mut builder =
        Builder::new().pool_idle_timeout(IDLE).tls_provider(Provider::Rustls(CryptoMode::Ring));
    let trust = TlsContext::builder().with_trust_store(TrustStore::empty()).build();
    if let Some(context) = trust.ok().filter(|_| plain) {
        builder = builder.tls_context(context);
    }
    builder.build_https()
}

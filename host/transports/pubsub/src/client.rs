use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use google_cloud_auth::credentials::Credentials;
use google_cloud_gax::retry_policy::{NeverRetry, RetryPolicyExt};
use google_cloud_pubsub::client::{BasePublisher, SubscriptionAdmin, TopicAdmin};
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::GetSubscriptionRequest;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::subscriber_client::SubscriberClient;
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_contract::{Clock, with_causes};
use tokio::sync::OnceCell;
use tonic::metadata::MetadataValue;
use tonic::transport::{Channel, ClientTlsConfig, Endpoint};

use pumphouse_transport::ErrorKind;

use crate::calls::{Fault, bounded};
use crate::provision::{self, Channelled};
use crate::pull::PullSource;
use crate::sink::PubsubSink;
use crate::stream::StreamSource;
use crate::{
    Mode, ProvisionError, PubsubError, PubsubSettings, SinkSpec, SourceSpec, SubscriptionFacts,
    Timeouts, credentials, name, project,
};

const GOOGLE: &str = "https://pubsub.googleapis.com";
const EMULATOR: &str = "PUBSUB_EMULATOR_HOST";

/// Pings detect dead connections.
const PING_EVERY: Duration = Duration::from_secs(20);
const PING_WAIT: Duration = Duration::from_secs(10);

/// A pull can return several messages of up to 10 MB, and tonic's default limit is 4 MiB.
const LARGEST_ANSWER: usize = 64 << 20;

/// The connection to Pub/Sub. Clones share it.
///
/// Receives use a separate connection, so that they never delay a settlement.
#[derive(Clone)]
pub struct Pubsub {
    polls: Channel,
    work: Channel,
    /// Created by the first publish, because that may ask the metadata server.
    publisher: Arc<OnceCell<BasePublisher>>,
    /// Shared by the startup checks of all subscriptions.
    pub(crate) admin: Arc<OnceCell<(TopicAdmin, SubscriptionAdmin)>>,
    pub(crate) credentials: Credentials,
    /// The project for ids without one.
    project: Option<String>,
    /// The URL of Pub/Sub.
    pub(crate) endpoint: String,
    /// The URL of Resource Manager. `None` for Google's.
    pub(crate) resource_manager: Option<String>,
    pub(crate) timeouts: Timeouts,
    pub(crate) clock: Arc<dyn Clock>,
}

impl fmt::Debug for Pubsub {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pubsub")
            .field("project", &self.project)
            .field("endpoint", &self.endpoint)
            .finish_non_exhaustive()
    }
}

impl Pubsub {
    /// Takes settings that are `None` from the environment. Doesn't call Pub/Sub. If no project is configured, it
    /// asks the metadata server, which takes up to 2 seconds if there is none.
    ///
    /// # Errors
    /// There are no credentials, or the endpoint isn't an HTTP URL.
    pub async fn connect(settings: PubsubSettings) -> Result<Self, PubsubError> {
        credentials::ensure_crypto();
        let endpoint = address(&settings);
        let plain = endpoint.starts_with("http://");
        let polls = channel(&endpoint, &settings.timeouts)?;
        let work = channel(&endpoint, &settings.timeouts)?;
        let credentials = match &settings.credentials {
            _ if plain => credentials::nobody(),
            Some(json) => credentials::of_json(json)?,
            None => credentials::of_the_environment()?,
        };
        let project = project::find(&settings, plain).await;
        let PubsubSettings { timeouts, clock, resource_manager, .. } = settings;
        Ok(Self {
            polls,
            work,
            publisher: Arc::default(),
            admin: Arc::default(),
            credentials,
            project,
            endpoint,
            resource_manager,
            timeouts,
            clock,
        })
    }

    /// Creates or checks a subscription as its specification says, and opens it for reading.
    ///
    /// # Errors
    /// Lists everything that is wrong or missing. [`ProvisionError::is_retryable`] is true if Pub/Sub is unavailable.
    pub async fn source(&self, spec: SourceSpec) -> Result<Arc<dyn Source>, ProvisionError> {
        let pubsub = self.beside(&spec.subscription)?;
        let found = provision::source(&pubsub, &spec).await?;
        Ok(match spec.mode {
            Mode::Pull => Arc::new(PullSource::new(&pubsub, &spec, found)),
            Mode::Stream => Arc::new(StreamSource::new(&pubsub, &spec, found)),
        })
    }

    /// Creates or checks a topic as its specification says, and opens it for publishing. Under `Assume` it may be
    /// missing.
    ///
    /// # Errors
    /// Lists everything that is wrong or missing. [`ProvisionError::is_retryable`] is true if Pub/Sub is unavailable.
    pub async fn sink(&self, spec: SinkSpec) -> Result<Arc<dyn Sink>, ProvisionError> {
        let pubsub = self.beside(&spec.topic)?;
        provision::sink(&pubsub, &spec).await?;
        Ok(Arc::new(PubsubSink::new(&pubsub, &spec)))
    }

    /// Reads the subscription's dead-letter policy, retention and ordering.
    ///
    /// # Errors
    /// The subscription doesn't exist, or can't be read.
    pub async fn facts(&self, spec: &SourceSpec) -> Result<SubscriptionFacts, ProvisionError> {
        let pubsub = self.beside(&spec.subscription)?;
        provision::facts(&pubsub, &pubsub.subscription(&spec.subscription)).await
    }

    /// If no project is known, uses the one in this full name for the specification's other ids.
    fn beside(&self, spelled: &str) -> Result<Self, ProvisionError> {
        let known = self.project.as_deref();
        let Some(project) = known.or_else(|| name::project(spelled)) else {
            return Err(ProvisionError::Invalid {
                resource: spelled.to_owned(),
                problems: vec![PubsubError::NoProject.to_string()],
            });
        };
        Ok(Self { project: Some(project.to_owned()), ..self.clone() })
    }

    pub(crate) fn subscription(&self, spelled: &str) -> String {
        name::subscription(self.project.as_deref().unwrap_or_default(), spelled)
    }

    pub(crate) fn topic(&self, spelled: &str) -> String {
        name::topic(self.project.as_deref().unwrap_or_default(), spelled)
    }

    /// For settlements.
    pub(crate) fn work(&self) -> SubscriberClient<Channel> {
        SubscriberClient::new(self.work.clone()).max_decoding_message_size(LARGEST_ANSWER)
    }

    /// For receives.
    pub(crate) fn polls(&self) -> SubscriberClient<Channel> {
        SubscriberClient::new(self.polls.clone()).max_decoding_message_size(LARGEST_ANSWER)
    }

    /// For publishes. Uses a separate connection, and doesn't retry.
    pub(crate) async fn publisher(&self) -> Result<BasePublisher, Fault> {
        let make = || {
            BasePublisher::builder()
                .with_endpoint(&self.endpoint)
                .with_credentials(self.credentials.clone())
                .with_retry_policy(NeverRetry.with_time_limit(self.timeouts.publish))
                .build()
        };
        let made = self.publisher.get_or_try_init(make).await;
        made.cloned().map_err(|error| Fault {
            kind: ErrorKind::Refused,
            text: with_causes(&error),
            status: None,
        })
    }

    /// The connection for other services at the same URL.
    pub(crate) fn work_channel(&self) -> Channel {
        self.work.clone()
    }

    /// Checks whether Pub/Sub is available, with a call that changes nothing. The credentials may not allow this
    /// call, but a refusal is an answer too.
    pub(crate) async fn confirm(&self, subscription: &str) -> Result<(), Fault> {
        let message = GetSubscriptionRequest { subscription: subscription.to_owned() };
        let request = self.request(message, ("subscription", subscription)).await?;
        match bounded(self.timeouts.settle, self.polls().get_subscription(request)).await {
            Ok(_) => Ok(()),
            Err(fault) => match fault.kind {
                ErrorKind::Denied | ErrorKind::Refused => Ok(()),
                _ => Err(fault),
            },
        }
    }

    /// Creates a request. Google routes it by its resource, for example `("subscription", name)`.
    pub(crate) async fn request<T>(
        &self,
        message: T,
        (field, resource): (&str, &str),
    ) -> Result<tonic::Request<T>, Fault> {
        let mut request = tonic::Request::new(message);
        let route = format!("{field}={resource}");
        if let Ok(route) = MetadataValue::try_from(route.as_str()) {
            request.metadata_mut().insert("x-goog-request-params", route);
        }
        credentials::authorise(&self.credentials, request.metadata_mut()).await?;
        Ok(request)
    }
}

/// The configured URL, the emulator's or Google's.
fn address(settings: &PubsubSettings) -> String {
    let emulator = || {
        let host = std::env::var(EMULATOR).ok().filter(|host| !host.is_empty())?;
        // Google's clients expect a host and a port, but some people add a scheme.
        Some(if host.contains("://") { host } else { format!("http://{host}") })
    };
    let given = settings.endpoint.clone().or_else(emulator).unwrap_or_else(|| GOOGLE.to_owned());
    given.trim_end_matches('/').to_owned()
}

pub(crate) fn channel(endpoint: &str, timeouts: &Timeouts) -> Result<Channel, PubsubError> {
    let wrong = || PubsubError::Endpoint(endpoint.to_owned());
    let secure = endpoint.starts_with("https://");
    if !secure && !endpoint.starts_with("http://") {
        return Err(wrong());
    }
    let mut made = Endpoint::from_shared(endpoint.to_owned())
        .map_err(|_| wrong())?
        .connect_timeout(timeouts.connect)
        .tcp_nodelay(true)
        .http2_keep_alive_interval(PING_EVERY)
        .keep_alive_timeout(PING_WAIT)
        .keep_alive_while_idle(false);
    if secure {
        made = made.tls_config(ClientTlsConfig::new().with_native_roots()).map_err(|_| wrong())?;
    }
    Ok(made.connect_lazy())
}

impl Channelled {
    /// For `Provision::Assume`, which doesn't call Pub/Sub.
    pub(crate) fn assumed(spec: &SourceSpec) -> Self {
        Self { counts: spec.native.is_some(), ack_deadline: spec.lease, exactly_once: false }
    }
}

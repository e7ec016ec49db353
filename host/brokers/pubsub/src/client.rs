//! Connects to Pub/Sub.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use google_cloud_auth::credentials::Credentials;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::publisher_client::PublisherClient;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::subscriber_client::SubscriberClient;
use pumphouse_broker_common::environment::{check_variables, variable};
use pumphouse_contract::message_memory::MessageMemory;
use pumphouse_contract::{Clock, TextError};
use tokio::sync::OnceCell;
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;

use crate::admin_clients::AdminClients;
use crate::calls::CallError;
use crate::connector::{Connector, MAX_RESPONSE_BYTES, PubsubError};
use crate::receivers::Receivers;
use crate::{ProvisionError, PubsubSettings, Timeouts, credentials, project};

const DEFAULT_ENDPOINT: &str = "https://pubsub.googleapis.com";
const EMULATOR_VARIABLE: &str = "PUBSUB_EMULATOR_HOST";

/// The environment variables that Google's library uses without trimming them. We check them first,
/// so that a stray line break gets a clear error.
pub(crate) const UNTRIMMED_VARIABLES: [&str; 3] =
    [credentials::KEY_FILE, "GOOGLE_CLOUD_QUOTA_PROJECT", "GCE_METADATA_HOST"];

/// How long an idle stream's connection may go without data from the server. By default, a gRPC
/// server treats repeated pings as abuse: it closes the connection at the fourth ping since it last
/// sent data. So after this time, a stream makes a probe, whose response resets that count.
pub(crate) const MAX_SILENCE: Duration = Duration::from_secs(20);

/// The connection to Pub/Sub. Clones share it.
///
/// It has separate gRPC channels for receiving, for publishing, and for acks and releases. So
/// receives and publishes never delay an ack or a release.
#[derive(Clone)]
pub struct Pubsub {
    pub(crate) receivers: Arc<Receivers>,
    pub(crate) channel: Channel,
    publish_channel: Channel,
    /// Google's REST clients, shared by the startup checks of all subscriptions.
    pub(crate) admin: Arc<OnceCell<AdminClients>>,
    pub(crate) credentials: Credentials,
    /// The host's memory budget for messages. Each stream derives from it how many bytes the
    /// service may push.
    pub(crate) message_memory: MessageMemory,
    /// The project of topics and subscriptions that are given only by their id.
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
    /// Sets up the connection, without calling Pub/Sub. Settings that are `None` come from the
    /// environment. If no project is configured, this asks Google's metadata server. Outside Google
    /// Cloud, that takes up to 2 seconds.
    ///
    /// # Errors
    /// There are no credentials, or the endpoint isn't an HTTP URL.
    pub async fn connect(
        settings: PubsubSettings,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, PubsubError> {
        install_crypto_provider();
        let endpoint = resolve_endpoint(&settings);
        let is_emulator = endpoint.starts_with("http://");
        let connector = Connector::new(&endpoint, &settings.timeouts)?;
        let credentials = if is_emulator {
            credentials::anonymous()
        } else {
            check_variables(&UNTRIMMED_VARIABLES)?;
            let file = settings.credentials_file.clone();
            credentials::rotating(file).await.map_err(PubsubError::Credentials)?
        };
        let project = project::find(&settings, is_emulator).await;
        let PubsubSettings { timeouts, resource_manager, .. } = settings;
        Ok(Self {
            channel: connector.open(),
            publish_channel: connector.open(),
            receivers: Arc::new(Receivers::new(connector)),
            admin: Arc::default(),
            credentials,
            message_memory: MessageMemory::default(),
            project,
            endpoint,
            resource_manager,
            timeouts,
            clock,
        })
    }

    /// The project of topics and subscriptions that are given only by their id.
    #[must_use]
    pub fn project(&self) -> Option<&str> {
        self.project.as_deref()
    }

    /// Returns a channel and an authorized request. This is for the conformance suite, which makes
    /// calls that a host never makes.
    #[doc(hidden)]
    pub async fn raw_request<T>(
        &self,
        message: T,
        route: (&str, &str),
    ) -> Result<(Channel, tonic::Request<T>), PubsubError> {
        match self.request(message, route).await {
            Ok(request) => Ok((self.channel.clone(), request)),
            Err(error) => Err(PubsubError::Credentials(TextError::new(error.text))),
        }
    }

    /// Returns a clone that has a project. If none is configured, takes the project from `name`,
    /// which must then be a full name.
    pub(crate) fn with_project(&self, name: &str) -> Result<Self, ProvisionError> {
        let known = self.project.as_deref();
        let Some(project) = known.or_else(|| project::from_name(name)) else {
            return Err(ProvisionError::invalid(name, PubsubError::NoProject.to_string()));
        };
        Ok(Self { project: Some(project.to_owned()), ..self.clone() })
    }

    pub(crate) fn subscription_name(&self, name: &str) -> String {
        project::full_name(self.project.as_deref().unwrap_or_default(), "subscriptions", name)
    }

    pub(crate) fn topic_name(&self, name: &str) -> String {
        project::full_name(self.project.as_deref().unwrap_or_default(), "topics", name)
    }

    /// The topic's id if it's in our project, otherwise its full name.
    pub(crate) fn short_topic_name(&self, full_name: &str) -> String {
        full_name.strip_prefix(&self.topic_name("")).unwrap_or(full_name).to_owned()
    }

    pub(crate) fn settle_client(&self) -> SubscriberClient<Channel> {
        SubscriberClient::new(self.channel.clone()).max_decoding_message_size(MAX_RESPONSE_BYTES)
    }

    pub(crate) fn publish_client(&self) -> PublisherClient<Channel> {
        PublisherClient::new(self.publish_channel.clone())
    }

    /// Creates a request with an access token. Google routes a request by a header that names its
    /// resource, so the second argument is a pair such as `("subscription", name)`.
    pub(crate) async fn request<T>(
        &self,
        message: T,
        (field, resource): (&str, &str),
    ) -> Result<tonic::Request<T>, CallError> {
        let mut request = tonic::Request::new(message);
        let route = format!("{field}={resource}");
        if let Ok(route) = MetadataValue::try_from(route.as_str()) {
            request.metadata_mut().insert("x-goog-request-params", route);
        }
        credentials::authorize(&self.credentials, request.metadata_mut()).await?;
        Ok(request)
    }
}

/// Google's libraries and our connections need a default crypto provider, and rustls can't choose
/// one if several are linked. Does nothing if one is installed already.
pub(crate) fn install_crypto_provider() {
    #[expect(deprecated, reason = "we keep ring; see ADR 110")]
    let _ = rustls::crypto::ring::default_provider().install_default();
}

/// The configured URL, the emulator's or Google's.
fn resolve_endpoint(settings: &PubsubSettings) -> String {
    let emulator = || {
        let host = variable(EMULATOR_VARIABLE)?;
        // Google's clients expect a host and a port, but some people add a scheme.
        Some(if host.contains("://") { host } else { format!("http://{host}") })
    };
    let endpoint =
        settings.endpoint.clone().or_else(emulator).unwrap_or_else(|| DEFAULT_ENDPOINT.to_owned());
    endpoint.trim_end_matches('/').to_owned()
}

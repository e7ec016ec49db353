//! Builds the clients with which `provision` reads and creates topics and subscriptions.

use google_cloud_auth::credentials::Credentials;
use google_cloud_gax::client_builder;
use google_cloud_gax::retry_policy::NeverRetry;
use google_cloud_pubsub::client::{SubscriptionAdmin, TopicAdmin};

/// Google's clients for administration. They use REST, and read `HTTPS_PROXY` and `NO_PROXY`.
pub(crate) struct AdminClients {
    pub(crate) topics: TopicAdmin,
    pub(crate) subscriptions: SubscriptionAdmin,
}

impl AdminClients {
    /// Disables the library's retries, because our callers retry.
    pub(crate) async fn build(
        endpoint: &str,
        credentials: &Credentials,
    ) -> Result<Self, client_builder::Error> {
        let topics = TopicAdmin::builder()
            .with_endpoint(endpoint)
            .with_credentials(credentials.clone())
            .with_retry_policy(NeverRetry);
        let subscriptions = SubscriptionAdmin::builder()
            .with_endpoint(endpoint)
            .with_credentials(credentials.clone())
            .with_retry_policy(NeverRetry);
        Ok(Self { topics: topics.build().await?, subscriptions: subscriptions.build().await? })
    }
}

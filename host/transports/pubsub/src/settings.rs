use std::fmt;
use std::sync::Arc;

use pumphouse_contract::Clock;
use pumphouse_transport::Timeouts;

/// How to reach Pub/Sub. Missing settings come from the same places as for Google's tools.
#[derive(Clone)]
pub struct PubsubSettings {
    /// The project for ids without one. By default, from `PUBSUB_PROJECT_ID`, `GOOGLE_CLOUD_PROJECT` or
    /// `GCLOUD_PROJECT`, the credentials, the metadata server, or the full name of the source or destination.
    pub project: Option<String>,
    /// The URL of Pub/Sub. By default, the emulator in `PUBSUB_EMULATOR_HOST`, or Google's. `http://` URLs are called
    /// without TLS and credentials.
    pub endpoint: Option<String>,
    /// The JSON of a credentials file. By default, Application Default Credentials.
    pub credentials: Option<String>,
    /// The URL of Resource Manager. By default, Google's. Creating a dead-letter policy needs the project's number
    /// from there.
    #[doc(hidden)]
    pub resource_manager: Option<String>,
    /// How long calls may take.
    pub timeouts: Timeouts,
    /// The clock that measures leases.
    pub clock: Arc<dyn Clock>,
}

impl PubsubSettings {
    /// Takes everything from the environment.
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self {
            project: None,
            endpoint: None,
            credentials: None,
            resource_manager: None,
            timeouts: Timeouts::default(),
            clock,
        }
    }
}

impl fmt::Debug for PubsubSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PubsubSettings")
            .field("project", &self.project)
            .field("endpoint", &self.endpoint)
            .field("timeouts", &self.timeouts)
            .finish_non_exhaustive()
    }
}

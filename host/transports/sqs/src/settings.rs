use std::fmt;
use std::sync::Arc;

use pumphouse_contract::Clock;
use pumphouse_transport::Timeouts;

/// How to reach SQS and SNS. Missing settings come from the same places as for other AWS tools: environment, profile,
/// container and instance.
#[derive(Clone)]
pub struct SqsSettings {
    /// The region. By default, from `AWS_REGION`, the profile or the instance.
    pub region: Option<String>,
    /// The URL of SQS and SNS. By default, from `AWS_ENDPOINT_URL_SQS`, `AWS_ENDPOINT_URL_SNS` or `AWS_ENDPOINT_URL`,
    /// or AWS itself.
    pub endpoint: Option<String>,
    /// Static credentials. By default, the SDK finds and refreshes them.
    pub credentials: Option<StaticCredentials>,
    /// How long calls may take.
    pub timeouts: Timeouts,
    /// The clock that measures leases.
    pub clock: Arc<dyn Clock>,
}

impl SqsSettings {
    /// Takes everything from the AWS environment.
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self {
            region: None,
            endpoint: None,
            credentials: None,
            timeouts: Timeouts::default(),
            clock,
        }
    }
}

impl fmt::Debug for SqsSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SqsSettings")
            .field("region", &self.region)
            .field("endpoint", &self.endpoint)
            .field("credentials", &self.credentials)
            .field("timeouts", &self.timeouts)
            .finish_non_exhaustive()
    }
}

/// Credentials that are never refreshed.
#[derive(Clone, PartialEq, Eq)]
pub struct StaticCredentials {
    /// The access key's id.
    pub access_key_id: String,
    /// The secret access key.
    pub secret_access_key: String,
    /// The session token of temporary credentials.
    pub session_token: Option<String>,
}

impl fmt::Debug for StaticCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StaticCredentials")
            .field("access_key_id", &self.access_key_id)
            .finish_non_exhaustive()
    }
}

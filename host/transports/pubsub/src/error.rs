/// Why the connection could not be set up.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PubsubError {
    /// An id has no project, and none is configured.
    #[error(
        "pubsub has no project: set its project, PUBSUB_PROJECT_ID or GOOGLE_CLOUD_PROJECT, or use full names"
    )]
    NoProject,
    /// The endpoint isn't an HTTP URL.
    #[error("pubsub endpoint {0} is no address: it begins with http:// or https://")]
    Endpoint(String),
    /// There are no credentials, or they are invalid.
    #[error("pubsub has no credentials: {0}")]
    Credentials(String),
}

/// Why the connection could not be set up.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SqsError {
    /// No region is configured.
    #[error("sqs has no region: set its region, AWS_REGION, or a region in the profile")]
    NoRegion,
    /// The endpoint isn't an HTTP URL.
    #[error("sqs endpoint {0} is no address: it begins with http:// or https://")]
    Endpoint(String),
}

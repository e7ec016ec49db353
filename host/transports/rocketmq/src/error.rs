/// Why the client can't connect to RocketMQ.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RocketmqError {
    /// The settings contain no name server.
    #[error("rocketmq has no name server: set name_servers to a list of host:port")]
    NoNameServer,
    /// The client can't start.
    #[error("rocketmq's client can't be started: {0}")]
    Client(String),
}

//! The brokers of this program. Each has one entry here, and a feature in `Cargo.toml`.

use std::sync::Arc;

use pumphouse_contract::ports::Sts;
use pumphouse_runtime::{EmbeddedTransport, Transports};

pub(crate) fn all() -> Transports {
    let mut transports = Transports::new();
    transports.add(EmbeddedTransport::default());
    #[cfg(feature = "sqs")]
    transports.add(pumphouse_sqs::SqsTransport::default());
    #[cfg(feature = "pubsub")]
    transports.add(pumphouse_pubsub::PubsubTransport::default());
    #[cfg(feature = "rocketmq")]
    transports.add(pumphouse_rocketmq::RocketmqTransport::default());
    transports
}

/// Assumes the handlers' AWS roles. It comes with the SDK for SQS.
pub(crate) fn sts() -> Option<Arc<dyn Sts>> {
    #[cfg(feature = "sqs")]
    return Some(Arc::new(pumphouse_sqs::StsClient::default()));
    #[cfg(not(feature = "sqs"))]
    None
}

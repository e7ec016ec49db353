//! The brokers of this program. Each has one entry here, and a feature in `Cargo.toml`.

use std::sync::Arc;

use pumphouse_contract::ports::{GoogleIam, Sts};
use pumphouse_runtime::{Brokers, EmbeddedBroker};

pub(crate) fn all() -> Brokers {
    let mut brokers = Brokers::new();
    brokers.add(EmbeddedBroker::default());
    #[cfg(feature = "sqs")]
    brokers.add(pumphouse_sqs::SqsBroker::default());
    #[cfg(feature = "pubsub")]
    brokers.add(pumphouse_pubsub::PubsubBroker::default());
    #[cfg(feature = "rocketmq")]
    brokers.add(pumphouse_rocketmq::RocketmqBroker::default());
    #[cfg(feature = "pgmq")]
    brokers.add(pumphouse_pgmq::PgmqBroker);
    #[cfg(feature = "rabbitmq")]
    brokers.add(pumphouse_rabbitmq::RabbitmqBroker::default());
    #[cfg(feature = "kafka")]
    brokers.add(pumphouse_kafka::KafkaBroker);
    #[cfg(feature = "redis")]
    brokers.add(pumphouse_redis::RedisBroker);
    brokers
}

/// The client that assumes the handlers' AWS roles. `None` without the feature `sqs`, which brings
/// in the AWS SDK.
pub(crate) fn sts() -> Option<Arc<dyn Sts>> {
    #[cfg(feature = "sqs")]
    return Some(Arc::new(pumphouse_sqs::StsClient::default()));
    #[cfg(not(feature = "sqs"))]
    None
}

/// The client that impersonates the handlers' Google service accounts. `None` without the feature
/// `pubsub`, whose crate contains it.
pub(crate) fn google_iam() -> Option<Arc<dyn GoogleIam>> {
    #[cfg(feature = "pubsub")]
    return Some(Arc::new(pumphouse_pubsub::IamClient::default()));
    #[cfg(not(feature = "pubsub"))]
    None
}

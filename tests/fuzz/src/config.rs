//! The fuzz target for the configuration parser. Any text must give either a configuration or a
//! list of errors, and both must be printable.

use std::path::Path;

use pumphouse_config::{Brokers, parse};

/// Parses any text as a configuration.
///
/// # Panics
/// If the parser refuses a text without an error, or reports a line beyond the text.
pub fn config(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    match parse(&text, Path::new("fuzzed.toml"), &brokers()) {
        Ok(loaded) => {
            assert_eq!(loaded.warnings.errors(), 0);
            let rows: Vec<_> =
                loaded.config.effective_subscriptions().iter().map(|one| one.rows()).collect();
            std::hint::black_box((rows, loaded.config.facts()));
            assert!(pumphouse_config::Config::changes(&loaded.config, &loaded.config).is_empty());
        }
        Err(found) => {
            assert!(found.errors() > 0, "refused without an error");
            let lines = text.split('\n').count();
            assert!(found.iter().all(|one| one.line <= lines + 1), "{found}");
            assert!(!found.render(false).is_empty());
        }
    }
}

fn brokers() -> Brokers {
    let mut brokers = Brokers::new();
    brokers.add(pumphouse_embedded::EmbeddedBroker::default());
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

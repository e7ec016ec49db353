//! The test servers. Most have a module here that installs and starts them. The others are defined
//! in a folder of their broker's crate (see `broker_folders`).

mod broker_folders;
mod elasticmq;
mod fauxqs;
mod firestore;
mod google;
mod kafka;
mod moto;
mod pgmq_client;
mod postgres;
mod pubsub;
mod rabbitmq;
mod rocketmq;
mod runtimes;
mod services;

pub use broker_folders::{install_from_broker_folder, servers_in_broker_folders};
pub use elasticmq::ElasticMq;
pub use fauxqs::Fauxqs;
pub use firestore::FirestoreEmulator;
pub use google::Google;
pub use kafka::{Kafka, KafkaRecord};
pub use moto::Moto;
pub use pgmq_client::run_pgmq_client;
pub use postgres::Postgres;
pub use postgres::pgbouncer::PgBouncer;
pub use pubsub::PubsubEmulator;
pub use rabbitmq::{RabbitMq, RabbitMqCluster};
pub use rocketmq::{JavaClient, JavaMessage, Received, RocketMq, Sent, Setup, TopicKind};
pub use runtimes::{install_cpython, install_node};
pub use services::{Redis, Service};

use crate::backend::ServerKind;

/// The servers that this crate's program can install and start, in addition to those in brokers'
/// folders.
pub const SERVERS: &[ServerKind] = &[
    fauxqs::KIND,
    elasticmq::KIND,
    pubsub::KIND,
    rocketmq::KIND,
    rabbitmq::KIND,
    kafka::KIND,
    postgres::KIND,
    postgres::pgbouncer::KIND,
    pgmq_client::KIND,
    moto::KIND,
    google::KIND,
    services::MYSQL_KIND,
    services::MONGODB_KIND,
    services::SMTP_KIND,
];

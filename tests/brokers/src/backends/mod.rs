//! The one place where a backend for tests is registered.
//!
//! A backend is a broker, a database or another service. Each of its servers has a module here that
//! installs and starts it. This crate's program and `cargo xtask test` know only [`BACKENDS`].

mod elasticmq;
mod fauxqs;
mod kafka;
mod moto;
mod pgmq_client;
mod postgres;
mod pubsub;
mod rabbitmq;
mod rocketmq;

pub use elasticmq::ElasticMq;
pub use fauxqs::Fauxqs;
pub use kafka::{Kafka, KafkaRecord};
pub use moto::Moto;
pub use pgmq_client::run_pgmq_client;
pub use postgres::Postgres;
pub use postgres::pgbouncer::PgBouncer;
pub use pubsub::PubsubEmulator;
pub use rabbitmq::RabbitMq;
pub use rocketmq::{JavaClient, JavaMessage, Received, RocketMq, Sent, Setup, TopicKind};

use crate::backend::{Backend, EVERY_TEST};

/// All backends.
pub const BACKENDS: &[Backend] = &[
    Backend {
        title: "the SQS servers",
        broker: Some("sqs"),
        servers: &[fauxqs::KIND, elasticmq::KIND],
        advice: "install npm, Maven and Java 17 or later",
        other_tests: &[
            ("pumphouse-test-brokers/servers", "a_server_dies"),
            ("pumphouse-e2e/cloud", "hosts::"),
            ("pumphouse-bench/quick", "deployments"),
            ("pumphouse-bench/quick", "effects"),
        ],
    },
    Backend {
        title: "the Pub/Sub emulator",
        broker: Some("pubsub"),
        servers: &[pubsub::KIND],
        advice: "install Java 17 or later, and curl; if the download fails, run \
                 `gcloud components install pubsub-emulator`",
        other_tests: &[],
    },
    Backend {
        title: "RocketMQ",
        broker: Some("rocketmq"),
        servers: &[rocketmq::KIND],
        advice: "install Maven and a JDK 17 or later",
        other_tests: &[],
    },
    Backend {
        title: "RabbitMQ",
        broker: Some("rabbitmq"),
        servers: &[rabbitmq::KIND],
        advice: "install micromamba, which gets RabbitMQ 4 from conda-forge, and Python 3.10 or \
                 later, with pip and venv",
        other_tests: &[],
    },
    Backend {
        title: "Kafka",
        broker: Some("kafka"),
        servers: &[kafka::KIND],
        advice: "install Maven and a JDK 17 or later",
        other_tests: &[("pumphouse-kafka/pumphouse_kafka", "client::ffi::")],
    },
    Backend {
        title: "PostgreSQL",
        broker: Some("pgmq"),
        servers: &[postgres::KIND],
        advice: "install PostgreSQL's server, and put its `initdb` on the search path",
        other_tests: &[
            ("pumphouse-test-store/store", EVERY_TEST),
            ("pumphouse-hostile/hostile", "sql "),
            ("pumphouse-e2e/cloud", "postgres"),
            ("pumphouse-e2e/random", "postgres"),
            ("pumphouse-e2e/embedded", "effects_sql::"),
            ("pumphouse-e2e/embedded", "postgres_queues::"),
            ("pumphouse-e2e/embedded", "sql_compiled::"),
            ("pumphouse-e2e/embedded", "traces::sql_"),
            ("pumphouse-e2e/browser", "several-hosts"),
            ("pumphouse-e2e/libraries", EVERY_TEST),
            ("pumphouse-bench/quick", EVERY_TEST),
        ],
    },
    Backend {
        title: "PgBouncer and pgmq's client",
        broker: None,
        servers: &[postgres::pgbouncer::KIND, pgmq_client::KIND],
        advice: "install PgBouncer, and Python 3.10 or later with pip",
        other_tests: &[("pumphouse-pgmq/suite", "other_programs::")],
    },
    Backend {
        title: "moto",
        broker: None,
        servers: &[moto::KIND],
        advice: "install Python 3.10 or later, with pip and venv",
        other_tests: &[("pumphouse-e2e/libraries", EVERY_TEST), ("pumphouse-sqs/suite", "roles::")],
    },
];

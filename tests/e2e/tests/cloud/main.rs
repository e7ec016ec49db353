//! Runs the binary with each broker that has a server. A proxy between the host and the broker
//! simulates faults.
//!
//! The tests in `lifecycle` run on every broker. The conformance suite tests the delivery rules.
//! For a rehearsal, see `commands/check/rehearsal.rs` in `host/cli`.
#![allow(
    missing_docs,
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod common;
mod google;
mod hosts;
#[path = "../../../../host/brokers/kafka/tests/adapters/lifecycle.rs"]
mod kafka;
mod lambda;
mod lifecycle;
#[path = "../../../../host/brokers/pgmq/tests/adapters/lifecycle.rs"]
mod pgmq;
mod plans;
mod postgres_sign_in;
#[path = "../../../../host/brokers/pubsub/tests/adapters/lifecycle.rs"]
mod pubsub;
#[path = "../../../../host/brokers/rabbitmq/tests/adapters/lifecycle.rs"]
mod rabbitmq;
#[path = "../../../../host/brokers/redis/tests/adapters/lifecycle.rs"]
mod redis;
mod rehearsal;
#[path = "../../../../host/brokers/rocketmq/tests/adapters/lifecycle.rs"]
mod rocketmq;
#[path = "../../../../host/brokers/sqs/tests/adapters/lifecycle.rs"]
mod sqs;
mod tls;
mod versions;

use lifecycle::tests_on;

fn main() -> std::process::ExitCode {
    if lifecycle::idle_time().is_some() {
        let tests: [&[_]; _] = [
            tests_on!(rocketmq::Rocketmq, idle_minutes_log_nothing_and_delay_nothing),
            tests_on!(pubsub::Pubsub, idle_minutes_log_nothing_and_delay_nothing),
            tests_on!(sqs::Sqs, idle_minutes_log_nothing_and_delay_nothing),
            tests_on!(pgmq::Pgmq, idle_minutes_log_nothing_and_delay_nothing),
            tests_on!(rabbitmq::Rabbitmq, idle_minutes_log_nothing_and_delay_nothing),
            tests_on!(kafka::Kafka, idle_minutes_log_nothing_and_delay_nothing),
            tests_on!(redis::Redis, idle_minutes_log_nothing_and_delay_nothing),
        ];
        return pumphouse_e2e::run_all(tests.len(), &tests);
    }

    // The slowest tests start first.
    pumphouse_e2e::run_all(
        8,
        &[
            google::TESTS,
            tests_on!(rocketmq::Rocketmq),
            tests_on!(pubsub::Pubsub),
            tests_on!(sqs::Sqs),
            tests_on!(redis::Redis),
            // PostgreSQL skips some lifecycle tests. Some of those are about long polls and
            // heartbeats, which it doesn't have. The others take long and show nothing new.
            tests_on!(
                pgmq::Pgmq,
                the_host_recovers_from_closed_slow_and_silent_connections,
                dead_letters_are_found_and_redriven_without_an_index,
                the_host_waits_for_an_unavailable_broker,
                validate_waits_until_the_queues_exist,
                a_rehearsal_accepts_our_own_queues_and_reports_an_outage,
                publish_works_without_a_host,
                a_tenants_test_message_reaches_its_handler,
                a_shared_source_feeds_each_tenant_separately,
                message_bodies_are_never_logged
            ),
            // The tests of RabbitMQ's crate already cover silent and idle connections.
            tests_on!(
                rabbitmq::Rabbitmq,
                a_killed_host_loses_nothing,
                dead_letters_are_found_and_redriven_without_an_index,
                the_host_waits_for_an_unavailable_broker,
                a_shutdown_releases_unfinished_messages,
                validate_waits_until_the_queues_exist,
                a_rehearsal_accepts_our_own_queues_and_reports_an_outage,
                publish_works_without_a_host,
                a_tenants_test_message_reaches_its_handler,
                a_shared_source_feeds_each_tenant_separately,
                message_bodies_are_never_logged
            ),
            // The tests of Kafka's crate already cover silent connections, and a test in `kafka.rs`
            // kills a host.
            tests_on!(
                kafka::Kafka,
                dead_letters_are_found_and_redriven_without_an_index,
                the_host_waits_for_an_unavailable_broker,
                a_shutdown_releases_unfinished_messages,
                validate_waits_until_the_queues_exist,
                a_rehearsal_accepts_our_own_queues_and_reports_an_outage,
                publish_works_without_a_host,
                a_tenants_test_message_reaches_its_handler,
                a_shared_source_feeds_each_tenant_separately,
                message_bodies_are_never_logged
            ),
            hosts::TESTS,
            plans::TESTS,
            versions::TESTS,
            rocketmq::TESTS,
            pubsub::TESTS,
            sqs::TESTS,
            pgmq::TESTS,
            rabbitmq::TESTS,
            kafka::TESTS,
            redis::TESTS,
            lambda::TESTS,
            tls::TESTS,
            postgres_sign_in::TESTS,
            rehearsal::TESTS,
        ],
    )
}

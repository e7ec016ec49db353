//! Runs the binary with the embedded broker.
#![allow(
    missing_docs,
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod access;
mod activity;
mod any_component;
mod bodies;
mod canary;
mod changes;
mod commands;
mod common;
mod components;
mod configuration;
mod consumers;
mod dead_letters;
mod deploy;
mod dev;
mod disk;
mod effects;
#[cfg(feature = "cloud")]
mod effects_sql;
mod handler_lists;
mod health;
mod jobs;
mod kill;
mod leaks;
mod logs;
mod new_project;
mod next_steps;
mod openapi;
// These need a program with SQS and PostgreSQL.
#[cfg(feature = "cloud")]
mod packages;
mod pages;
#[cfg(feature = "cloud")]
mod postgres_queues;
mod reload;
mod sandbox;
mod secrets;
mod shutdown;
mod sign_in;
mod snapshots;
#[cfg(feature = "cloud")]
mod sql_compiled;
mod status;
mod stored_logs;
mod tenant_data;
mod tenants;
mod terminal;
mod test_cases;
mod test_messages;
mod tls;
mod tokens;
// These need a program with the exporter of traces.
#[cfg(feature = "cloud")]
mod traces;
mod untrusted;
mod upgrades;
mod values;
mod versions;
mod words;

fn main() -> std::process::ExitCode {
    // `cargo xtask libraries` sets this.
    if std::env::var_os("PUMPHOUSE_ALL_LIBRARIES").is_some() {
        return pumphouse_e2e::run_all(2, &[any_component::nightly::TESTS]);
    }

    // The slowest tests start first.
    pumphouse_e2e::run_all(
        5,
        &[
            new_project::TESTS,
            any_component::TESTS,
            pages::TESTS,
            consumers::TESTS,
            leaks::TESTS,
            #[cfg(feature = "cloud")]
            sql_compiled::TESTS,
            versions::TESTS,
            dev::TESTS,
            next_steps::TESTS,
            canary::TESTS,
            access::TESTS,
            activity::TESTS,
            bodies::TESTS,
            changes::TESTS,
            commands::TESTS,
            components::TESTS,
            configuration::TESTS,
            dead_letters::TESTS,
            deploy::TESTS,
            disk::TESTS,
            effects::TESTS,
            #[cfg(feature = "cloud")]
            effects_sql::TESTS,
            #[cfg(feature = "cloud")]
            postgres_queues::TESTS,
            handler_lists::TESTS,
            health::TESTS,
            jobs::TESTS,
            kill::TESTS,
            logs::TESTS,
            openapi::TESTS,
            #[cfg(feature = "cloud")]
            packages::TESTS,
            reload::TESTS,
            sandbox::TESTS,
            secrets::TESTS,
            shutdown::TESTS,
            sign_in::TESTS,
            status::TESTS,
            stored_logs::TESTS,
            tenant_data::TESTS,
            tenants::TESTS,
            tls::TESTS,
            tokens::TESTS,
            #[cfg(feature = "cloud")]
            traces::TESTS,
            test_cases::TESTS,
            test_messages::TESTS,
            untrusted::TESTS,
            upgrades::TESTS,
            #[cfg(feature = "cloud")]
            upgrades::shared::TESTS,
            values::TESTS,
            words::TESTS,
        ],
    )
}

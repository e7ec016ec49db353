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
mod canary;
mod commands;
mod common;
mod components;
mod configuration;
mod dead_letters;
mod deploy;
mod disk;
mod kill;
mod logs;
mod new_project;
mod openapi;
mod reload;
mod sandbox;
mod secrets;
mod session;
mod shutdown;
mod soak;
mod status;
mod tenants;
mod versions;

fn main() -> std::process::ExitCode {
    // The slowest tests start first.
    pumphouse_e2e::run_all(
        5,
        &[
            new_project::TESTS,
            soak::TESTS,
            versions::TESTS,
            canary::TESTS,
            access::TESTS,
            commands::TESTS,
            components::TESTS,
            configuration::TESTS,
            dead_letters::TESTS,
            deploy::TESTS,
            disk::TESTS,
            kill::TESTS,
            logs::TESTS,
            openapi::TESTS,
            reload::TESTS,
            sandbox::TESTS,
            secrets::TESTS,
            session::TESTS,
            shutdown::TESTS,
            status::TESTS,
            tenants::TESTS,
        ],
    )
}

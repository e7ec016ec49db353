//! Runs the binary with the embedded broker. Needs only Rust.
#![allow(
    missing_docs,
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod access;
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

fn main() -> std::process::ExitCode {
    pumphouse_e2e::run_all(
        5,
        &[
            access::TESTS,
            commands::TESTS,
            components::TESTS,
            configuration::TESTS,
            dead_letters::TESTS,
            deploy::TESTS,
            disk::TESTS,
            kill::TESTS,
            logs::TESTS,
            new_project::TESTS,
            openapi::TESTS,
            reload::TESTS,
            sandbox::TESTS,
            secrets::TESTS,
            session::TESTS,
            shutdown::TESTS,
            soak::TESTS,
            status::TESTS,
            tenants::TESTS,
        ],
    )
}

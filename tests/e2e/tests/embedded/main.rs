//! Runs the binary with the embedded broker. Modules with `feature = "cloud"` need the full build
//! of the binary, which adds the other brokers, PostgreSQL and the exporter of traces.
#![allow(
    missing_docs,
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod admin_api;
mod dead_letters;
mod deploy;
mod develop;
mod guides;
mod operate;
mod support;
mod tenants;
mod watch;

fn main() -> std::process::ExitCode {
    // `cargo xtask libraries` sets this.
    if std::env::var_os("PUMPHOUSE_ALL_LIBRARIES").is_some() {
        return pumphouse_e2e::run_all(2, &[guides::any_component::nightly::TESTS]);
    }

    // The slowest tests start first.
    pumphouse_e2e::run_all(
        5,
        &[
            develop::new_project::TESTS,
            guides::any_component::TESTS,
            guides::pages::TESTS,
            #[cfg(feature = "cloud")]
            guides::batches::TESTS,
            #[cfg(feature = "cloud")]
            guides::switch_over::TESTS,
            guides::consumers::TESTS,
            guides::customers::TESTS,
            guides::background_work::TESTS,
            #[cfg(feature = "cloud")]
            guides::scheduled_work::TESTS,
            operate::leaks::TESTS,
            #[cfg(feature = "cloud")]
            develop::sql_compiled::TESTS,
            deploy::versions::TESTS,
            develop::dev::TESTS,
            develop::next_steps::TESTS,
            develop::real_effects::TESTS,
            deploy::canary::TESTS,
            admin_api::access::TESTS,
            watch::activity::TESTS,
            admin_api::bodies::TESTS,
            deploy::batches::TESTS,
            deploy::changes::TESTS,
            operate::commands::TESTS,
            deploy::components::TESTS,
            operate::concurrency::TESTS,
            operate::configuration::TESTS,
            dead_letters::redrive::TESTS,
            dead_letters::search::TESTS,
            dead_letters::store_queues::TESTS,
            deploy::files::TESTS,
            operate::disk::TESTS,
            develop::effects::TESTS,
            #[cfg(feature = "cloud")]
            develop::effects_sql::TESTS,
            #[cfg(feature = "cloud")]
            guides::postgres_queues::TESTS,
            operate::handler_lists::TESTS,
            watch::health::TESTS,
            dead_letters::jobs::TESTS,
            operate::kill::TESTS,
            watch::logs::TESTS,
            admin_api::openapi::TESTS,
            #[cfg(feature = "cloud")]
            guides::packages::TESTS,
            operate::reload::TESTS,
            tenants::sandbox::TESTS,
            deploy::secrets::TESTS,
            operate::shutdown::TESTS,
            admin_api::sign_in::TESTS,
            watch::status::TESTS,
            watch::stored_logs::TESTS,
            tenants::data::TESTS,
            tenants::limits::TESTS,
            admin_api::tls::TESTS,
            tenants::tokens::TESTS,
            tenants::plans::TESTS,
            tenants::hostile::TESTS,
            tenants::usage::TESTS,
            #[cfg(feature = "cloud")]
            watch::traces::TESTS,
            develop::test_cases::TESTS,
            tenants::test_messages::TESTS,
            operate::text::TESTS,
            develop::untrusted::TESTS,
            operate::upgrades::TESTS,
            #[cfg(feature = "cloud")]
            operate::upgrades::shared::TESTS,
            deploy::values::TESTS,
            guides::words::TESTS,
        ],
    )
}

//! Tests against three emulators of AWS services: fauxqs, ElasticMQ and moto. The delivery rules
//! are tested in the conformance suite.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "tests"
)]

#[macro_use]
mod common;
#[path = "../../../common/tests/decisions/mod.rs"]
mod decisions;
mod delivering;
mod environment;
mod faults;
#[path = "../fixture/mod.rs"]
mod fixture;
mod handlers;
mod provisioning;
mod publishing;
mod roles;
mod settings;
mod sign_ins;
mod topics;

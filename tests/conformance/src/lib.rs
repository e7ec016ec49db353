//! Tests whether a broker follows the delivery rules of `docs/how-it-works/rules.md`.
//!
//! Implement [`Backend`] for your broker, describe it with a [`Configuration`], and run the
//! [`Suite`] in a test with `harness = false`:
//!
//! ```no_run
//! use pumphouse_conformance::{Backend, Configuration, Suite, run_if_worker};
//!
//! # async fn connect() -> anyhow::Result<Box<dyn Backend>> { unimplemented!() }
//! fn main() -> anyhow::Result<std::process::ExitCode> {
//!     if let Some(code) = run_if_worker() {
//!         return Ok(code);
//!     }
//!     let mut suite = Suite::new();
//!     suite.add(Configuration::new("my broker"), connect);
//!     Ok(suite.run()?.exit_code())
//! }
//! ```
//!
//! `tests/own_broker` is a complete example. A broker in this repository calls [`run_with_table`]
//! instead of [`Suite::run`], as `host/brokers/redis/tests/adapters/conformance.rs` does.
//!
//! A *case* tests one statement of a rule. It starts a real host from a configuration text, with
//! your broker and a WebAssembly handler. On Linux, the handler must run in a confined worker
//! process.
//!
//! Each case runs on each [`Configuration`] and server, in both modes of [`Dispatch`]: with
//! sequential calls, and with concurrent calls. One such run is a *trial*, and is named
//! `rule/configuration/dispatch[/server]`, such as `C-4/SQS FIFO/sequential/elasticmq`.
//!
//! A trial runs once more if its broker stalled and its only failure is a delivery count that is
//! too high. The run then ends with a line that starts with `retried: `.
//!
//! The cases also use words that other crates explain: copy, original and budget (`lib.rs` and
//! `Budget` in `host/contract`), native (`NativePolicy` in `host/brokers/common`), and entry
//! (`host/dead-letters`).

mod allocations;
mod backend;
mod cases;
mod cloud;
mod configuration;
mod faulty_broker;
mod fixture;
mod host;
mod logs;
mod operator;
mod options;
mod recorder;
mod results;
mod retry;
mod shared;
mod stalls;
mod suite;
mod table;
mod workers;
mod wrappers;

pub use allocations::count as count_allocations;
pub use async_trait::async_trait;
pub use backend::{
    Backend, Fault, Operations, QueueNames, QueueOptions, QueueSettings, RawMessage, Role, Sample,
};
pub use cloud::{CloudRun, Resources};
pub use configuration::{Configuration, DeliveryLimit, Dispatch};
pub use results::{Mark, Results};
pub use suite::Suite;
pub use table::{is_selected, run_with_table};
pub use workers::run_if_worker;

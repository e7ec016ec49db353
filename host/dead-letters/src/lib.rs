//! Lists, redrives and discards dead letters. Codes such as D-1 in this crate refer to the rules in
//! `docs/how-it-works/rules.md`.
//!
//! In this crate, a destination is always one with dead letters. Lists come from the index, which
//! has an entry for each dead letter that a host saw. `Entry` and `EntryState` in
//! `pumphouse_store::dead_letters` describe an entry, and say when it is resolved or missing.
//!
//! A job that only refreshes the index is a *scan*. The command `export` runs a scan, and then
//! prints the index. A job works in passes: see `Pass` in `pass/mod.rs`.
//!
//! ```
//! use std::time::Duration;
//!
//! use pumphouse_store::dead_letters::{DeadLetters, Filter, JobRequest, Operation, Redrive};
//! use pumphouse_contract::store::StoreError;
//! use pumphouse_dead_letters::DeadLetterService;
//!
//! /// Redrives the dead letters of `billing`, and prints their results.
//! async fn redrive(service: &DeadLetterService) -> Result<(), StoreError> {
//!     let request = JobRequest {
//!         operation: Operation::Redrive(Redrive::default()),
//!         filter: Filter { subscription: Some("billing".into()), ..Filter::default() },
//!         dry_run: false,
//!         started_by: "alice".into(),
//!         token: None,
//!     };
//!     let Some(job) = service.start(request).await? else { return Ok(()) };
//!
//!     let mut seen = 0;
//!     while let Some(status) = service.wait(&job, seen, Duration::from_secs(1)).await? {
//!         for report in &status.results {
//!             println!("{} {}", report.id, report.result.label());
//!         }
//!         if status.done {
//!             break;
//!         }
//!         seen = status.next;
//!     }
//!     Ok(())
//! }
//! ```
//!
//! # The way of a redrive
//!
//! 1. `service.rs` starts a job. `job.rs` has its rate and its audit log, and `progress.rs` its
//!    results. `job_registry.rs` limits the jobs, and `access.rs` stops one if its API token is
//!    revoked.
//! 2. `plan.rs` chooses the destinations, and `selection.rs` says which dead letters are meant.
//! 3. `pass/mod.rs` searches a destination by receiving, because brokers can't look up a message.
//! 4. `pass/checklist.rs` decides what happens to each dead letter, and when. It does no I/O.
//! 5. `redrive.rs` checks where a dead letter belongs, and calls the handler or publishes it.
//! 6. The pass records it as resolved in the index, removes it, and reports its result.
//! 7. At the end, the pass releases the other messages.
//!
//! A discard skips step 5. A scan redrives and discards nothing. Like every job, it updates the
//! index, and removes the dead letters that an earlier job has resolved but failed to remove.
//!
//! `lock.rs` keeps two passes from reading the same destination. If hosts share their store,
//! `sharing.rs` lets any host answer requests about another host's jobs.
//!
//! [`IndexingSink`] adds the host's own rejections to the index, and `query.rs` answers summaries
//! and lists, with `search.rs` for words in the messages. The crate learns about brokers and
//! subscriptions only through a [`Catalog`].
//!
//! Imports point one way: from `service.rs` to `plan.rs` and `pass/`, from there to `redrive.rs`,
//! and on to `job.rs`, `context.rs` and `catalog.rs`.

mod access;
mod catalog;
mod context;
mod depth;
mod job;
mod job_registry;
mod lock;
mod overflow;
mod owner;
mod pass;
mod plan;
mod progress;
mod query;
mod redrive;
mod search;
mod selection;
mod service;
mod sharing;
mod sink;

pub use catalog::{Catalog, DestinationInfo, Publishing, Target};
pub use depth::IndexedDepths;
pub use service::DeadLetterService;
pub use sink::IndexingSink;

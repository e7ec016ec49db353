//! The message pump: receives the messages of a subscription, calls its handlers, and settles them.
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use pumphouse_pump::{Pump, Subscription};
//!
//! async fn serve(subscription: Subscription, shutdown: impl Future<Output = ()>) {
//!     let pump = Pump::start(subscription);
//!     shutdown.await;
//!
//!     let stopped = pump.stop(Duration::from_secs(30)).await;
//!     assert!(stopped.clean, "some messages will be delivered again");
//! }
//! ```
//!
//! # The path of a message
//!
//! 1. `run` in `pump.rs` reserves capacity and receives.
//! 2. `process/mod.rs` owns the delivery. It puts the lease into the [`LeaseTable`], keeps the order
//!    of keys, asks the bindings, and settles.
//! 3. `handle` in `binding/mod.rs` skips duplicates, calls the handler and decides.
//!
//! On the way back, a result has three forms:
//!
//! 1. A `CallEnd` has the handler's outcome or fault, and says how the commit and the publishing
//!    went. From it, `repeat_after` in `binding/repeat.rs` says whether the handler is called again
//!    within this delivery.
//! 2. If not, `binding/decisions.rs` makes it a `Decision`: ack, release or reject. Usually that
//!    follows from the subscription's retry policy, by `decide` in `pumphouse-contract`.
//! 3. That becomes the `Action` for the broker: remove the message, or release it.
//!
//! # Words
//!
//! This crate uses the words of `docs/reference/glossary.md`, `ARCHITECTURE.md` and
//! `pumphouse-contract`. Numbers such as C-18 are the rules in `docs/how-it-works/rules.md`.
//!
//! Each of its own words is defined in one place:
//!
//! - attempt: `Attempt` in `binding/attempt.rs`
//! - repeat: `binding/repeat.rs`
//! - slot: `Slot` in `limits/mod.rs`
//! - lane: `Lanes` in `lanes.rs`
//! - recall: `Recall` in `waiter.rs`
//! - retire, drain and abort, as the steps of a stop: [`Pump`]
//! - suspect: [`CrashGuard`]
//! - a lease's reserve: [`LeaseSettings`]
//! - linger: `linger.rs`
//! - an outgoing message's identity: `outbox/mod.rs`
//!
//! # Layers
//!
//! From the top down. There are no import cycles between files.
//!
//! - `pump`, `handover`, `status`: starting, stopping and watching a pump.
//! - `receive`, `process`, `redrive`: the three activities, which share `router` and `context`.
//! - `binding`: calls and decisions.
//! - `record`, `waiter`, `incoming`: a message's reports, its waits, and its count and age.
//! - `leases`, `lanes`, `limits`, `verdict` and the rest: mechanisms that call none of the above,
//!   except for the log and the counters in `record`.

mod binding;
mod carryover;
mod clock;
mod context;
mod effects;
mod handover;
mod health;
mod incoming;
mod lanes;
mod leases;
mod limits;
mod linger;
mod outbox;
mod process;
mod progress;
mod pump;
mod receive;
mod record;
mod redrive;
mod retry_window;
mod router;
mod settings;
mod signals;
mod status;
mod verdict;
mod waiter;

pub use binding::undone_commit::may_repeat_write;
pub use clock::SystemClock;
pub use effects::CallEffects;
pub use effects::pending::PendingMessages;
pub use effects::transaction::{OpenTransaction, TransactionEnd};
pub use handover::Handover;
pub use leases::{LeaseSettings, LeaseTable, LeasedDelivery, Unsettled};
pub use limits::rate::{CallPermit, RateLimiter};
pub use limits::shared::SharedLimit;
pub use limits::spare::SpareCalls;
pub use outbox::{AddressedMessage, CallOutbox, NamedSinks};
pub use pump::{Pump, Stopped};
pub use record::tail::Tail;
pub use redrive::{Recipients, RedriveError};
pub use settings::{
    BindingSettings, CrashGuard, Deduplicate, DeduplicationKey, EffectGrants, Routing, Settings,
    Sinks, Subscription,
};

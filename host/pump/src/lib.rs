//! The message pump: receives the messages of a subscription, calls its handlers, and settles them
//! (removes or releases them).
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
//! On the way, the handler's *outcome* (ack, defer, reject) or fault becomes the binding's
//! *decision*, which applies the retry policy. That becomes the *action* for the broker: remove the
//! message, or *release* it so that it is delivered again.
//!
//! # Words
//!
//! These add to `docs/reference/glossary.md`. Numbers such as C-18 are the rules in
//! `docs/how-it-works/rules.md`.
//!
//! - A **binding** is one handler of a subscription, with its limits and grants.
//! - An **attempt** is the work of one binding on one delivery. It can repeat its call.
//! - A **batch** is the messages that share a call. A message that shares none runs **alone**.
//! - A **slot** is the set of permits that a message has, one for each concurrency limit. While the
//!   message waits, it frees the permits that other subscriptions also use, such as the tenant's.
//! - A **lane** is the queue of the messages with the same ordering key or deduplication key.
//! - A handler can ask its subscription to start no calls for a while. That is a **hold**.
//! - When a lease is lost or the pump stops, the pump **recalls** the message: it cancels the
//!   binding's work, and releases the message.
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
mod router;
mod settings;
mod signals;
mod status;
mod verdict;
mod waiter;
mod window;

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

//! The message pump: receives the messages of a subscription, calls its handlers, and settles them
//! (acknowledges or releases them).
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
//! The pump owns the message: it receives it, keeps its order and its lease, and settles it. Start
//! at `run` in `pump.rs`, the loop. `process` in `process.rs` handles a single message.
//!
//! A binding owns the call: the handler, its limits and its policy. Start at `handle` in
//! `binding/mod.rs`. The pure functions [`admit`](pumphouse_contract::admit()) and
//! [`decide`](pumphouse_contract::decide()) make its decisions. A subscription has one binding for
//! each of its handlers, and `router.rs` chooses those that get a message.

mod activity;
mod binding;
mod capacity;
mod carryover;
mod clock;
mod context;
mod effects;
mod handover;
mod health;
mod hold;
mod lanes;
mod leases;
mod limits;
mod log;
mod outbox;
mod outcomes;
mod pause;
mod process;
mod progress;
mod pump;
mod rate_limiter;
mod received;
mod receiver;
mod receives;
mod redrive;
mod reject;
mod router;
mod schedule;
mod settings;
mod settle;
mod shared_limit;
mod spans;
mod stall;
mod status;
mod tail;
mod window;

pub use binding::commit_within;
pub use clock::SystemClock;
pub use effects::CallEffects;
pub use effects::pending::PendingMessages;
pub use effects::transaction::{OpenTransaction, TransactionEnd};
pub use handover::Handover;
pub use leases::{LeaseSettings, LeaseTable, LeasedDelivery, Unsettled};
pub use outbox::{AddressedMessage, CallOutbox, NamedSinks, is_host_metadata};
pub use pump::{Pump, Stopped};
pub use rate_limiter::{CallPermit, RateLimiter};
pub use redrive::{Recipients, RedriveError};
pub use settings::{
    BindingSettings, CrashGuard, Deduplicate, DeduplicationKey, EffectGrants, Routing, Settings,
    Sinks, Subscription,
};
pub use shared_limit::SharedLimit;
pub use tail::Tail;

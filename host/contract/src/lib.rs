//! The delivery contract: the rules that every broker, pump and handler of Pumphouse follows.
//!
//! This crate knows no broker, no WebAssembly and no async runtime. The pure functions [`admit`]
//! and [`decide()`] decide what happens to a message. The [`ports`] are the traits that connect a
//! pump to everything else.
//!
//! Each of these layers imports only from those below it:
//!
//! 1. [`ports`] has the traits.
//! 2. The rules are in `decide`, `copy`, `hold`, `canary` and `findings`.
//! 3. Their plain data is in `message`, `lease`, `outcome`, `policy`, `count` and `time`.
//!
//! The other modules have types that several crates share. They are here so that those crates
//! needn't depend on each other.
//!
//! Most words are in `docs/reference/glossary.md` and `ARCHITECTURE.md`. In addition, a dead letter
//! is also called a *copy*, and the message that was rejected is its *original*. Other words are
//! defined at their types: [`Count`], [`Budget`], [`RejectionMetadata`], and `Sink`, `Outbox`,
//! `Depth` and `Settlement` in [`ports`].
//!
//! # Example
//!
//! With `max_deliveries = 3`, a deferred message is retried twice and then rejected:
//!
//! ```
//! use std::time::Duration;
//!
//! use pumphouse_contract::{
//!     Budget, Count, Decision, DeliveryInfo, JitterSample, Outcome, Policy, decide,
//! };
//!
//! let policy = Policy { budget: Budget::Deliveries(3), ..Policy::default() };
//! let deferred = Ok(Outcome::Defer(None));
//! let jitter = JitterSample::new(0.5);
//!
//! let first = DeliveryInfo {
//!     count: Count(0),
//!     count_advances: true,
//!     is_dead_letter: false,
//!     age: None,
//!     max_delay: Duration::from_hours(12),
//!     expires_in: None,
//! };
//! assert!(matches!(decide(&deferred, &first, &policy, jitter), Decision::Release { .. }));
//!
//! let third = DeliveryInfo { count: Count(2), ..first };
//! assert!(matches!(decide(&deferred, &third, &policy, jitter), Decision::Reject(..)));
//! ```

pub mod activity;
pub mod batch;
pub mod canary;
mod capabilities;
pub mod concurrency;
pub mod copy;
pub mod count;
mod dead_letter_result;
pub mod decide;
mod diagnosis;
mod diagnosis_header;
pub mod effective_limits;
mod error;
pub mod event_source;
pub mod findings;
mod future;
pub mod header_names;
pub mod health;
pub mod hold;
pub mod host_headers;
pub mod http_rule;
pub mod isolation;
pub mod lambda;
pub mod lease;
pub mod message;
pub mod message_memory;
pub mod metering;
pub mod names;
pub mod network;
pub mod ordering_key;
pub mod outcome;
pub mod policy;
pub mod ports;
pub mod retention;
pub mod routing;
pub mod scopes;
pub mod settings;
pub mod store;
pub mod tcp_rule;
pub mod text;
pub mod time;
pub mod trace;
pub mod usage;

pub use batch::BatchReport;
pub use copy::{Outgoing, RejectionMetadata, RejectionOrigin, to_dead_letter};
pub use count::{BrokerCount, Count};
pub use dead_letter_result::DeadLetterResult;
pub use decide::{
    Admission, Decision, DeliveryInfo, RejectionCause, admit, decide, estimate_age, full_backoff,
    short_backoff,
};
pub use diagnosis::Diagnosis;
pub use error::{TextError, with_causes};
pub use findings::{Address, Finding, Rule, Severity, SubscriptionInfo, review};
pub use lease::{Lease, LeaseBudget};
pub use message::{Delivery, HeaderValue, Headers, Message, Receipt, is_content_type};
pub use outcome::{
    CallReport, CallUsage, Fault, FaultKind, MissingGrant, Outcome, Reason, Rejection,
};
pub use policy::{
    Backoff, Budget, Destination, Destinations, Jitter, JitterSample, OnFault, Policy,
};
pub use time::{Clock, Mono, Timestamp};
pub use trace::TraceContext;
pub use usage::{HandlerUsage, TenantStatus, Usage};

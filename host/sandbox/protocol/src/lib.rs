//! The protocol between the supervisor and a worker. This crate depends on neither.
//!
//! They share one Unix socket. The supervisor sends a [`Setup`] and then [`Command`]s, some with a
//! file. The worker sends [`Event`]s: **`events.rs` lists all that a worker may ask for.** A worker
//! trusts the supervisor, and the supervisor trusts nothing in an event.
//!
//! A compiler is a similar process that compiles one component. It has a simpler protocol, in
//! [`compile`]. It can ask for nothing.

mod bounded;
pub mod bundle;
mod commands;
pub mod common;
pub mod compile;
mod events;
mod frame;
mod linked;
pub mod network;
mod profile;
mod spec;

pub use bounded::Bounded;
pub use commands::{
    CallData, Command, EXIT_NO_THREADS, IdentityData, InvocationData, MAX_LAST_CALL_TIME,
    MAX_START_DELAY, Object, Purpose, Reply, Setup, TENANT_ARGUMENT, VersionData,
};
pub use events::{
    Answer, Event, FaultData, Lines, LoadError, LogEntry, LogLevel, MAX_EVENT_BYTES,
    MAX_LINE_BYTES, MAX_RESULT_BYTES, MAX_TAIL_LINE_BYTES, Publication, Request, SpanOperation,
    SpanResult, decode_event,
};
pub use frame::{Id, encode, read_frame};
pub use linked::LinkedWorker;
pub use profile::{
    LAST_CALL_EXPORT, LOAD_EXPORT, MAX_LIMITS, PAGE_BYTES, PoolSizes, Profile, ProfileLimits,
    check_initial_memory,
};
pub use spec::{MIN_SECRET_BYTES, VersionGrants, VersionSpec, can_be_variable};

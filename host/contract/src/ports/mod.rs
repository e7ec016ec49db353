//! The traits that connect the crates.
//!
//! A pump receives from a [`Source`], calls a [`Handler`], and publishes dead letters to a
//! [`Sink`]. It remembers handled messages in a [`KeyStore`], and reports events to an
//! [`Observer`]. During a call, the handler adds messages to an [`Outbox`] and runs statements in a
//! [`Transaction`] of its [`Database`]. The sandbox gets a handler's AWS keys from an [`Sts`], and
//! its Google tokens from a [`GoogleIam`]. A [`Tracer`] records all of that as spans.
//!
//! The admin API reaches a running host through [`Subscriptions`], [`Handlers`], [`Tenants`],
//! [`Queues`], [`Deliveries`] and [`EffectiveLimits`].

mod admin;
mod aws;
mod database;
mod google;
mod handler;
mod observer;
mod sink;
mod source;
mod tracer;
mod unsent;

pub use self::admin::*;
pub use self::aws::*;
pub use self::database::*;
pub use self::google::*;
pub use self::handler::*;
pub use self::observer::*;
pub use self::sink::*;
pub use self::source::*;
pub use self::tracer::*;
pub use self::unsent::*;
pub use crate::activity::{Activity, Deliveries, UnreadQueue};
pub use crate::capabilities::{Capabilities, Counter, Ordering};
pub use crate::effective_limits::{
    EffectiveConcurrency, EffectiveHandler, EffectiveLimits, EffectiveTenant,
};
pub use crate::future::BoxFuture;
pub use crate::store::{KeyStore, StoreError};
pub use crate::usage::{TenantStatus, Tenants};

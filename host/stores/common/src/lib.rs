//! The store: what a host remembers, apart from the messages at its brokers.
//!
//! A single host keeps it in SQLite. Several hosts share it in PostgreSQL, and coordinate only
//! through it. All times come from the store's clock, except the days of [`usage`].
//!
//! This crate has the traits that both stores implement, and their records. [`Store`] lists the
//! parts. Each part has a module here, except `keys` and `binding_states`. Their traits are in
//! `pumphouse-contract`, because the code that delivers messages needs them. The modules don't use
//! each other, except that [`cluster`] hands out the parts that only a shared store has.
//! [`migrations`] converts the records of older releases.
//!
//! A part's module defines its words: [`dead_letters`] has entries and shares, [`versions`] a
//! handler's history, [`tenants`] suspensions and resets, and [`timeline`] series.

pub mod backlogs;
pub mod bookmarks;
pub mod cluster;
pub mod dead_letters;
pub mod envelope;
pub mod logs;
pub mod migrations;
pub mod pauses;
pub mod queues;
pub mod secrets;
pub mod signups;
pub mod tenants;
pub mod timeline;
pub mod tokens;
pub mod unsent;
pub mod usage;
pub mod versions;

use std::sync::Arc;

use pumphouse_contract::routing::BindingStates;
use pumphouse_contract::scopes::Scopes;
use pumphouse_contract::store::KeyStore;

use crate::backlogs::Backlogs;
use crate::bookmarks::Bookmarks;
use crate::cluster::Cluster;
use crate::dead_letters::Index;
use crate::logs::Logs;
use crate::pauses::Pauses;
use crate::queues::StoreQueues;
use crate::secrets::Secrets;
use crate::signups::Signups;
use crate::tenants::TenantRecords;
use crate::timeline::Timeline;
use crate::tokens::Tokens;
use crate::usage::DailyUsage;
use crate::versions::Versions;

/// The parts of a store.
#[derive(Clone)]
pub struct Store {
    /// Locks, marks, and the calls that a crash has interrupted.
    pub keys: Arc<dyn KeyStore>,
    /// For each message that several handlers get: which handlers are done with it, and when the
    /// others get it again.
    pub binding_states: Arc<dyn BindingStates>,
    /// Which subscription uses which scope of the marks in `keys`.
    pub scopes: Arc<dyn Scopes>,
    /// The index of dead letters.
    pub dead_letters: Arc<dyn Index>,
    /// The dead letters of subscriptions that name no destination.
    pub queues: Arc<dyn StoreQueues>,
    /// The positions of consumer groups.
    pub bookmarks: Arc<dyn Bookmarks>,
    /// The paused subscriptions.
    pub pauses: Arc<dyn Pauses>,
    /// The tokens of tenants.
    pub tokens: Arc<dyn Tokens>,
    /// Which tenants are suspended, and which were reset.
    pub tenants: Arc<dyn TenantRecords>,
    /// The tenants on plans.
    pub signups: Arc<dyn Signups>,
    /// The messages that wait for them.
    pub backlogs: Arc<dyn Backlogs>,
    /// The secrets that tenants have set.
    pub secrets: Arc<dyn Secrets>,
    /// The last log lines of each handler.
    pub logs: Arc<dyn Logs>,
    /// The outcomes and queue lengths of the last hour, minute by minute, for charts.
    pub timeline: Arc<dyn Timeline>,
    /// What the tenants have used, day by day.
    pub usage: Arc<dyn DailyUsage>,
    /// The versions that tenants have uploaded, and the settings that they have set.
    pub versions: Arc<dyn Versions>,
    /// The other hosts. `None` if the store can't be shared.
    pub cluster: Option<Arc<dyn Cluster>>,
}

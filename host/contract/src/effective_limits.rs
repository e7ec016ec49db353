//! The limits and grants that are in force for tenants and handlers, for the admin API and `check`.
//!
//! Grants appear by name only. Their values may be secret.

use std::collections::BTreeMap;
use std::fmt;

/// A limit: its key below `limits`, and its value in the configuration's syntax.
pub type Limit = (&'static str, String);

/// The width of the column with the names.
const COLUMN: usize = 21;

/// The limits of a tenant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EffectiveTenant {
    /// The tenant's name.
    pub name: String,
    /// The number of its handlers.
    pub handlers: usize,
    /// The limits for all its handlers together.
    pub limits: Vec<Limit>,
}

/// The limits and grants of a handler.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EffectiveHandler {
    /// `tenant/name`.
    pub name: String,
    /// The component's file.
    pub component: String,
    /// Whether calls reuse an instance or each gets a fresh one, as a text to display.
    pub instances: &'static str,
    /// The limits for one call.
    pub limits: Vec<Limit>,
    /// What the handler may use, by the keys below `grants`: `logging`, `settings.currency`,
    /// `secrets.token`, `http GET https://api.example.com`.
    pub grants: Vec<String>,
}

/// How many messages of a subscription can be in calls concurrently.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EffectiveConcurrency {
    /// The lowest of the subscription's `concurrency` and the limits of its handler, its tenant and
    /// the host. `concurrency` counts messages, but the other three count calls, so with batches
    /// they are first multiplied by `batch.size`. A subscription that finds its own concurrency has only
    /// those three.
    pub max_messages: usize,
    /// Whether it doesn't find its own concurrency.
    pub is_fixed: bool,
    /// The configuration key of the lowest limit. `None` if none is lower than `concurrency`.
    pub limited_by: Option<String>,
}

/// The limits of the configuration in use.
pub trait EffectiveLimits: Send + Sync {
    /// The limits of a tenant, or `None` if the configuration doesn't have it.
    fn tenant(&self, name: &str) -> Option<EffectiveTenant>;

    /// The limits of the handler `tenant/name`, or `None` if the configuration doesn't have it.
    fn handler(&self, name: &str) -> Option<EffectiveHandler>;

    /// The concurrency of each subscription, by its name. Only those of `tenant`, if given.
    fn concurrency(&self, tenant: Option<&str>) -> BTreeMap<String, EffectiveConcurrency>;
}

fn write_row(f: &mut fmt::Formatter<'_>, name: &str, value: impl fmt::Display) -> fmt::Result {
    writeln!(f, "  {name:<COLUMN$} {value}")
}

fn write_limits(f: &mut fmt::Formatter<'_>, limits: &[Limit]) -> fmt::Result {
    limits.iter().try_for_each(|(name, value)| write_row(f, &format!("limits.{name}"), value))
}

impl fmt::Display for EffectiveTenant {
    /// One line for the name and one for each limit.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "tenant {}", self.name)?;
        write_row(f, "handlers", self.handlers)?;
        write_limits(f, &self.limits)
    }
}

impl fmt::Display for EffectiveHandler {
    /// One line for the name and one for each limit and grant.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "handler {}", self.name)?;
        write_row(f, "component", &self.component)?;
        write_row(f, "instances", self.instances)?;
        write_limits(f, &self.limits)?;
        if self.grants.is_empty() {
            return write_row(f, "grants", "none");
        }
        self.grants.iter().try_for_each(|grant| write_row(f, "grants", grant))
    }
}

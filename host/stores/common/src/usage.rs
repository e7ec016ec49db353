//! What each tenant has used on each day, summed over all hosts. See ADR 131.

use std::ops::Range;

use pumphouse_contract::metering::{Day, Metered};
use pumphouse_contract::store::StoreResult;

/// The highest figure of one day. A worker can claim any usage, and no sum may overflow.
pub const MAX_PER_DAY: i64 = 1 << 48;

/// An addition to one tenant's day.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UsageRow {
    /// The tenant's name.
    pub tenant: String,
    /// The [id](crate::tenants::TenantRecord::id) of the tenant that has used this. For a tenant on a
    /// plan, [the id of its sign-up](crate::signups::Signup::id).
    pub tenant_id: i64,
    /// By the clock of the host.
    pub day: Day,
    /// What to add.
    pub used: Metered,
}

impl UsageRow {
    /// The fields of `used`, as the tables have them.
    #[must_use]
    pub fn figures(&self) -> [i64; 5] {
        self.used.to_array().map(|it| i64::try_from(it).unwrap_or(i64::MAX).min(MAX_PER_DAY))
    }
}

/// Rows that are added together, and only once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UsageBatch {
    /// Random, and new at each start of a host.
    pub writer: i64,
    /// Higher than that of the writer's earlier batches, which the store must have confirmed.
    pub number: i64,
    /// No two have the same tenant, id and day.
    pub rows: Vec<UsageRow>,
}

/// Selects the usage for [`DailyUsage::sum`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UsageQuery {
    /// `None` for all tenants.
    pub tenants: Option<Vec<String>>,
    /// The days to add up.
    pub days: Range<Day>,
    /// Only tenants whose names sort after this one.
    pub after: String,
    /// The most tenants in the answer.
    pub limit: usize,
}

/// Keeps usage until its tenant is erased.
pub trait DailyUsage: Send + Sync {
    /// Adds the rows, unless it has got this batch before. So a host repeats a batch until it is
    /// confirmed. Ignores the rows of an erased tenant.
    fn add(&self, batch: UsageBatch) -> StoreResult<'_, ()>;

    /// The sum for each tenant that has any usage, sorted by name.
    fn sum(&self, query: UsageQuery) -> StoreResult<'_, Vec<(String, Metered)>>;

    /// Gives the name a new id, and removes its rows. Returns whether there were any.
    fn erase_tenant(&self, tenant: String) -> StoreResult<'_, bool>;
}

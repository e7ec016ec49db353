//! The requests that start dead-letter jobs, and the list of running jobs.

use std::collections::BTreeSet;
use std::num::NonZeroU32;

use pumphouse_store::dead_letters::{Filter, JobStatus, OperationKind, Via};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::strict::{object, whole_number};

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ScanRequest {
    /// Skips destinations that can't have matching dead letters. It can have up to 100,000 ids.
    #[serde(default, deserialize_with = "object")]
    pub filter: Filter,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RedriveRequest {
    /// Needs a condition, unless `all` is true. It can have up to 100,000 ids.
    #[serde(default, deserialize_with = "object")]
    pub filter: Filter,
    /// Allows a filter without a condition, which selects all dead letters that the caller may see.
    #[serde(default)]
    pub all: bool,
    /// Only report what would go where.
    #[serde(default)]
    pub dry_run: bool,
    /// The maximum number of dead letters per second.
    #[schema(value_type = Option<u32>, minimum = 1)]
    #[serde(default, deserialize_with = "whole_number")]
    pub rate: Option<NonZeroU32>,
    /// `handler` by default.
    pub via: Option<Via>,
    /// The subscription for dead letters that name none, or one that no longer exists.
    pub to: Option<String>,
    /// The handlers for dead letters that name none, or one that no longer exists.
    #[serde(default)]
    #[schema(value_type = Vec<String>)]
    pub to_handlers: BTreeSet<String>,
    /// A corrected body. The filter must have exactly one id.
    pub body_base64: Option<String>,
    /// Call the handler even if that repeats a committed transaction.
    #[serde(default)]
    pub force: bool,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DiscardRequest {
    /// Needs a condition, unless `all` is true. It can have up to 100,000 ids.
    #[serde(default, deserialize_with = "object")]
    pub filter: Filter,
    /// Allows a filter without a condition, which selects all dead letters that the caller may see.
    #[serde(default)]
    pub all: bool,
    /// Allows a filter without ids. It also selects dead letters that arrived after an export.
    #[serde(default)]
    pub unsaved: bool,
    /// Only report what would be removed.
    #[serde(default)]
    pub dry_run: bool,
}

/// The jobs that are running.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct JobList {
    /// Sorted by id.
    pub jobs: Vec<RunningJob>,
}

/// A job that is running.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RunningJob {
    /// The job's id.
    pub id: String,
    /// What it does.
    pub operation: OperationKind,
    /// Whether it only reports what it would do.
    pub dry_run: bool,
    /// Who started it, as in the audit log.
    pub started_by: String,
    /// The number of dead letters that it has selected so far.
    pub selected: u64,
    /// The number of results so far.
    pub finished: u64,
    /// The number of results that are `failed`, `unknown`, `duplicate`, `not-found` or `not-removed`.
    pub failures: u64,
}

impl From<JobStatus> for RunningJob {
    fn from(status: JobStatus) -> Self {
        let JobStatus { id, operation, dry_run, started_by, selected, finished, failures, .. } =
            status;
        Self { id, operation, dry_run, started_by, selected, finished, failures }
    }
}

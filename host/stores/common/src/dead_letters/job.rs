//! The request and the status of a dead-letter job. Every job updates the index, whatever its
//! [`Operation`].

use std::num::NonZeroU32;

use bytes::Bytes;
use pumphouse_contract::DeadLetterResult;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Filter;

/// A request to start a job.
#[derive(Debug, Clone)]
pub struct JobRequest {
    /// Whether to scan, redrive or discard.
    pub operation: Operation,
    /// Selects dead letters. The job skips those that are rejected after its start, unless the
    /// filter lists their ids.
    pub filter: Filter,
    /// Whether it only reports what it would do.
    pub dry_run: bool,
    /// The caller, as the audit log names it (D-9).
    pub started_by: String,
    /// The name of the API token with which a tenant started the job. The job stops if that token
    /// is revoked.
    pub token: Option<String>,
}

/// The tenant that started the job with this id. `None` for the operator.
#[must_use]
pub fn tenant_of_job(id: &str) -> Option<&str> {
    id.rsplit_once('.').map(|(tenant, _)| tenant)
}

impl JobRequest {
    /// An id for the job. It begins with the tenant, so that every host can tell who may see it.
    #[must_use]
    pub fn job_id(&self, random: u64) -> String {
        match &self.filter.owner {
            Some(owner) => format!("{}.{random:016x}", owner.tenant),
            None => format!("{random:016x}"),
        }
    }

    /// Whether the job only updates the index.
    #[must_use]
    pub fn is_scan(&self) -> bool {
        matches!(self.operation, Operation::Scan)
    }

    /// The options, if the job redrives.
    #[must_use]
    pub fn redrive(&self) -> Option<&Redrive> {
        match &self.operation {
            Operation::Redrive(redrive) => Some(redrive),
            Operation::Scan | Operation::Discard => None,
        }
    }
}

/// What a job does with each selected dead letter.
#[derive(Debug, Clone)]
pub enum Operation {
    /// Nothing. Like every job, a scan updates the index.
    Scan,
    /// Hands it back for processing, then removes it.
    Redrive(Redrive),
    /// Removes it.
    Discard,
}

impl Operation {
    /// The operation without its options.
    #[must_use]
    pub fn kind(&self) -> OperationKind {
        match self {
            Self::Scan => OperationKind::Scan,
            Self::Redrive(_) => OperationKind::Redrive,
            Self::Discard => OperationKind::Discard,
        }
    }
}

/// Whether a job scans, redrives or discards.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum OperationKind {
    /// It only updates the index.
    #[default]
    Scan,
    /// It hands dead letters back for processing.
    Redrive,
    /// It removes dead letters.
    Discard,
}

impl OperationKind {
    /// The name in the API and in logs.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Scan => "scan",
            Self::Redrive => "redrive",
            Self::Discard => "discard",
        }
    }
}

/// The options of a redrive.
#[derive(Debug, Clone, Default)]
pub struct Redrive {
    /// The maximum number of dead letters per second.
    pub rate: Option<NonZeroU32>,
    /// How messages reach the handler.
    pub via: Via,
    /// The subscription that gets a dead letter whose metadata names no subscription, or names one
    /// that no longer exists.
    pub to: Option<String>,
    /// The handlers that get a dead letter whose metadata names no handler, or names one that no
    /// longer exists. Each is given as `name` or as `tenant/name`.
    pub to_handlers: Vec<String>,
    /// Replaces the body.
    pub body: Option<Bytes>,
    /// Calls the handler even if that repeats a committed transaction (T-7), or if an earlier
    /// redrive found the message to be a duplicate.
    pub force: bool,
    /// For a tenant's redrive, its subscriptions that the operator has paused. A redrive ignores
    /// pauses, so the tenant could otherwise run a handler that the operator has stopped.
    pub forbidden: Vec<String>,
}

impl Redrive {
    /// The error for a subscription in `forbidden`.
    #[must_use]
    pub fn explain_forbidden(subscription: &str) -> String {
        format!("the operator has paused {subscription}, so only the operator can redrive to it")
    }
}

/// How a redriven message reaches its handler (D-1).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Via {
    /// The host calls the handler once.
    #[default]
    Handler,
    /// The host publishes the message to the subscription's source.
    Source,
}

/// The result for one dead letter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeadLetterReport {
    /// The dead letter's id.
    pub id: String,
    /// What happened.
    pub result: DeadLetterResult,
    /// Where the message went, or why it failed.
    pub detail: String,
}

/// The progress of a job, and its next results.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct JobStatus {
    /// The job's id.
    pub id: String,
    /// What it does.
    pub operation: OperationKind,
    /// Whether it only reports what it would do.
    pub dry_run: bool,
    /// Who started it, as in the audit log.
    pub started_by: String,
    /// Whether the job has ended and these are its last results.
    pub done: bool,
    /// Whether a request has cancelled it before its end. `errors` then says so too.
    pub cancelled: bool,
    /// The number of messages that it has read from destinations.
    pub read: u64,
    /// The number of dead letters that it has selected so far.
    pub selected: u64,
    /// The number of results so far, including those that aren't in this response.
    pub finished: u64,
    /// The number of results that are `failed`, `unknown`, `duplicate`, `not-found` or `not-removed`.
    pub failures: u64,
    /// What it waits for, if that may take long.
    pub waiting_for: Option<String>,
    /// Problems that aren't about one dead letter, such as a destination that can't be read.
    pub errors: Vec<String>,
    /// At most 1,000 results.
    pub results: Vec<DeadLetterReport>,
    /// The value of `after` for the next request.
    pub next: usize,
}

impl JobStatus {
    /// The maximum length of `results`.
    pub const MAX_RESULTS: usize = 1_000;

    /// Whether nothing has gone wrong so far.
    #[must_use]
    pub fn is_success(&self) -> bool {
        self.failures == 0 && self.errors.is_empty()
    }

    /// Whether the job redrives or discards, and isn't a dry run.
    #[must_use]
    pub fn is_action(&self) -> bool {
        !self.dry_run && self.operation != OperationKind::Scan
    }
}

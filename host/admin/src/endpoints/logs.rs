//! Lets a tenant read the last log lines of a handler, from all hosts.

use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use pumphouse_contract::Timestamp;
use pumphouse_store::tokens::Role;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::access::caller::Caller;
use crate::http::response::{ApiResult, json_response};
use crate::json::Problem;

/// A line that a handler has logged or printed, or a host's line about it. The store keeps it in
/// the same form.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LogEntry {
    /// When it was written, by the host's clock.
    pub at: Timestamp,
    /// The name of that host.
    pub host: String,
    /// `trace`, `debug`, `info`, `warn`, `error` or `critical`.
    pub level: String,
    /// The line or the error, without secrets and control characters.
    pub text: String,
    /// `stdout`, `stderr`, or the context that the handler gave.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub context: Option<String>,
    /// The digest of the version that was called.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The message that it was called with.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message_id: Option<String>,
    /// The kind of the fault, if the line reports one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
    /// Where the fault happened.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub backtrace: Vec<String>,
    /// The number of lines that the host has dropped, if the line reports that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dropped: Option<u64>,
}

/// The lines after a cursor.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LogPage {
    /// At most 1,000, in the order in which the store got them.
    pub lines: Vec<LogEntry>,
    /// The number of lines after the cursor that the store no longer has.
    pub skipped: u64,
    /// The cursor for the next request.
    pub next: u64,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct LogQuery {
    /// `next` of the previous response. Without it, all lines are returned.
    after: Option<u64>,
}

/// Returns the last log lines of a handler, from all hosts
#[utoipa::path(get, path = "/v1/handlers/{tenant}/{handler}/logs", params(LogQuery),
    responses((status = OK, description = "The lines", body = LogPage), Problem))]
pub(crate) async fn read_logs(
    caller: Caller,
    Path(path): Path<(String, String)>,
    query: Result<Query<LogQuery>, QueryRejection>,
) -> ApiResult {
    let (ports, handler) = caller.handler(Role::Read, &path).await?;
    let after = query?.after;
    let stored = ports.logs.read(handler, after.unwrap_or(0)).await?;

    let skipped = match (after, stored.first()) {
        (Some(after), Some(first)) => first.number.saturating_sub(after).saturating_sub(1),
        _ => 0,
    };
    let next = stored.last().map(|line| line.number).or(after).unwrap_or(0);
    let lines = stored.iter().filter_map(|line| serde_json::from_str(&line.text).ok()).collect();
    Ok(json_response(StatusCode::OK, LogPage { lines, skipped, next }))
}

//! The endpoints that deploy a handler, roll it back, and show its history.

use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use pumphouse_contract::canary::CanaryPlan;
use pumphouse_store::tokens::Role;
use pumphouse_store::versions::{ChangeError, Digest, GitCommit, History, HistoryEntry};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::access::caller::Caller;
use crate::hosts::Rollout;
use crate::http::body::JsonBody;
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::http::stages::StageTracker;
use crate::json::Problem;
use crate::ports::{DeploymentError, RollbackResult, Upload};

const DEFAULT_MIN_SECONDS: u64 = 300;
const DEFAULT_MIN_MESSAGES: u64 = 100;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(crate) struct DeployQuery {
    /// The SHA-256 of the body, in hexadecimal digits.
    #[param(value_type = String, pattern = "^[0-9a-f]{64}$")]
    digest: Digest,
    /// The full hash of the Git commit that the body was built from. Append `-dirty` if there were
    /// uncommitted changes.
    #[param(value_type = Option<String>, pattern = "^([0-9a-f]{40}|[0-9a-f]{64})(-dirty)?$")]
    commit: Option<GitCommit>,
    /// Makes the version a canary that gets this percentage of the messages.
    #[param(minimum = 1, maximum = 100)]
    canary: Option<u8>,
    /// How long the canary must run to be promoted. The default is 300.
    min_seconds: Option<u64>,
    /// How many messages the canary must handle to be promoted. The default is 100.
    min_messages: Option<u64>,
    /// Allows a version that was rolled back.
    #[serde(default)]
    force: bool,
}

impl DeployQuery {
    fn canary_plan(&self) -> ApiResult<Option<CanaryPlan>> {
        let refuse = |text: &str| Err(ApiError(StatusCode::BAD_REQUEST, text.to_owned()));

        match self.canary {
            Some(percent @ 1..=100) => Ok(Some(CanaryPlan {
                percent,
                min_seconds: self.min_seconds.unwrap_or(DEFAULT_MIN_SECONDS),
                min_messages: self.min_messages.unwrap_or(DEFAULT_MIN_MESSAGES),
            })),
            Some(_) => refuse("`canary` must be a percentage from 1 to 100"),
            None if self.min_seconds.or(self.min_messages).is_some() => {
                refuse("`min_seconds` and `min_messages` need `canary`")
            }
            None => Ok(None),
        }
    }
}

/// Which version a rollback returns to.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RollbackRequest {
    /// A number from the history, or the first six or more digits of a digest. The default is the
    /// version that was active before. There is no default if the latest change was a rollback.
    pub version: Option<String>,
    /// The history's `desired.number` when you read it. If it has changed, the answer is 409.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected_number: Option<u64>,
    /// Allows a version that was rolled back.
    #[serde(default)]
    pub force: bool,
}

/// Show a handler's recent deployments, rollbacks and changes of settings
#[utoipa::path(get, path = "/v1/handlers/{tenant}/{handler}/versions",
    responses((status = OK, description = "The history", body = History), Problem))]
pub(crate) async fn get_history(caller: Caller, Path(path): Path<(String, String)>) -> ApiResult {
    let (ports, handler) = caller.handler(Role::Read, &path).await?;
    Ok(json_response(StatusCode::OK, ports.deployments.history(&handler).await?))
}

/// Deploy a component
///
/// The host compiles, checks and starts it first, which can take minutes. If that fails, or the
/// client disconnects meanwhile, nothing changes. The rollout shows when all hosts run it.
#[utoipa::path(post, path = "/v1/handlers/{tenant}/{handler}/versions", params(DeployQuery),
    request_body(description = "The component", content(("application/octet-stream"))),
    responses((status = OK, description = "The version is active, or the canary", body = HistoryEntry), Problem))]
pub(crate) async fn deploy(
    caller: Caller,
    Path(path): Path<(String, String)>,
    Extension(connection): Extension<Arc<StageTracker>>,
    query: Result<Query<DeployQuery>, QueryRejection>,
    body: Body,
) -> ApiResult {
    let (ports, handler) = caller.handler(Role::Deploy, &path).await?;
    let Query(query) = query?;
    let canary = query.canary_plan()?;
    let upload = Upload::new(query.digest, query.commit, body);

    connection.begin_deployment();
    let author = caller.author();
    let entry = ports.deployments.deploy(&handler, upload, canary, query.force, author).await?;
    Ok(json_response(StatusCode::OK, entry))
}

/// Return to an earlier version
///
/// The version gets the settings that it last had. Secrets, grants and limits stay as they are. If
/// it doesn't start, for example during an outage, it becomes active with a warning.
#[utoipa::path(post, path = "/v1/handlers/{tenant}/{handler}/rollback",
    request_body = RollbackRequest,
    responses((status = OK, description = "The version is active", body = RollbackResult), Problem))]
pub(crate) async fn roll_back(
    caller: Caller,
    Path(path): Path<(String, String)>,
    Extension(connection): Extension<Arc<StageTracker>>,
    body: JsonBody,
) -> ApiResult {
    let (ports, handler) = caller.handler(Role::Deploy, &path).await?;
    let RollbackRequest { version, expected_number, force } = body.read().await?;

    connection.begin_deployment();
    let author = caller.author();
    let version = version.as_deref();
    let result =
        ports.deployments.roll_back(&handler, version, expected_number, force, author).await?;
    Ok(json_response(StatusCode::OK, result))
}

/// Show which hosts run a handler's active version
#[utoipa::path(get, path = "/v1/handlers/{tenant}/{handler}/rollout",
    responses((status = OK, description = "The rollout", body = Rollout), Problem))]
pub(crate) async fn get_rollout(caller: Caller, Path(path): Path<(String, String)>) -> ApiResult {
    let (ports, handler) = caller.handler(Role::Read, &path).await?;
    let desired = ports.deployments.history(&handler).await?.desired;

    let reports = ports.hosts.reports(false).await;
    if let Some(problem) = reports.store_problem {
        return Err(ApiError(StatusCode::SERVICE_UNAVAILABLE, problem));
    }
    Ok(json_response(StatusCode::OK, Rollout::new(&handler, desired, &reports)))
}

impl From<DeploymentError> for ApiError {
    fn from(error: DeploymentError) -> Self {
        use DeploymentError as Error;

        let status = match &error {
            Error::Change(ChangeError::Store(error)) => return error.clone().into(),
            Error::Change(ChangeError::UnknownVersion(_)) => StatusCode::NOT_FOUND,
            Error::HasFile
            | Error::CanaryWithoutMarks(_)
            | Error::CanaryWithManualTransactions
            | Error::Change(_) => StatusCode::CONFLICT,
            Error::TooManyInProgress(_) | Error::TooFrequent(_) => StatusCode::TOO_MANY_REQUESTS,
            Error::Upload(error) => error.status(),
            Error::Refused(_) | Error::SettingRefused(_) => StatusCode::UNPROCESSABLE_ENTITY,
            Error::SettingUnchecked | Error::Unavailable(_) | Error::Unconfirmed(_) => {
                StatusCode::SERVICE_UNAVAILABLE
            }
        };
        Self(status, error.to_string())
    }
}

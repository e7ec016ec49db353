//! Starts jobs that scan, redrive or discard dead letters, and returns their results (D-6, D-7).

use std::time::Duration;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pumphouse_contract::ports::SubscriptionStatus;
use pumphouse_store::dead_letters::{Filter, JobRequest, JobStatus, Operation, Redrive};
use pumphouse_store::tokens::Role;
use serde::Deserialize;
use utoipa::{IntoParams, IntoResponses};

use crate::access::caller::Caller;
use crate::http::body::{JsonBody, MAX_LARGE_BYTES};
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::json::{DiscardRequest, JobList, Problem, RedriveRequest, RunningJob, ScanRequest};
use crate::ports::AdminPorts;

/// The longest that a request waits for a job. It must answer well before the server closes the
/// connection, after 10 s.
const MAX_WAIT: Duration = Duration::from_secs(5);

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct WaitQuery {
    /// How long to wait for the job's end. The default and the maximum are 5,000.
    wait_ms: Option<u64>,
    /// The previous response's `next`.
    after: Option<usize>,
}

#[derive(IntoResponses)]
pub(crate) enum JobResponse {
    /// The job has ended, and every dead letter has succeeded.
    #[response(status = 200)]
    Succeeded(JobStatus),
    /// The job has more to do or to report. Continue with `GET /v1/jobs/{id}?after={next}`.
    #[response(status = 202)]
    Running(JobStatus),
    /// The job has ended, and `failures` or `errors` isn't empty.
    #[response(status = 207)]
    PartlyFailed(JobStatus),
}

impl IntoResponse for JobResponse {
    fn into_response(self) -> Response {
        match self {
            Self::Succeeded(job) => json_response(StatusCode::OK, job),
            Self::Running(job) => json_response(StatusCode::ACCEPTED, job),
            Self::PartlyFailed(job) => json_response(StatusCode::MULTI_STATUS, job),
        }
    }
}

/// Reads the destinations, and updates the host's index
#[utoipa::path(post, path = "/v1/dead-letters/scan", params(WaitQuery), request_body = ScanRequest,
    responses(JobResponse, Problem))]
pub(crate) async fn scan(
    caller: Caller,
    query: Result<Query<WaitQuery>, QueryRejection>,
    body: JsonBody,
) -> ApiResult<JobResponse> {
    let ports = caller.ports(Role::Operate)?;
    let ScanRequest { filter } = body.read_up_to(MAX_LARGE_BYTES).await?;
    let request = job_request(&caller, Operation::Scan, filter, false);
    start(ports, request, query?.0).await
}

/// Redrives dead letters
///
/// A dead letter is removed only after its handler or its source has confirmed the message.
#[utoipa::path(post, path = "/v1/dead-letters/redrive", params(WaitQuery), request_body = RedriveRequest,
    responses(JobResponse, Problem))]
pub(crate) async fn redrive(
    caller: Caller,
    query: Result<Query<WaitQuery>, QueryRejection>,
    body: JsonBody,
) -> ApiResult<JobResponse> {
    let ports = caller.ports(Role::Operate)?;
    let RedriveRequest { filter, all, dry_run, rate, via, to, to_handlers, body_base64, force } =
        body.read_up_to(MAX_LARGE_BYTES).await?;
    check_selection(&filter, all)?;
    if body_base64.is_some() && filter.ids.as_ref().is_none_or(|ids| ids.len() != 1) {
        return Err(invalid("a corrected body needs exactly one id".into()));
    }

    // `to` names a subscription. For a tenant, check that name here. The job knows all
    // subscriptions, so its errors would reveal whether another tenant has a subscription with this
    // name.
    if let Some(name) = &to
        && !caller.is_operator()
        && !ports.subscriptions.list().iter().any(|status| status.name == *name)
    {
        let error = format!("unknown subscription {name:?}; `pumphouse status` lists them");
        return Err(ApiError(StatusCode::NOT_FOUND, error));
    }

    let forbidden = if caller.is_operator() { Vec::new() } else { paused_by_operator(ports) };
    if let Some(name) = to.as_ref().or(filter.subscription.as_ref())
        && forbidden.contains(name)
        && !dry_run
    {
        return Err(ApiError(StatusCode::CONFLICT, Redrive::explain_forbidden(name)));
    }

    let body = body_base64.map(|text| STANDARD.decode(text)).transpose();
    let body =
        body.map_err(|error| invalid(format!("body_base64 is not valid base64: {error}")))?;
    let via = via.unwrap_or_default();
    let operation = Operation::Redrive(Redrive {
        rate,
        via,
        to,
        to_handlers: Vec::from_iter(to_handlers),
        body: body.map(Into::into),
        force,
        forbidden,
    });
    start(ports, job_request(&caller, operation, filter, dry_run), query?.0).await
}

fn paused_by_operator(ports: &AdminPorts) -> Vec<String> {
    let names = ports.subscriptions.list().into_iter().map(|SubscriptionStatus { name, .. }| name);
    names.filter(|name| ports.subscriptions.is_paused_by_operator(name)).collect()
}

/// Removes dead letters permanently
///
/// Keeps those that a dry run can't show, because they are hidden behind others with the same
/// ordering key.
#[utoipa::path(post, path = "/v1/dead-letters/discard", params(WaitQuery), request_body = DiscardRequest,
    responses(JobResponse, Problem))]
pub(crate) async fn discard(
    caller: Caller,
    query: Result<Query<WaitQuery>, QueryRejection>,
    body: JsonBody,
) -> ApiResult<JobResponse> {
    let ports = caller.ports(Role::Operate)?;
    let DiscardRequest { filter, all, unsaved, dry_run } = body.read_up_to(MAX_LARGE_BYTES).await?;
    check_selection(&filter, all)?;
    if filter.ids.is_none() && !unsaved && !dry_run {
        let error = r#"the filter may select dead letters that nobody has saved; send their ids, or "unsaved": true"#;
        return Err(invalid(error.into()));
    }

    let request = job_request(&caller, Operation::Discard, filter, dry_run);
    start(ports, request, query?.0).await
}

/// Lists the running jobs of all hosts
#[utoipa::path(get, path = "/v1/jobs",
    responses((status = OK, description = "The jobs that the caller may see", body = JobList), Problem))]
pub(crate) async fn list_jobs(caller: Caller) -> ApiResult {
    let jobs = caller.ports(Role::Read)?.dead_letters.running_jobs().await?;
    let jobs = jobs.into_iter().map(RunningJob::from).collect();
    Ok(json_response(StatusCode::OK, JobList { jobs }))
}

/// Waits for a job, and returns its next results
///
/// A job runs until it ends or is cancelled, whether or not a request waits for it.
#[utoipa::path(get, path = "/v1/jobs/{id}", params(WaitQuery), responses(JobResponse, Problem))]
pub(crate) async fn wait_for_job(
    caller: Caller,
    Path(id): Path<String>,
    query: Result<Query<WaitQuery>, QueryRejection>,
) -> ApiResult<JobResponse> {
    let ports = caller.ports(Role::Operate)?;
    wait(ports, &id, query?.0).await
}

/// Cancels a job, which still finishes the dead letters in progress
#[utoipa::path(delete, path = "/v1/jobs/{id}",
    responses((status = NO_CONTENT, description = "The job is stopping"), Problem))]
pub(crate) async fn cancel_job(caller: Caller, Path(id): Path<String>) -> ApiResult<StatusCode> {
    let ports = caller.ports(Role::Operate)?;
    let exists = ports.dead_letters.cancel(&id).await?;
    if !exists {
        return Err(unknown(&id));
    }

    tracing::info!(
        target: "pumphouse::audit",
        job = id,
        caller = caller.description,
        "dead-letter job cancelled"
    );
    Ok(StatusCode::NO_CONTENT)
}

fn check_selection(filter: &Filter, all: bool) -> ApiResult<()> {
    if filter.selects_all() && !all {
        let error = r#"the filter has no condition; to select all dead letters, send "all": true"#;
        return Err(invalid(error.into()));
    }
    Ok(())
}

fn invalid(error: String) -> ApiError {
    ApiError(StatusCode::BAD_REQUEST, error)
}

fn job_request(caller: &Caller, operation: Operation, filter: Filter, dry_run: bool) -> JobRequest {
    let token = (!caller.is_operator()).then(|| caller.name.clone());
    JobRequest { operation, filter, dry_run, started_by: caller.description.clone(), token }
}

async fn start(
    ports: &AdminPorts,
    request: JobRequest,
    query: WaitQuery,
) -> ApiResult<JobResponse> {
    let Some(id) = ports.dead_letters.start(request).await? else {
        let error = "too many jobs are running, or the host is stopping; `pumphouse dead-letters jobs` lists them";
        return Err(ApiError(StatusCode::TOO_MANY_REQUESTS, error.into()));
    };
    wait(ports, &id, query).await
}

async fn wait(ports: &AdminPorts, id: &str, query: WaitQuery) -> ApiResult<JobResponse> {
    let wait = query.wait_ms.map_or(MAX_WAIT, Duration::from_millis).min(MAX_WAIT);
    let job = ports.dead_letters.wait(id, query.after.unwrap_or(0), wait).await?;
    Ok(match job.ok_or_else(|| unknown(id))? {
        job if !job.done => JobResponse::Running(job),
        job if job.is_success() => JobResponse::Succeeded(job),
        job => JobResponse::PartlyFailed(job),
    })
}

fn unknown(id: &str) -> ApiError {
    ApiError(
        StatusCode::NOT_FOUND,
        format!("unknown job {id:?}; it is too old, or the host has restarted"),
    )
}

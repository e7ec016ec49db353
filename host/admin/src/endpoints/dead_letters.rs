//! Shows the dead letters in the host's index.

use std::time::Duration;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use pumphouse_contract::store::StoreResult;
use pumphouse_contract::{Diagnosis, Timestamp};
use pumphouse_store::dead_letters::{DeadLetter, Entry, Filter, Page, Search, Summary};
use pumphouse_store::tokens::Role;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use utoipa::{IntoParams, ToSchema};

use crate::access::caller::Caller;
use crate::http::CONNECTION_TIMEOUT;
use crate::http::response::{ApiError, ApiResult, json_response, page_size};
use crate::json::{JsonMessage, Problem};

/// The most dead letters that one request returns with their messages.
pub const MAX_READ_IDS: usize = 500;
/// Only a single message can make such a response larger.
const MAX_READ_BYTES: usize = 2 << 20;

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListQuery {
    /// Ids of dead letters or of their original messages, separated by commas.
    ids: Option<String>,
    /// The id of a group in the summary.
    group: Option<String>,
    /// The subscription that rejected them.
    subscription: Option<String>,
    /// The handler that failed: `tenant/name`.
    handler: Option<String>,
    /// `unacceptable`, `delivery-error` or `none`.
    reason: Option<String>,
    /// A part of the error.
    text: Option<String>,
    /// Words that must all be in the id, body, headers or error, in any letter case.
    #[param(value_type = Option<String>, pattern = r"\S", max_length = 256)]
    search: Option<Search>,
    /// The earliest time of rejection.
    since: Option<Timestamp>,
    /// The latest time of rejection.
    until: Option<Timestamp>,
    /// Only those whose last redrive had the result `duplicate`.
    duplicates: Option<bool>,
    /// Selects from the dead letters that only this host's index still has.
    missing: Option<bool>,
    /// For lists: the previous page's `next`.
    after: Option<String>,
    /// The number of dead letters or groups: 100 by default, at most 1,000.
    limit: Option<usize>,
}

impl From<ListQuery> for Filter {
    fn from(query: ListQuery) -> Self {
        let duplicates = query.duplicates.unwrap_or(false);
        let missing = query.missing.unwrap_or(false);
        let ListQuery {
            ids, group, subscription, handler, reason, text, search, since, until, ..
        } = query;
        let ids = ids.map(|ids| ids.split(',').map(str::to_owned).collect());
        Self {
            ids,
            group,
            subscription,
            handler,
            reason,
            text,
            search,
            since,
            until,
            duplicates,
            missing,
            owner: None,
        }
    }
}

/// A dead letter with its message.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct JsonDeadLetter {
    /// Its description.
    pub entry: Entry,
    /// The message in the destination, with the rejection metadata as headers.
    pub message: JsonMessage,
    /// Null if its last call left nothing to show, or the host has only the broker's copy.
    #[serde(default)]
    pub diagnosis: Option<Diagnosis>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ReadQuery {
    /// Ids of dead letters, separated by commas.
    ids: String,
}

/// Dead letters with their messages.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct JsonDeadLetters {
    /// In the order of the ids.
    pub dead_letters: Vec<JsonDeadLetter>,
    /// The ids for which this host has no message.
    pub unknown: Vec<String>,
    /// The ids that didn't fit, because an answer ends after 500, or after 2 MiB. Ask again for these.
    pub rest: Vec<String>,
}

/// Groups the dead letters by handler and cause
#[utoipa::path(get, path = "/v1/dead-letters/summary", params(ListQuery),
    responses((status = OK, description = "The largest groups", body = Summary), Problem))]
pub(crate) async fn summarize_dead_letters(
    caller: Caller,
    query: Result<Query<ListQuery>, QueryRejection>,
) -> ApiResult {
    let ports = caller.ports(Role::Read)?;
    let Query(query) = query?;
    let limit = page_size(query.limit);
    let mut summary = in_time(ports.dead_letters.summary(query.into())).await?;
    summary.groups.truncate(limit);
    Ok(json_response(StatusCode::OK, summary))
}

/// Lists dead letters, oldest first
#[utoipa::path(get, path = "/v1/dead-letters", params(ListQuery),
    responses((status = OK, description = "One page", body = Page), Problem))]
pub(crate) async fn list_dead_letters(
    caller: Caller,
    query: Result<Query<ListQuery>, QueryRejection>,
) -> ApiResult {
    let ports = caller.ports(Role::Read)?;
    let Query(mut query) = query?;
    let (after, limit) = (query.after.take(), page_size(query.limit));
    let page = in_time(ports.dead_letters.list(query.into(), after, limit)).await?;
    if !page.body_starts.is_empty() {
        tracing::info!(
            target: "pumphouse::audit",
            caller = caller.description,
            count = page.body_starts.len(),
            "dead letters listed"
        );
    }
    Ok(json_response(StatusCode::OK, page))
}

/// Returns a dead letter with its message
#[utoipa::path(get, path = "/v1/dead-letters/{id}",
    params(("id" = String, Path, description = "The id of the dead letter, or of its original message")),
    responses((status = OK, description = "The dead letter", body = JsonDeadLetter), Problem))]
pub(crate) async fn get_dead_letter(caller: Caller, Path(id): Path<String>) -> ApiResult {
    let letter = in_time(caller.ports(Role::Read)?.dead_letters.get(id.clone())).await?;
    let Some(letter) = letter else {
        let error = format!("this host knows no dead letter {id:?}; a scan may find it");
        return Err(ApiError(StatusCode::NOT_FOUND, error));
    };
    Ok(json_response(StatusCode::OK, to_json(&caller, letter)))
}

/// Returns several dead letters with their messages
#[utoipa::path(get, path = "/v1/dead-letters/messages", params(ReadQuery),
    responses((status = OK, description = "The first of them", body = JsonDeadLetters), Problem))]
pub(crate) async fn read_dead_letters(
    caller: Caller,
    query: Result<Query<ReadQuery>, QueryRejection>,
) -> ApiResult {
    let ports = caller.ports(Role::Read)?;
    let Query(ReadQuery { ids }) = query?;
    let mut ids = Vec::from_iter(ids.split(',').map(str::to_owned));
    let first = ids.iter().take(MAX_READ_IDS).cloned().collect();
    let letters = in_time(ports.dead_letters.get_first(first, MAX_READ_BYTES)).await?;

    let rest = ids.split_off(letters.len().min(ids.len()));
    let mut answer = JsonDeadLetters { dead_letters: Vec::new(), unknown: Vec::new(), rest };
    for (id, letter) in ids.into_iter().zip(letters) {
        match letter {
            Some(letter) => answer.dead_letters.push(to_json(&caller, letter)),
            None => answer.unknown.push(id),
        }
    }
    Ok(json_response(StatusCode::OK, answer))
}

/// Also records in the audit log that the caller has read the dead letter.
fn to_json(caller: &Caller, DeadLetter { entry, mut message, .. }: DeadLetter) -> JsonDeadLetter {
    tracing::info!(
        target: "pumphouse::audit",
        caller = caller.description,
        subscription = entry.subscription,
        entry = entry.id,
        message_id = entry.message_id,
        "dead letter read"
    );

    let diagnosis = Diagnosis::take_from(&mut message.headers);
    let dead_letter_id = Some(entry.id.clone());
    let message = JsonMessage { dead_letter_id, ..JsonMessage::new(&message, &entry.destination) };
    JsonDeadLetter { entry, message, diagnosis }
}

/// Waits for the store, but gives up a second before the server would close the connection. The
/// client then gets an error that says why.
async fn in_time<T>(request: StoreResult<'_, T>) -> ApiResult<T> {
    let limit = CONNECTION_TIMEOUT - Duration::from_secs(1);
    let Ok(result) = timeout(limit, request).await else {
        let error = "the store didn't answer in time; it may be busy, locked or away; for a \
                     search, also select a handler or a time, so that it reads fewer messages";
        return Err(ApiError(StatusCode::SERVICE_UNAVAILABLE, error.to_owned()));
    };
    Ok(result?)
}

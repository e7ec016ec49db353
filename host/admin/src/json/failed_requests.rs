//! Each handler's outgoing requests that have failed, either because the handler lacks a grant or
//! because of the server that it called.

use pumphouse_contract::activity::{self, MAX_FAILED_REQUESTS};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Requests of a handler that have failed in the same way.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct FailedRequest {
    /// Whether the handler lacks a grant. Otherwise, a server has failed.
    pub is_denied: bool,
    /// Names the server or the grant, and says what to change.
    pub detail: String,
    pub times: u64,
    /// The last occurrence. In UTC, so that the texts sort by time.
    pub at: String,
}

impl From<&activity::FailedRequest> for FailedRequest {
    fn from(request: &activity::FailedRequest) -> Self {
        let activity::FailedRequest { is_denied, detail, times, at } = request;
        Self { is_denied: *is_denied, detail: detail.clone(), times: *times, at: at.rfc3339() }
    }
}

/// Adds up the lists of several hosts. Denials come first, and then the most frequent failures.
pub(crate) fn combine<'a>(requests: impl Iterator<Item = &'a FailedRequest>) -> Vec<FailedRequest> {
    let mut total = Vec::<FailedRequest>::new();
    for request in requests {
        match total.iter_mut().find(|it| it.detail == request.detail) {
            Some(same) => {
                same.times += request.times;
                same.at = request.at.as_str().max(same.at.as_str()).to_owned();
            }
            None => total.push(request.clone()),
        }
    }

    total.sort_by_key(|it| std::cmp::Reverse((it.is_denied, it.times)));
    total.truncate(MAX_FAILED_REQUESTS);
    total
}

//! Calls to RocketMQ servers, their time limits and their errors.

use std::future::Future;
use std::time::Duration;

use cheetah_string::CheetahString;
use pumphouse_contract::with_causes;
use pumphouse_transport::ErrorKind;
use rocketmq_client_rust::{ClientError, ClientResult};
use rocketmq_protocol::protocol::remoting_command::RemotingCommand;

use crate::Rocketmq;

pub(crate) const SUCCESS: i32 = 0;

/// The client's name for the field that says how far a failed request got, and its values for requests that weren't
/// sent.
const PHASE: &str = "phase";
const UNSENT: [&str; 2] = ["connect", "before_write"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fault {
    pub(crate) kind: ErrorKind,
    pub(crate) text: String,
    /// The broker's response code. `None` if the broker didn't answer.
    pub(crate) code: Option<i32>,
}

impl Fault {
    pub(crate) fn unavailable(text: impl Into<String>) -> Self {
        Self { kind: ErrorKind::Unavailable, text: text.into(), code: None }
    }

    /// The fault for an answer with an error code.
    pub(crate) fn of(answer: &RemotingCommand) -> Self {
        let code = answer.code();
        let remark = answer.remark().map(CheetahString::as_str).filter(|text| !text.is_empty());
        let text = format!("code {code}: {}", remark.unwrap_or("the broker gives no reason"));
        Self { kind: kind(code), text, code: Some(code) }
    }
}

impl From<ClientError> for Fault {
    fn from(error: ClientError) -> Self {
        let code = error.broker_response_code();
        let text = match phase(&error) {
            Some(phase) => format!("{} ({phase})", with_causes(&error)),
            None => with_causes(&error),
        };
        Self { kind: code.map_or(ErrorKind::Unavailable, kind), text, code }
    }
}

/// Classifies a response code (`ResponseCode`, `RemotingSysResponseCode`). Internal errors and temporary ones are
/// `Unavailable`.
pub(crate) fn kind(code: i32) -> ErrorKind {
    match code {
        // SYSTEM_BUSY, FLOW_CONTROL, POLLING_FULL
        2 | 215 | 209 => ErrorKind::Throttled,
        // NO_PERMISSION
        16 => ErrorKind::Denied,
        // TOPIC_NOT_EXIST, SUBSCRIPTION_NOT_EXIST, SUBSCRIPTION_GROUP_NOT_EXIST
        17 | 24 | 26 => ErrorKind::Missing,
        // REQUEST_CODE_NOT_SUPPORTED, MESSAGE_ILLEGAL, SUBSCRIPTION_PARSE_FAILED, INVALID_PARAMETER
        3 | 13 | 23 | 29 => ErrorKind::Refused,
        _ => ErrorKind::Unavailable,
    }
}

/// Limits how long the caller waits. The client doesn't cancel the request when the time is up.
pub(crate) async fn bounded<T>(
    limit: Duration,
    call: impl Future<Output = ClientResult<T>>,
) -> Result<T, Fault> {
    match tokio::time::timeout(limit, call).await {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(error)) => Err(error.into()),
        Err(_) => Err(Fault::unavailable(format!("no answer within {limit:?}"))),
    }
}

/// Sends a request and returns the answer, even if it has an error code. The client's own receive methods report every
/// failure in the same way, and lose messages that can't be decoded.
pub(crate) async fn exchange(
    rocketmq: &Rocketmq,
    address: &CheetahString,
    request: RemotingCommand,
    limit: Duration,
) -> Result<RemotingCommand, Fault> {
    let handle = rocketmq.lease()?;
    bounded(limit, handle.invoke_remoting(address, request, millis(limit))).await
}

/// Whether a request failed before anything was sent.
pub(crate) fn is_unsent(error: &ClientError) -> bool {
    phase(error).is_some_and(|phase| UNSENT.contains(&phase.as_str()))
}

/// How far the failed request got, if the client knows.
fn phase(error: &ClientError) -> Option<String> {
    let view = error.shared_error().diagnostic_view().ok()?;
    let field = view.fields().find(|field| field.name() == PHASE)?;
    Some(format!("{:?}", field.value()).trim_matches('"').to_owned())
}

pub(crate) fn millis(limit: Duration) -> u64 {
    u64::try_from(limit.as_millis()).unwrap_or(u64::MAX)
}

//! Calls to RocketMQ servers, their timeouts and their errors.

use std::time::Duration;

use cheetah_string::CheetahString;
use futures_util::TryFutureExt;
use pumphouse_broker_common::{ErrorKind, none_if_missing, with_timeout};
use pumphouse_contract::with_causes;
use rocketmq_client_rust::{ClientError, ClientResult};
use rocketmq_protocol::protocol::remoting_command::RemotingCommand;
use rocketmq_protocol::protocol::route::route_data_view::BrokerData;
use rocketmq_protocol::protocol::route::topic_route_data::TopicRouteData;

use crate::Rocketmq;

pub(crate) const SUCCESS: i32 = 0;

/// In an error of the client library, the field that says how far the request got.
const PHASE_FIELD: &str = "phase";
/// The values of that field which mean that nothing was sent.
const UNSENT_PHASES: [&str; 2] = ["connect", "before_write"];

/// A failed call, with the broker's response code.
pub(crate) type CallError = pumphouse_broker_common::CallError<i32>;

/// Converts a response that has an error code.
pub(crate) fn from_response(response: &RemotingCommand) -> CallError {
    let code = response.code();
    let remark = response.remark().map(CheetahString::as_str).filter(|text| !text.is_empty());
    let text = format!("code {code}: {}", remark.unwrap_or("the broker gave no reason"));
    CallError { kind: classify(code), text, status: Some(code) }
}

pub(crate) fn from_client(error: ClientError) -> CallError {
    let code = error.broker_response_code();
    let text = match phase(&error) {
        Some(phase) => format!("{} ({phase})", with_causes(&error)),
        None => with_causes(&error),
    };
    CallError { kind: code.map_or(ErrorKind::Unavailable, classify), text, status: code }
}

/// Classifies a code from RocketMQ's `ResponseCode` or `RemotingSysResponseCode`. Internal errors
/// and temporary ones are `Unavailable`.
pub(crate) fn classify(code: i32) -> ErrorKind {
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
fn call_client<T>(
    timeout: Duration,
    call: impl Future<Output = ClientResult<T>>,
) -> impl Future<Output = Result<T, CallError>> {
    with_timeout(timeout, call.map_err(from_client))
}

/// Sends a request and returns the response, even if it has an error code. The source receives with
/// this function, and not with the client library's own methods, because they report every failure
/// in the same way, and lose messages that can't be decoded.
pub(crate) async fn send_raw(
    rocketmq: &Rocketmq,
    address: &CheetahString,
    request: RemotingCommand,
    timeout: Duration,
) -> Result<RemotingCommand, CallError> {
    let handle = rocketmq.take_handle().map_err(from_client)?;
    call_client(timeout, handle.invoke_remoting(address, request, millis(timeout))).await
}

/// Like [`send_raw`], but treats a response with an error code as an error.
pub(crate) async fn send(
    rocketmq: &Rocketmq,
    address: &CheetahString,
    request: RemotingCommand,
    timeout: Duration,
) -> Result<RemotingCommand, CallError> {
    let response = send_raw(rocketmq, address, request, timeout).await?;
    if response.code() == SUCCESS { Ok(response) } else { Err(from_response(&response)) }
}

/// Asks the name server for a topic's route, which lists the brokers and queues that have the
/// topic. `None` if the topic has no route.
pub(crate) async fn fetch_route(
    rocketmq: &Rocketmq,
    topic: &str,
    timeout: Duration,
) -> Result<Option<TopicRouteData>, CallError> {
    let handle = rocketmq.take_handle().map_err(from_client)?;
    let route = call_client(timeout, handle.topic_route(topic, millis(timeout))).await;
    none_if_missing(route).map(Option::flatten)
}

/// Asks the name server for all brokers that it knows.
pub(crate) async fn fetch_brokers(
    rocketmq: &Rocketmq,
    timeout: Duration,
) -> Result<Vec<BrokerData>, CallError> {
    let handle = rocketmq.take_handle().map_err(from_client)?;
    let cluster = call_client(timeout, handle.broker_cluster_info(millis(timeout))).await?;
    Ok(cluster.broker_addr_table.unwrap_or_default().into_values().collect())
}

/// Whether a request failed before anything was sent.
pub(crate) fn is_unsent(error: &ClientError) -> bool {
    phase(error).is_some_and(|phase| UNSENT_PHASES.contains(&phase.as_str()))
}

/// How far the failed request got, if the client knows.
fn phase(error: &ClientError) -> Option<String> {
    let view = error.shared_error().diagnostic_view().ok()?;
    let field = view.fields().find(|field| field.name() == PHASE_FIELD)?;
    Some(format!("{:?}", field.value()).trim_matches('"').to_owned())
}

pub(crate) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

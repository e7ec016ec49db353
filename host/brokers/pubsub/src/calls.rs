//! Limits the time of API calls and classifies their errors.

use std::error::Error as _;
use std::time::Duration;

use futures_util::TryFutureExt;
use google_cloud_gax::error::{CredentialsError, Error};
use pumphouse_broker_common::{ErrorKind, with_timeout};
use pumphouse_contract::with_causes;
use tonic::{Code, Response, Status};

/// A failed call, with the service's status.
pub(crate) type CallError = pumphouse_broker_common::CallError<Box<Status>>;

pub(crate) fn from_status(status: Status) -> CallError {
    let text = match status.message() {
        "" => format!("{:?}", status.code()),
        message => format!("{:?}: {message}", status.code()),
    };
    CallError { kind: classify(status.code()), text, status: Some(Box::new(status)) }
}

/// The status code, if the service responded.
pub(crate) fn status_code(error: &CallError) -> Option<Code> {
    error.status.as_ref().map(|status| status.code())
}

/// Classifies a gRPC code. Internal errors of the service and temporary errors are `Unavailable`.
fn classify(code: Code) -> ErrorKind {
    match code {
        Code::Ok
        | Code::Unavailable
        | Code::DeadlineExceeded
        | Code::Internal
        | Code::Unknown
        | Code::Aborted
        | Code::Cancelled
        | Code::DataLoss => ErrorKind::Unavailable,
        Code::ResourceExhausted => ErrorKind::Throttled,
        Code::NotFound => ErrorKind::Missing,
        Code::PermissionDenied | Code::Unauthenticated => ErrorKind::Denied,
        Code::InvalidArgument
        | Code::AlreadyExists
        | Code::FailedPrecondition
        | Code::OutOfRange
        | Code::Unimplemented => ErrorKind::Refused,
    }
}

/// Waits for a gRPC call. A timeout drops the call and resets its stream.
pub(crate) fn call_grpc<T>(
    timeout: Duration,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> impl Future<Output = Result<T, CallError>> {
    with_timeout(timeout, call.map_err(from_status)).map_ok(Response::into_inner)
}

/// Classifies an error of Google's library.
pub(crate) fn from_library(error: Error) -> CallError {
    if let Some(status) = error.status() {
        return from_status(Status::new(Code::from(status.code as i32), &status.message));
    }

    // The response isn't in Google's error format, so it may be a proxy's, and says nothing about
    // the resource. Even a 404 counts as an outage. Its body is left out, because an error page may
    // repeat the request with its access token.
    if let Some(code) = error.http_status_code() {
        let text = format!("HTTP status {code} without Google's error format, as from a proxy");
        return CallError::unavailable(text);
    }

    if let Some(cause) = error.source().and_then(|it| it.downcast_ref::<CredentialsError>()) {
        return from_credentials(cause);
    }

    let is_invalid_request = error.is_binding() || error.is_serialization();
    let kind = if is_invalid_request { ErrorKind::Refused } else { ErrorKind::Unavailable };
    CallError::new(kind, with_causes(&error))
}

/// Classifies a failure to get an access token.
pub(crate) fn from_credentials(error: &CredentialsError) -> CallError {
    let kind = if error.is_transient() { ErrorKind::Unavailable } else { ErrorKind::Denied };
    CallError::new(kind, format!("can't get an access token: {error}"))
}

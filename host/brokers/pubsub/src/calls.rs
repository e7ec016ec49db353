//! Limits the time of API calls and classifies their errors.

use std::time::Duration;

use futures_util::TryFutureExt;
use pumphouse_broker_common::{ErrorKind, with_timeout};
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

/// Errors of the service itself and temporary errors are `Unavailable`.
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

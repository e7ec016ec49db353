//! Limits the time of API calls and classifies their errors.

use std::error::Error as _;
use std::future::Future;
use std::time::Duration;

use google_cloud_gax::error::{CredentialsError, Error};
use pumphouse_contract::with_causes;
use pumphouse_transport::ErrorKind;
use tonic::{Code, Response, Status};

#[derive(Debug, Clone)]
pub(crate) struct Fault {
    pub(crate) kind: ErrorKind,
    pub(crate) text: String,
    /// The service's response, if there was one.
    pub(crate) status: Option<Box<Status>>,
}

impl Fault {
    pub(crate) fn unavailable(text: impl Into<String>) -> Self {
        Self { kind: ErrorKind::Unavailable, text: text.into(), status: None }
    }
}

impl From<Status> for Fault {
    fn from(status: Status) -> Self {
        let text = match status.message() {
            "" => format!("{:?}", status.code()),
            message => format!("{:?}: {message}", status.code()),
        };
        Self { kind: kind(status.code()), text, status: Some(Box::new(status)) }
    }
}

/// Errors of the service itself and temporary errors are `Unavailable`.
pub(crate) fn kind(code: Code) -> ErrorKind {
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

/// Waits at most `limit` for a call. A timeout drops the call and resets its stream.
pub(crate) async fn bounded<T>(
    limit: Duration,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, Fault> {
    match tokio::time::timeout(limit, call).await {
        Ok(Ok(answer)) => Ok(answer.into_inner()),
        Ok(Err(status)) => Err(status.into()),
        Err(_) => Err(Fault::unavailable(format!("no answer within {limit:?}"))),
    }
}

/// Classifies an error of Google's library.
pub(crate) fn of_library(error: &Error) -> Fault {
    if let Some(status) = error.status() {
        return Status::new(Code::from(status.code as i32), &status.message).into();
    }
    let passes = || {
        let source = error.source().and_then(|it| it.downcast_ref::<CredentialsError>());
        source.is_some_and(CredentialsError::is_transient)
    };
    let kind = match error.http_status_code() {
        Some(404) => ErrorKind::Missing,
        Some(401 | 403) => ErrorKind::Denied,
        Some(429) => ErrorKind::Throttled,
        Some(400..=499) => ErrorKind::Refused,
        _ if error.is_authentication() && !passes() => ErrorKind::Denied,
        _ if error.is_binding() || error.is_serialization() => ErrorKind::Refused,
        _ => ErrorKind::Unavailable,
    };
    Fault { kind, text: with_causes(error), status: None }
}

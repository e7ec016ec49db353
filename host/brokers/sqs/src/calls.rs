//! Limits the time of API calls and classifies their errors.

use std::error::Error;
use std::time::Duration;

use aws_sdk_sqs::config::http::HttpResponse;
use aws_sdk_sqs::error::{ProvideErrorMetadata, SdkError};
use aws_sdk_sqs::types::BatchResultErrorEntry;
use futures_util::TryFutureExt;
use pumphouse_broker_common::{ErrorKind, with_timeout};
use pumphouse_contract::with_causes;

/// A failed call, with the service's error code.
pub(crate) type CallError = pumphouse_broker_common::CallError<String>;

/// Waits for a call of the SDK. A timeout drops the call and closes its connection.
pub(crate) fn call_aws<T, E>(
    timeout: Duration,
    call: impl Future<Output = Result<T, SdkError<E, HttpResponse>>>,
) -> impl Future<Output = Result<T, CallError>>
where
    E: ProvideErrorMetadata + Error + 'static,
{
    with_timeout(timeout, call.map_err(|error| from_sdk(&error)))
}

pub(crate) fn from_sdk<E>(error: &SdkError<E, HttpResponse>) -> CallError
where
    E: ProvideErrorMetadata + Error + 'static,
{
    let SdkError::ServiceError(service) = error else {
        return CallError::unavailable(with_causes(error));
    };
    let code = service.err().code().unwrap_or_default();
    let message = service.err().message().unwrap_or_default();
    let kind = match (classify(code, message), service.raw().status().as_u16()) {
        (ErrorKind::Refused, 500..) => ErrorKind::Unavailable,
        (ErrorKind::Refused, 429) => ErrorKind::Throttled,
        (ErrorKind::Refused, 403) => ErrorKind::Denied,
        (kind, _) => kind,
    };
    CallError { kind, status: Some(code.to_owned()), text: format_error(code, message) }
}

/// The error of one entry of a batch for SQS.
pub(crate) fn from_entry(entry: &BatchResultErrorEntry) -> CallError {
    entry_error(entry.code(), entry.message(), entry.sender_fault())
}

/// The error of one entry of a batch, from the fields that SQS and SNS both report.
pub(crate) fn entry_error(code: &str, message: Option<&str>, is_sender_fault: bool) -> CallError {
    let message = message.unwrap_or_default();
    let kind = match classify(code, message) {
        ErrorKind::Refused if !is_sender_fault => ErrorKind::Unavailable,
        kind => kind,
    };
    CallError { kind, status: Some(code.to_owned()), text: format_error(code, message) }
}

fn format_error(code: &str, message: &str) -> String {
    match (code, message) {
        ("", "") => "the service gave no reason".to_owned(),
        (code, message) if code.ends_with("OverLimit") => format!(
            "{code}: {message}; SQS allows about 120,000 messages in flight, including deferred ones"
        ),
        (code, "") => code.to_owned(),
        ("", message) => message.to_owned(),
        (code, message) => format!("{code}: {message}"),
    }
}

/// Classifies an error code. Servers return the same code with and without a namespace.
fn classify(code: &str, message: &str) -> ErrorKind {
    match code.rsplit(['.', '#']).next().unwrap_or_default() {
        // The encryption key is missing, not the queue.
        "NotFoundException" if code.contains("KMS.") => ErrorKind::Refused,
        "QueueDoesNotExist"
        | "NonExistentQueue"
        | "NotFound"
        | "NotFoundException"
        | "ResourceNotFound"
        | "ResourceNotFoundException" => ErrorKind::Missing,
        "AccessDenied"
        | "AccessDeniedException"
        | "AuthorizationError"
        | "KmsAccessDenied"
        | "InvalidClientTokenId"
        | "UnrecognizedClientException"
        | "SignatureDoesNotMatch"
        | "InvalidSecurity"
        | "OptInRequired" => ErrorKind::Denied,
        "RequestThrottled"
        | "Throttling"
        | "ThrottlingException"
        | "Throttled"
        | "TooManyRequestsException"
        | "KmsThrottled"
        | "OverLimit" => ErrorKind::Throttled,
        // These errors are temporary: the next call gets new credentials, and a deleted queue's
        // name is available again after a minute.
        "ExpiredToken"
        | "ExpiredTokenException"
        | "RequestExpired"
        | "QueueDeletedRecently"
        | "InternalError"
        | "InternalFailure"
        | "ServiceUnavailable"
        | "RequestTimeout" => ErrorKind::Unavailable,
        "ReceiptHandleIsInvalid" | "MessageNotInflight" => ErrorKind::Gone,
        "InvalidParameterValue" | "InvalidParameterValueException"
            if mentions_expired_receipt(message) =>
        {
            ErrorKind::Gone
        }
        _ => ErrorKind::Refused,
    }
}

/// Whether an error code of a send is about the message, and not about the queue or the account.
pub(crate) fn blames_message(code: &str) -> bool {
    const PREFIXES: [&str; 7] = [
        // When a batch is refused, each of its messages is sent again alone. So if this error
        // reaches the caller, the message is too long even for a batch of one.
        "BatchRequestTooLong",
        "InvalidParameter",
        "ParameterValueInvalid",
        "InvalidAttribute",
        "InvalidMessageContents",
        "MessageTooLong",
        "RequestEntityTooLarge",
    ];
    let name = code.rsplit(['.', '#']).next().unwrap_or_default();
    !code.contains("KMS.") && PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// Whether an error's text is about an expired receipt handle. SQS reports that case with a general
/// error code.
fn mentions_expired_receipt(message: &str) -> bool {
    let message = message.to_ascii_lowercase();
    message.contains("expired") || message.contains("does not exist or is not available")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_codes_are_classified_with_and_without_a_namespace() {
        let table = [
            ("AWS.SimpleQueueService.NonExistentQueue", "", ErrorKind::Missing),
            ("com.amazonaws.sqs#QueueDoesNotExist", "", ErrorKind::Missing),
            ("QueueDoesNotExist", "", ErrorKind::Missing),
            ("AccessDeniedException", "", ErrorKind::Denied),
            ("KMS.AccessDeniedException", "", ErrorKind::Denied),
            ("KMS.NotFoundException", "", ErrorKind::Refused),
            ("KMS.ThrottlingException", "", ErrorKind::Throttled),
            ("ExpiredToken", "", ErrorKind::Unavailable),
            ("ReceiptHandleIsInvalid", "", ErrorKind::Gone),
            ("InvalidParameterValue", "Reason: The receipt handle has expired.", ErrorKind::Gone),
            ("InvalidParameterValue", "Value for parameter DelaySeconds", ErrorKind::Refused),
            ("", "", ErrorKind::Refused),
        ];
        for (code, message, kind) in table {
            assert_eq!(classify(code, message), kind, "{code} {message}");
        }
    }
}

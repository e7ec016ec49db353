//! Failed calls to a broker, and what they mean for the pump.

use std::time::Duration;

use futures_util::FutureExt;
use pumphouse_contract::ports::{PublishError, ReceiveError, SettleFailure};

/// What a failed request to a broker means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// There was no answer, or the broker has a fault. Another attempt may succeed.
    Unavailable,
    /// There were too many requests. Another attempt may succeed.
    Throttled,
    /// The queue, topic, subscription or consumer group doesn't exist.
    Missing,
    /// The credentials don't allow the request.
    Denied,
    /// The receipt, which identifies a delivery, is no longer valid.
    Gone,
    /// The broker refuses this request, and would refuse it again.
    Refused,
}

impl ErrorKind {
    /// Whether the same request may succeed later.
    #[must_use]
    pub fn is_retryable(self) -> bool {
        matches!(self, Self::Unavailable | Self::Throttled)
    }

    /// Whether another attempt to settle a message can succeed.
    #[must_use]
    pub fn settle_failure(self) -> SettleFailure {
        match self {
            Self::Unavailable | Self::Throttled => SettleFailure::Retry,
            // The messages of a deleted queue are gone too.
            Self::Missing | Self::Gone => SettleFailure::Gone,
            Self::Denied | Self::Refused => SettleFailure::Refused,
        }
    }
}

/// A failed call to a broker. `S` is the broker's type for error codes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallError<S> {
    /// What the failure means.
    pub kind: ErrorKind,
    /// The broker's message, or what went wrong.
    pub text: String,
    /// The broker's error code. `None` if there was no response.
    pub status: Option<S>,
}

impl<S> CallError<S> {
    /// An error without a response from the broker.
    pub fn new(kind: ErrorKind, text: impl Into<String>) -> Self {
        Self { kind, text: text.into(), status: None }
    }

    /// The broker can't be reached.
    pub fn unavailable(text: impl Into<String>) -> Self {
        Self::new(ErrorKind::Unavailable, text)
    }

    /// The broker didn't respond in time.
    #[must_use]
    pub fn timed_out(timeout: Duration) -> Self {
        Self::unavailable(format!("no answer within {timeout:?}"))
    }

    /// Converts the error of a receive.
    pub fn into_receive_error(self, source: &str) -> ReceiveError {
        let variant = match self.kind {
            ErrorKind::Unavailable | ErrorKind::Throttled => ReceiveError::Unavailable,
            ErrorKind::Missing => ReceiveError::Missing,
            ErrorKind::Denied => ReceiveError::Denied,
            ErrorKind::Gone | ErrorKind::Refused => ReceiveError::Other,
        };
        variant(source.to_owned(), self.text)
    }

    /// For a publish: changes `Refused` to `Unavailable` if the broker's error code doesn't blame
    /// the message. Such a refusal, for example because of a disabled encryption key, would hit
    /// every message, so the host should wait rather than give up on this one.
    #[must_use]
    pub fn refused_only_if(mut self, blames_message: impl FnOnce(&S) -> bool) -> Self {
        if self.kind == ErrorKind::Refused && !self.status.as_ref().is_none_or(blames_message) {
            self.kind = ErrorKind::Unavailable;
        }
        self
    }

    /// Converts the error of a publish. If `can_shrink` is true, the message is a dead letter
    /// that the broker may accept with less metadata.
    ///
    /// A missing permission concerns every message, so it makes the destination unavailable.
    pub fn into_publish_error(self, destination: &str, can_shrink: bool) -> PublishError {
        let variant = match self.kind {
            ErrorKind::Unavailable | ErrorKind::Throttled | ErrorKind::Denied => {
                PublishError::Unavailable
            }
            ErrorKind::Missing => PublishError::Missing,
            ErrorKind::Refused if can_shrink => PublishError::CopyRefused,
            ErrorKind::Gone | ErrorKind::Refused => PublishError::Refused,
        };
        variant(destination.to_owned(), self.text)
    }

    /// Converts the error of a call that reads or creates a resource. `call` is its name in the
    /// broker's API.
    pub fn into_provision_error(self, resource: &str, call: &'static str) -> ProvisionError {
        let (resource, text) = (resource.to_owned(), self.text);
        match self.kind {
            kind if kind.is_retryable() => ProvisionError::Unavailable { resource, call, text },
            ErrorKind::Denied => ProvisionError::Denied { resource, call, text },
            _ => ProvisionError::Refused { resource, call, text },
        }
    }
}

/// Waits for a call, and drops it after the timeout.
///
/// # Errors
/// The call failed or timed out.
pub fn with_timeout<T, S>(
    timeout: Duration,
    call: impl Future<Output = Result<T, CallError<S>>>,
) -> impl Future<Output = Result<T, CallError<S>>> {
    // The future of an `async fn` would contain `call` twice: as its argument, and inside the
    // timeout. The futures of some clients are so large that this would overflow the stack.
    tokio::time::timeout(timeout, call)
        .map(move |result| result.unwrap_or_else(|_| Err(CallError::timed_out(timeout))))
}

/// Returns `None` if a call failed because its resource doesn't exist.
///
/// # Errors
/// The call failed for another reason.
pub fn none_if_missing<T, S>(result: Result<T, CallError<S>>) -> Result<Option<T>, CallError<S>> {
    match result {
        Err(error) if error.kind == ErrorKind::Missing => Ok(None),
        result => result.map(Some),
    }
}

/// Why a source or a destination can't be used. Errors name the resource as the broker knows it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProvisionError {
    /// The configuration is invalid. No request was sent.
    #[error("{resource}: {problem}")]
    Invalid {
        /// The resource.
        resource: String,
        /// What is wrong.
        problem: String,
    },
    /// Something is missing, or differs from the configuration.
    #[error("{}", describe(resource, differences))]
    Differs {
        /// The resource.
        resource: String,
        /// Every difference.
        differences: Vec<Difference>,
    },
    /// The credentials don't allow a request.
    #[error("{resource}: {call} is denied: {text}")]
    Denied {
        /// The resource.
        resource: String,
        /// The request's name in the broker's API.
        call: &'static str,
        /// The broker's message.
        text: String,
    },
    /// The broker can't be reached, or doesn't answer in time.
    #[error("{resource}: {call} had no answer: {text}")]
    Unavailable {
        /// The resource.
        resource: String,
        /// The request's name in the broker's API.
        call: &'static str,
        /// What happened.
        text: String,
    },
    /// The broker refused a request for another reason.
    #[error("{resource}: {call} failed: {text}")]
    Refused {
        /// The resource.
        resource: String,
        /// The request's name in the broker's API.
        call: &'static str,
        /// The broker's message.
        text: String,
    },
}

impl ProvisionError {
    /// The configuration has one problem.
    #[must_use]
    pub fn invalid(resource: &str, problem: String) -> Self {
        Self::Invalid { resource: resource.to_owned(), problem }
    }

    /// The resource doesn't exist. `kind` is a word such as `queue`.
    #[must_use]
    pub fn missing(kind: &str, resource: &str) -> Self {
        Self::Differs {
            resource: resource.to_owned(),
            differences: vec![Difference::missing(kind, resource)],
        }
    }

    /// Succeeds if there are no differences.
    ///
    /// # Errors
    /// [`ProvisionError::Differs`].
    pub fn check_differences(resource: &str, differences: Vec<Difference>) -> Result<(), Self> {
        if differences.is_empty() {
            return Ok(());
        }
        Err(Self::Differs { resource: resource.to_owned(), differences })
    }

    /// Whether the same request may succeed later. All other errors need an operator.
    #[must_use]
    pub fn is_retryable(&self) -> bool {
        matches!(self, Self::Unavailable { .. })
    }
}

/// One way in which a broker differs from the configuration. Its text says what to do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Difference {
    /// This resource doesn't exist.
    #[error("{0} does not exist: create it, or set provision = \"create\"")]
    Missing(String),
    /// This resource no longer exists, and the host creates it only when it starts.
    #[error("{0} does not exist: create it, or restart the host")]
    Deleted(String),
    /// A resource exists, but is set up differently.
    #[error("{0}")]
    Other(String),
}

impl Difference {
    /// A resource doesn't exist. `kind` is a word such as `queue`.
    #[must_use]
    pub fn missing(kind: &str, name: &str) -> Self {
        Self::Missing(format!("{kind} {name}"))
    }

    /// Puts words before the text, to say where the difference is.
    #[must_use]
    pub fn with_prefix(mut self, prefix: &str) -> Self {
        let (Self::Missing(text) | Self::Deleted(text) | Self::Other(text)) = &mut self;
        text.insert_str(0, prefix);
        self
    }
}

fn describe(resource: &str, differences: &[Difference]) -> String {
    // The text of a missing resource already has its name, so it needs no introduction.
    if let [only @ (Difference::Missing(_) | Difference::Deleted(_))] = differences {
        return only.to_string();
    }
    let texts: Vec<_> = differences.iter().map(ToString::to_string).collect();
    format!("{resource} differs from the configuration: {}", texts.join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_error_has_a_meaning_for_the_pump() {
        use ErrorKind::{Denied, Gone, Missing, Refused, Throttled, Unavailable};
        for (kind, receive, settle, is_retryable) in [
            (Unavailable, "unavailable", SettleFailure::Retry, true),
            (Throttled, "unavailable", SettleFailure::Retry, true),
            (Missing, "missing", SettleFailure::Gone, false),
            (Denied, "denied", SettleFailure::Refused, false),
            (Gone, "other", SettleFailure::Gone, false),
            (Refused, "other", SettleFailure::Refused, false),
        ] {
            let error = CallError::<()>::new(kind, "why").into_receive_error("orders");
            assert_eq!(error.label(), receive, "{kind:?}");
            assert!(error.to_string().contains("orders") && error.to_string().contains("why"));
            assert_eq!(kind.settle_failure(), settle, "{kind:?}");
            let error =
                CallError::<()>::new(kind, "why").into_provision_error("orders", "CreateQueue");
            assert_eq!(error.is_retryable(), is_retryable, "{kind:?}");
        }
    }
}

//! Records whether a handler was written as a function for AWS Lambda or for Google Cloud Run.

/// The service whose event the handler's runtime has asked for. If the call fails, the advice in
/// its fault depends on that.
#[derive(Debug, Clone, Copy)]
pub(crate) enum EventFormat {
    Lambda,
    Google,
}

/// A guest with middleware wants an event. The host has only the original message, so the event
/// would undo the middleware's changes, such as a masked card number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "a Lambda or Cloud Run function can't run behind middleware, because it gets the original \
     message from the host; remove the middleware, or write the function as `handle(message)`"
)]
pub(crate) struct EventBehindMiddleware;

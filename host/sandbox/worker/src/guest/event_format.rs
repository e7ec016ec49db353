//! Records whether a handler was written as a function for AWS Lambda or for Google Cloud Run.

/// The service whose event the handler's runtime has asked for. If the call fails, the advice in
/// its fault depends on that.
#[derive(Debug, Clone, Copy)]
pub(crate) enum EventFormat {
    Lambda,
    Google,
}

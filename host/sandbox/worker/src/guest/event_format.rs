//! Which kind of function a guest calls.

/// The service whose event a guest has asked for. The advice for its fault depends on that.
#[derive(Debug, Clone, Copy)]
pub(crate) enum EventFormat {
    Lambda,
    Google,
}

//! The gRPC status codes that tests need.

/// The request is invalid in any state of the server.
pub const INVALID_ARGUMENT: u32 = 3;
/// A resource doesn't exist.
pub const NOT_FOUND: u32 = 5;
/// The caller is known, but has no permission.
pub const PERMISSION_DENIED: u32 = 7;
/// A quota is exhausted.
pub const RESOURCE_EXHAUSTED: u32 = 8;
/// The resource is in a state that does not allow the call.
pub const FAILED_PRECONDITION: u32 = 9;
/// The server is temporarily unavailable.
pub const UNAVAILABLE: u32 = 14;

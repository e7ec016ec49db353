//! gRPC status codes.

/// Success.
pub const OK: u32 = 0;
/// The client cancelled the call.
pub const CANCELLED: u32 = 1;
/// No other code fits.
pub const UNKNOWN: u32 = 2;
/// The request is invalid in any state of the server.
pub const INVALID_ARGUMENT: u32 = 3;
/// The call took too long.
pub const DEADLINE_EXCEEDED: u32 = 4;
/// A resource doesn't exist.
pub const NOT_FOUND: u32 = 5;
/// The resource to create already exists.
pub const ALREADY_EXISTS: u32 = 6;
/// The caller is known, but has no permission.
pub const PERMISSION_DENIED: u32 = 7;
/// A quota is exhausted.
pub const RESOURCE_EXHAUSTED: u32 = 8;
/// The state of the system doesn't allow the operation.
pub const FAILED_PRECONDITION: u32 = 9;
/// The server aborted the operation, for example because of a conflict.
pub const ABORTED: u32 = 10;
/// A value is out of range.
pub const OUT_OF_RANGE: u32 = 11;
/// The server doesn't have this method.
pub const UNIMPLEMENTED: u32 = 12;
/// The server has an internal error.
pub const INTERNAL: u32 = 13;
/// The server is temporarily unavailable.
pub const UNAVAILABLE: u32 = 14;
/// The caller isn't authenticated.
pub const UNAUTHENTICATED: u32 = 16;

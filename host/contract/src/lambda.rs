//! Names in the event of a function that was written for AWS Lambda.

/// The header with the custom types of a message's attributes, such as `Number.int`.
pub const TYPES_HEADER: &str = "pumphouse-types";

/// The start of the receipt handles that functions get. SQS doesn't know these handles, so a
/// function can't remove its message before its work is safe.
pub const RECEIPT_HANDLE_PREFIX: &str = "pumphouse-receipt-";
